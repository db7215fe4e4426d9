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
    lowest = mask & -mask
    if not mask or (mask + lowest) & mask:
        return ""
    size = mask // lowest + 1
    return f"{value} mod {size}" if lowest == 1 else f"{value} div {lowest} mod {size} * {lowest}"


def _find_left_operand(line: str) -> str:
    """Return the expression at the end of a line, in parentheses if it contains an operator."""
    outer = line  # the line, with each pair of brackets and its content as one word
    while (flat := re.sub(r"[(\[][^()\[\]]*[)\]]", lambda m: "_" * len(m[0]), outer)) != outer:
        outer = flat
    start = max((found.end() for found in re.finditer(rf"[(\[]|{_BOUNDARY}", outer)), default=0)
    operand = line[start:].strip() or "x"
    return operand if re.fullmatch(r"[\w.?]*", outer[start:].strip()) else f"({operand})"
