"""Finds the values that the arms of a `match` leave out.

The arms are the rows of a matrix, which is split by the cases in its first column. This is the
usefulness check of Luc Maranget's "Warnings for pattern matching".
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.frontend.typecheck.constructors import list_case_names, list_fields
from dsmc.ir import types as t
from dsmc.ir.types import Type


class Shape(Frozen):
    """The values of one case, or one number. A missing or None field stands for every value."""

    case: int
    fields: tuple[Shape | None, ...] = ()


_Row: TypeAlias = "tuple[Shape | None, ...]"
#: The way to a part of a value: a case and the index of one of its fields, in turn.
_Place: TypeAlias = tuple[int, ...]


class Coverage:
    """The values of a type that the patterns so far match.

    An index selects the patterns that overlap a given one, so that the others cost almost nothing.
    It holds sets of patterns as integers, with one bit for each.
    """

    def __init__(self, of: Type) -> None:
        self._type = of
        self._shapes: list[Shape | None] = []
        #: For each place, the patterns that name any case there, and those that name each case.
        self._naming_any: defaultdict[_Place, int] = defaultdict(int)
        self._naming: defaultdict[tuple[_Place, int], int] = defaultdict(int)

    def add(self, shape: Shape | None) -> None:
        """Add the values of a pattern."""
        bit = 1 << len(self._shapes)
        self._shapes.append(shape)
        for place, case in _list_named_cases(shape):
            self._naming_any[place] |= bit
            self._naming[place, case] |= bit

    def includes(self, shape: Shape | None) -> bool:
        """Return whether each value of a shape is matched."""
        return _find_uncovered(self._list_overlapping(shape), (shape,), (self._type,)) is None

    def list_missing(self) -> list[str]:
        """Return a pattern of values that are not matched, for each case of the type that has some."""
        missing, of = [], self._type
        for number, name in enumerate(list_case_names(of)):
            whole = Shape(number, (None,) * len(list_fields(of, number)))
            if found := _find_uncovered(self._list_overlapping(whole), (whole,), (of,)):
                missing.append(name if name and found[0] == whole else _show(found[0], of))
        return missing

    def _list_overlapping(self, shape: Shape | None) -> list[_Row]:
        """Return a row for each pattern that has a value in common with a shape."""
        selected, rows = (1 << len(self._shapes)) - 1, list[_Row]()
        for place, case in _list_named_cases(shape):
            selected &= self._naming[place, case] | ~self._naming_any[place]
        while selected:
            number = selected.bit_length() - 1
            rows.append((self._shapes[number],))
            selected ^= 1 << number
        return rows


def _list_named_cases(shape: Shape | None, place: _Place = ()) -> Iterator[tuple[_Place, int]]:
    if shape:
        yield place, shape.case
        for index, field in enumerate(shape.fields):
            yield from _list_named_cases(field, (*place, shape.case, index))


def _list_names(of: Type) -> Sequence[str]:
    """Numbers have no cases, because the bounds of a range may differ between models."""
    return ("false", "true") if isinstance(of, t.Bool) else list_case_names(of)


def _find_uncovered(rows: list[_Row], wanted: _Row, types: tuple[Type, ...]) -> _Row | None:
    """Return values that fit `wanted` and none of the rows, or None if there are none."""
    if not rows:
        return wanted
    if not all(map(any, rows)):  # a row matches everything
        return None
    first, cases = wanted[0], range(len(_list_names(types[0])))
    named: dict[int | None, list[_Row]] = {}
    for row in rows:
        named.setdefault(row[0].case if row[0] else None, []).append(row)
    wildcards = named.pop(None, [])
    unnamed = next((number for number in cases if number not in named), None)
    if first is None and (unnamed is not None or not cases):
        rest = _find_uncovered([row[1:] for row in wildcards], wanted[1:], types[1:])
        example = Shape(unnamed) if named and unnamed is not None else None
        return None if rest is None else (example, *rest)
    for number in [first.case] if first else cases:
        fields = tuple(of for _, of in list_fields(types[0], number))
        count = len(fields)
        fitting = [_expand(row, count) for row in (*named.get(number, ()), *wildcards)]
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
    name, declared = _list_names(of)[shape.case], list_fields(of, shape.case)
    pairs = zip(_expand((shape,), len(declared)), declared, strict=True)
    fields = ", ".join(_show(field, field_type) for field, (_, field_type) in pairs)
    return f"{name}({fields})" if fields else name
