"""Compares the values that a picture gives for conditions and local names with those of the run."""

import operator
import re

from tests.support.pictures.values import is_short_for, parse, split

_OPPOSITES = {"==": "!=", "<": ">=", ">": "<=", "in": "not in"}
_OPPOSITES |= {second: first for first, second in _OPPOSITES.items()}
_RELATIONS = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
_PATH = r"[A-Za-z_]\w*(\.[A-Za-z_]\w*|\.\d+)*"
_EQUATION = r"`[^`]+` is (?:`[^`]+`: )?((?:[-\d (]|min\(|max\()[^=`]*) = (-?\d+)(?: \(with .*)?"
_CLAUSE = re.compile(r"`([^`]+)`(?: is (true|false))?(?:: (.*?))?(?: \((?:with|from|counting) .*)?")


def list_claims(text, find_values):
    """Yield whether each claim in the description of a decision is true.

    `find_values(name)` returns the values that a name may have in the step, or None if that is unknown.
    """
    parts = [re.sub(r"^(\w+: )*(when |then |after an assignment, )?", "", text)]
    for separator in (", so ", ", as ", ", where "):
        parts = [piece for part in parts for piece in split(part, separator)]
    for part in parts:
        if found := re.fullmatch(_EQUATION, part):
            if (number := calculate(found[1])) is not None:
                yield number == int(found[2])
        elif found := _CLAUSE.fullmatch(part):
            code, holds, values = found[1], found[2] != "false", found[3]
            if values:
                yield from _compare(code, holds, values, find_values)
            elif found[2]:
                yield from _look_up(code, found[2], find_values)


def _compare(code, holds, values, find_values):
    names, sign = _split_comparison(code)
    sides, shown = _split_comparison(re.sub(r"^both are (.*)", r"\1 == \1", values))
    if not (sign and shown):
        return
    yield shown == (sign if holds else _OPPOSITES[sign])
    numbers = list(map(calculate, sides))
    if shown in _RELATIONS and None not in numbers:
        yield _RELATIONS[shown](*numbers)
    for name, value in zip(names, sides, strict=True):
        yield from _look_up(name, value, find_values)


def _split_comparison(text):
    for sign in ("not in", "in", *_RELATIONS):
        if len(sides := split(text, f" {sign} ")) == 2 and len(split(text, " and ")) == 1:
            return sides, sign
    return [], ""


def _look_up(name, text, find_values):
    if re.fullmatch(_PATH, name) and (values := find_values(name)) is not None:
        drawn = parse(text)
        yield any(is_short_for(drawn, one) or is_short_for(one, drawn) for one in values)


def calculate(text):
    """Return the value of arithmetic on numbers; None for any other text. Python rounds as dsmc does."""
    if not re.fullmatch(r"([-+*(), \d]|<<|>>|div|mod|min|max)+", text):
        return None
    value = eval(text.replace("div", "//").replace("mod", "%"))
    return value if isinstance(value, int) else None
