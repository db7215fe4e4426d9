"""Computes the row of a successor from that of its source, by reading only what the step has changed."""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from dsmc.backends import codec
from dsmc.backends.python.layout import Layout
from dsmc.base.work import add_work
from dsmc.ir import types as t
from dsmc.search.invariants.atoms import BoundError, Cell, Vocabulary

#: A packed map with more bits than this is read entry by entry.
_FEW_BITS = 8
#: The most values of one field whose rows are remembered.
_REMEMBERED = 1 << 14
#: The work of reading one atom of a value that is not remembered.
_ATOM_WORK = 1.5e-6


class _Rows(dict[Any, int]):
    """The rows of the registers of one cell, computed on demand."""

    def __init__(self, vocabulary: Vocabulary, cell: Cell, offset: int = 0) -> None:
        self._vocabulary, self._cell, self._offset = vocabulary, cell, offset
        self._work = _ATOM_WORK * _cover(cell).bit_count()

    def __missing__(self, code: Any) -> int:
        if len(self) >= _REMEMBERED:
            self.clear()
        add_work(self._work)
        value = codec.decode(self._cell.type, code + self._offset if self._offset else code)
        row = self[code] = self._vocabulary.read(self._cell, value)
        return row


class _Field(NamedTuple):
    """Some bits of the packed word of a state."""

    shift: int
    mask: int
    rows: _Rows


class _Bag(dict[Any, int]):
    """The rows of the bags of one variable. There are too many to remember, so this maps each
    element to the row of its first copy.
    """

    def __init__(self, vocabulary: Vocabulary, cell: Cell) -> None:
        assert isinstance(cell.type, t.Bag)
        for element in cell.values:
            self[codec.encode(cell.type.of, element)] = vocabulary.read(cell, (element,))
        self._once = sum(1 << part.atoms[0] for part in cell.parts)

    def __missing__(self, element: Any) -> int:
        raise BoundError

    def read(self, bag: tuple[Any, ...]) -> int:
        row, previous = 0, None
        for element in bag:  # it is sorted, and the atom for two copies follows that for one
            row |= (self[element] & self._once) << 1 if element == previous else self[element]
            previous = element
        return row


class RowReader:
    """Reads the states of the reference engine."""

    def __init__(self, vocabulary: Vocabulary, layout: Layout) -> None:
        self._sent = vocabulary.sent
        #: The field that contains each bit of the packed word.
        self._fields = [
            field
            for name, _, shift in layout.packed
            for field in _list_fields(vocabulary, vocabulary.cells[name], shift)
            for _ in range(field.mask.bit_length())
        ]
        cells = [vocabulary.cells[name] for name, _ in layout.boxed]
        #: For each collection, how to read it, and the row of the atoms that it leaves alone.
        self._boxes = [
            (_make_reader(vocabulary, cell), vocabulary.all & ~_cover(cell) | vocabulary.sent)
            for cell in cells
        ]

    def follow(self, source: Any, row: int, target: Any) -> int:
        """Return the row of a target. What was sent before its source stays sent. Raises `BoundError`."""
        if self._boxes:
            for number, (read, kept) in enumerate(self._boxes, 1):
                if target[number] is not source[number]:
                    row = row & kept | read(target[number])
            source, target = source[0], target[0]
        changed = source ^ target
        while changed:
            shift, mask, rows = self._fields[changed.bit_length() - 1]
            row ^= rows[source >> shift & mask] ^ rows[target >> shift & mask]
            changed &= (1 << shift) - 1
        return row


def _make_reader(vocabulary: Vocabulary, cell: Cell) -> Callable[[Any], int]:
    """Return the function that gives the row of a collection. A map of queues is read queue by queue."""
    if isinstance(cell.type, t.Bag):
        return _Bag(vocabulary, cell).read
    if isinstance(cell.type, t.Map):
        readers = [_make_reader(vocabulary, entry) for entry in cell.parts]
        return lambda entries: sum(map(operator.call, readers, entries))
    return _Rows(vocabulary, cell).__getitem__


def _list_fields(vocabulary: Vocabulary, cell: Cell, shift: int) -> Iterator[_Field]:
    """Yield the fields of a packed value, from the lowest bits."""
    of = cell.type
    if isinstance(of, t.Map) and codec.width(of) > _FEW_BITS:
        for rank, entry in reversed(list(enumerate(cell.parts))):
            yield from _list_fields(vocabulary, entry, shift + codec.entry_shift(of, rank))
    else:
        yield _Field(shift, codec.mask(of), _Rows(vocabulary, cell, codec.low(of)))


def _cover(cell: Cell) -> int:
    """Return the row of all atoms in a cell."""
    return sum(1 << atom for atom in cell.atoms) + sum(map(_cover, cell.parts))
