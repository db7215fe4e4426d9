"""Finds the values that the arms of a `match` leave out.

The arms are the rows of a matrix, which is split by the cases in its first column. This is the
usefulness check of Luc Maranget's "Warnings for pattern matching".
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.frontend.typecheck.expressions.constructors import list_case_names, list_fields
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
        missing = []
        for number, name in enumerate(list_case_names(self._type)):
            whole_case = Shape(number, (None,) * len(list_fields(self._type, number)))
            rows = self._list_overlapping(whole_case)
            if uncovered := _find_uncovered(rows, (whole_case,), (self._type,)):
                (example,) = uncovered
                missing.append(
                    name if name and example == whole_case else _show(example, self._type)
                )
        return missing

    def _list_overlapping(self, shape: Shape | None) -> list[_Row]:
        """Return a row for each pattern that has a value in common with a shape."""
        selected = (1 << len(self._shapes)) - 1  # all patterns
        for place, case in _list_named_cases(shape):
            # Keep those that name the same case at this place, or none.
            selected &= self._naming[place, case] | ~self._naming_any[place]

        rows: list[_Row] = []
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
    if any(not any(row) for row in rows):  # a row of wildcards matches everything
        return None

    rows_by_case: dict[int, list[_Row]] = {}
    wildcard_rows = []
    for row in rows:
        if row[0] is None:
            wildcard_rows.append(row)
        else:
            rows_by_case.setdefault(row[0].case, []).append(row)

    first = wanted[0]
    all_cases = range(len(_list_names(types[0])))
    unnamed = next((case for case in all_cases if case not in rows_by_case), None)
    if first is None and (unnamed is not None or not all_cases):
        # Some value in the first column fits only the wildcards, so their other columns decide.
        rest = _find_uncovered([row[1:] for row in wildcard_rows], wanted[1:], types[1:])
        example = Shape(unnamed) if rows_by_case and unnamed is not None else None
        return None if rest is None else (example, *rest)

    # Try each case, with a column for each of its fields in place of the first column.
    wanted_cases = [first.case] if first else all_cases
    for case in wanted_cases:
        field_types = tuple(of for _, of in list_fields(types[0], case))
        count = len(field_types)
        fitting = [_expand(row, count) for row in (*rows_by_case.get(case, ()), *wildcard_rows)]
        uncovered = _find_uncovered(fitting, _expand(wanted, count), (*field_types, *types[1:]))
        if uncovered is not None:
            return Shape(case, uncovered[:count]), *uncovered[count:]
    return None


def _expand(row: _Row, count: int) -> _Row:
    """Replace the first shape of a row by those of its `count` fields."""
    fields = row[0].fields if row[0] else ()
    return *(fields or (None,) * count), *row[1:]


def _show(shape: Shape | None, of: Type) -> str:
    """Return a shape as the text of a pattern."""
    if shape is None:
        return "_"
    name = _list_names(of)[shape.case]
    declared = list_fields(of, shape.case)
    pairs = zip(_expand((shape,), len(declared)), declared, strict=True)
    fields = ", ".join(_show(field, field_type) for field, (_, field_type) in pairs)
    return f"{name}({fields})" if fields else name
