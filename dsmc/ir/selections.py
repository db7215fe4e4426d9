"""Paths to the parts of a value, as a nested pattern names them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op


class Selection(Frozen):
    """One step into an option, tuple, record or variant: the case that it must have, and a field of it."""

    case: int
    index: int


def select_part(value: x.Expr, path: Sequence[Selection]) -> x.Expr:
    """Return the part at the end of a path. It is a range error unless `has_cases` is true."""
    for step in path:
        assert isinstance(value.type, t.VARIANTS)
        of = t.field_types(value.type, step.case)[step.index]
        value = x.Field(value, step.case, step.index, of)
    return value


def has_cases(paths: Iterable[tuple[x.Expr, Sequence[Selection]]]) -> x.Expr:
    """Return the condition that each value has the cases along its path. Outer cases are tested first."""
    tests: list[x.Expr] = []
    for value, path in paths:
        for depth, step in enumerate(path):
            outer = select_part(value, path[:depth])
            if isinstance(outer.type, t.Option | t.Message):
                tests.append(x.IsCase(outer, step.case))
    return x.conjunction(list(dict.fromkeys(tests)))


class PartialValue(Frozen):
    """A constant with `_` inside: each part at the end of a path, or None where any value fits.

    A value that fits one of the `alternatives` fits too.
    """

    parts: tuple[tuple[tuple[Selection, ...], t.Value | None], ...]
    alternatives: tuple[PartialValue, ...] = ()


def fits(value: t.Value, wanted: t.Value | PartialValue) -> bool:
    """Does a value equal a constant, apart from the `_` in it?"""
    if not isinstance(wanted, PartialValue):
        return bool(value == wanted)
    if any(fits(value, other) for other in wanted.alternatives):
        return True
    for path, expected in wanted.parts:
        part = value
        for step in path:
            case, *fields = part
            if case != step.case:
                return False
            part = fields[step.index]
        if expected is not None and part != expected:
            return False
    return True


def build_fit(e: x.Expr, wanted: t.Value | PartialValue) -> x.Expr:
    """Return the condition that the value of an expression `fits`."""
    if not isinstance(wanted, PartialValue):
        whole_value = ((), wanted)
        wanted = PartialValue(parts=(whole_value,))

    tests = [has_cases((e, path) for path, _ in wanted.parts)]
    for path, expected in wanted.parts:
        if expected is not None:
            part = select_part(e, path)
            tests.append(x.equal(part, x.Lit(expected, part.type)))

    fit = x.conjunction(tests)
    for alternative in wanted.alternatives:
        fit = x.Apply(Op.OR, (fit, build_fit(e, alternative)), t.BOOL)
    return fit
