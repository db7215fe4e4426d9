"""Finds the values that the arms of a `match` leave out.

The arms are the rows of a matrix, which is split by the cases in its first column. This is the
usefulness check of Luc Maranget's "Warnings for pattern matching".
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.frontend.typecheck.constructors import Case, list_cases
from dsmc.ir import types as t
from dsmc.ir.types import Type


class Shape(Frozen):
    """The values of one case, or one number. A missing or None field stands for every value."""

    case: int
    fields: tuple[Shape | None, ...] = ()


_Row: TypeAlias = "tuple[Shape | None, ...]"


def is_covered(shape: Shape | None, earlier: Sequence[Shape | None], of: Type) -> bool:
    """Does each value of a shape have one of the earlier shapes?"""
    return _find_uncovered([(one,) for one in earlier], (shape,), (of,)) is None


def list_missing(shapes: Sequence[Shape | None], of: Type) -> list[str]:
    """Return a pattern that no shape covers, for each case of the type that has one."""
    missing = []
    for number, case in enumerate(list_cases(of)):
        if found := _find_uncovered([(one,) for one in shapes], (Shape(number),), (of,)):
            is_whole = found[0] == Shape(number, (None,) * len(case.fields))
            missing.append(case.name if is_whole and case.name else _show(found[0], of))
    return missing


def _list_cases(of: Type) -> list[Case]:
    """Numbers have no cases, because the bounds of a range may differ between models."""
    return [Case("false"), Case("true")] if isinstance(of, t.Bool) else list_cases(of)


def _find_uncovered(rows: list[_Row], wanted: _Row, types: tuple[Type, ...]) -> _Row | None:
    """Return values that fit `wanted` and none of the rows, or None if there are none."""
    if not rows:
        return wanted
    if not all(map(any, rows)):  # a row matches everything
        return None
    first, cases = wanted[0], _list_cases(types[0])
    named = {row[0].case for row in rows if row[0]}
    unnamed = [number for number in range(len(cases)) if number not in named]
    if first is None and (unnamed or not cases):
        rest = _find_uncovered([row[1:] for row in rows if not row[0]], wanted[1:], types[1:])
        return None if rest is None else (Shape(unnamed[0]) if named and cases else None, *rest)
    for number in [first.case] if first else range(len(cases)):
        fields = tuple(of for _, of in cases[number].fields) if cases else ()
        count = len(fields)
        fitting = [_expand(row, count) for row in rows if not row[0] or row[0].case == number]
        found = _find_uncovered(fitting, _expand(wanted, count), (*fields, *types[1:]))
        if found is not None:
            return Shape(number, found[:count]), *found[count:]
    return None


def _expand(row: _Row, count: int) -> _Row:
    """Replace the first shape of a row by those of its `count` fields."""
    fields = row[0].fields if row[0] else ()
    return *(fields or (None,) * count), *row[1:]


def _show(shape: Shape | None, of: Type) -> str:
    if shape is None:
        return "_"
    case = _list_cases(of)[shape.case]
    pairs = zip(_expand((shape,), len(case.fields)), case.fields, strict=True)
    fields = ", ".join(_show(field, field_type) for field, (_, field_type) in pairs)
    return f"{case.name}({fields})" if fields else case.name
