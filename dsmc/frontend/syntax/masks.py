"""The hint for `&` with a bit mask: the arithmetic that gives the same number."""

from __future__ import annotations

import re

from dsmc.frontend.syntax.literals import NUMBER, read_number

_LITERAL = rf"(?P<inverted>~ *)?(?P<number>(?=\w{{1,40}}\b)(?:{NUMBER}))\b"
#: A mask after the `&`: a number, `(SIZE - 1)`, or the name of a constant.
_MASK = (
    rf" *(?:{_LITERAL}|\((?P<size>\w+|\([^()]*\)|2 *\*\* *\w+) *- *1\)|(?P<name>[A-Z][A-Z0-9_]+)\b)"
)
#: What ends the left operand, read backwards. In C, `&` binds more loosely than arithmetic and shifts.
_BOUNDARY = (
    r"=>|[=,:;{}|^&]|(?<![<>])[<>](?![<>])|\.\."
    r"|\b(?:and|or|not|implies|iff|in|if|then|else|when|where|while|return|assert|require|await)\b"
)


def suggest_arithmetic(before: str, after: str) -> str:
    """Return the hint for a `&` between two texts; an empty string if no mask follows it."""
    mask = re.match(_MASK, after)
    if mask is None:
        return ""
    value = _find_left_operand(before.rpartition("\n")[2])
    if size := mask["size"]:
        return f"if `{size}` is a power of two, write `{value} mod {size}`"
    if name := mask["name"]:
        return (
            f"if `{name}` is a mask such as 0xff, write `{value} mod ({name} + 1)`;"
            " for conditions, write `and`"
        )
    field = _write_field(value, read_number(mask["number"]))
    if not field:
        return f"there are no bitwise operators; bit `n` of this number is `({value} >> n) mod 2`"
    return f"write `{value} - {field}`" if mask["inverted"] else f"write `{field}`"


def _write_field(value: str, mask: int) -> str:
    """Return `value & mask` as arithmetic, if the set bits of the mask are adjacent."""
    lowest = mask & -mask  # the lowest set bit
    has_gaps = (mask + lowest) & mask  # the carry clears only the lowest run of set bits
    if not mask or has_gaps:
        return ""
    size = mask // lowest + 1
    return f"{value} mod {size}" if lowest == 1 else f"{value} div {lowest} mod {size} * {lowest}"


def _find_left_operand(line: str) -> str:
    """Return the expression at the end of a line, in parentheses if it contains an operator."""
    flat = _hide_brackets(line)
    boundaries = re.finditer(rf"[(\[]|{_BOUNDARY}", flat)
    start = max((boundary.end() for boundary in boundaries), default=0)
    operand = line[start:].strip() or "x"
    is_simple = re.fullmatch(r"[\w.?]*", flat[start:].strip())
    return operand if is_simple else f"({operand})"


def _hide_brackets(line: str) -> str:
    """Replace each pair of brackets and its content by underscores: `f(a + b)` becomes `f_______`."""
    while innermost := re.search(r"[(\[][^()\[\]]*[)\]]", line):
        line = line.replace(innermost[0], "_" * len(innermost[0]))
    return line
