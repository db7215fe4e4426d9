"""The reachable states that are known, indexed so that it is quick to find those in a cube.

The *column* of a literal is an integer with a bit for each sample in which it is true. A set of literals
is an integer too: its low bits stand for atoms, as in a row, and its high bits for negated atoms.
"""

from __future__ import annotations

import functools
import operator
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from dsmc.base.work import add_work
from dsmc.engine.machine import State
from dsmc.search.invariants.atoms import Vocabulary, list_bits
from dsmc.search.invariants.budget import spend
from dsmc.search.invariants.symmetry import Renaming

#: For each bit of a byte, the table that translates a byte into the digit of that bit.
_DIGITS = [bytes(b"01"[byte >> bit & 1] for byte in range(256)) for bit in range(8)]
#: The work of an operation on columns: the call, and each sample. Counting bits takes longer.
_CALL_WORK, _SAMPLE_WORK, _COUNTING = 4e-7, 2.5e-11, 3
#: The work of extending a column, and more for each new sample.
_COLUMN_WORK, _ENTRY_WORK = 3e-6, 4e-9


class Sample(NamedTuple):
    """A reachable state, and its atoms in some run that reaches it.

    To save time, the state may still have to be renamed: the `undone` renamings lead from it to `state`.
    """

    state: State
    row: int
    undone: tuple[Renaming, ...] = ()
    #: The sample from which a step leads to `state`.
    source: Sample | None = None


class Samples:
    """A growing set of samples. Queries see those that were added before the last `index`."""

    def __init__(self, vocabulary: Vocabulary) -> None:
        self._atoms, self._all_atoms = len(vocabulary.atoms), vocabulary.all
        self.members: list[Sample] = []
        self._known: set[int] = set()
        self._columns = [0] * (self._atoms + 1)
        self._negated: dict[int, int] = {}
        self._counts = [0] * (self._atoms + 1)
        #: For each literal, a set of literals that are true together with it in some sample.
        self._partners: dict[int, int] = {}
        #: The column of all samples, and their number.
        self.all = self.size = 0
        self._work = _CALL_WORK

    def add(self, sample: Sample) -> bool:
        """Add a sample, and return whether it is new."""
        if sample.row in self._known:
            return False
        self._known.add(sample.row)
        self.members.append(sample)
        return True

    def index(self) -> None:
        """Enter the new samples into the columns."""
        rows = [sample.row for sample in self.members[self.size :]]
        for atom, column in _transpose(rows, self._atoms // 8 + 1):
            self._columns[atom] |= column << self.size
            self._counts[atom] += column.bit_count()
        self.size = len(self.members)
        self.all = (1 << self.size) - 1
        self._work = _CALL_WORK + _SAMPLE_WORK * self.size
        self._negated.clear()

    def get_column(self, literal: int) -> int:
        """Return the samples in which a literal is true."""
        if literal > 0:
            return self._columns[literal]
        if (column := self._negated.get(literal)) is None:
            column = self._negated[literal] = self.all ^ self._columns[-literal]
        return column

    def count(self, literal: int) -> int:
        """Return the number of samples in which a literal is true."""
        return self._counts[literal] if literal > 0 else self.size - self._counts[-literal]

    def measure(self, column: int) -> int:
        """Return the number of samples in a column."""
        add_work(_COUNTING * self._work)
        return column.bit_count()

    def select(self, cube: Sequence[int], column: int | None = None) -> int:
        """Return the samples in a cube, among those of a column or among all."""
        add_work(self._work * len(cube))
        for literal in cube:
            own = self.get_column(literal)
            if not (column := own if column is None else column & own):
                return 0
        return self.all if column is None else column

    def list_samples(self, column: int) -> Iterator[Sample]:
        """Yield the samples of a column, the newest first."""
        return map(self.members.__getitem__, list_bits(column))

    def pack(self, literals: Iterable[int]) -> int:
        """Return the set of some different literals."""
        return sum(1 << (one if one > 0 else self._atoms - one) for one in literals)

    def unpack(self, literals: int) -> list[int]:
        """Return the members of a set of literals."""
        return [n if n <= self._atoms else self._atoms - n for n in list_bits(literals)]

    def pack_row(self, row: int) -> int:
        """Return the set of the literals that are true in a row."""
        return row | (row ^ self._all_atoms) << self._atoms

    def find_disjoint(self, literal: int, literals: int) -> int:
        """Return the set of those literals that are true in no sample together with one."""
        partners = self._partners.get(literal, 0)
        if not (literals := literals & ~partners):
            return 0
        absent, present = self._compare(self.get_column(literal), literals)
        self._partners[literal] = partners | present
        return absent

    def find_absent(self, column: int, literals: int) -> int:
        """Return the set of those literals that are true in no sample of a column."""
        return self._compare(column, literals)[0]

    def _compare(self, column: int, literals: int) -> tuple[int, int]:
        """Return the literals that are absent from a column, and a superset of the others.

        Each sample that has one of them has many others, so few columns are compared.
        """
        absent = present = steps = 0
        while literals:
            top, steps = literals.bit_length() - 1, steps + 1
            if both := column & self.get_column(top if top <= self._atoms else self._atoms - top):
                present |= self.pack_row(self.members[both.bit_length() - 1].row)
                literals &= ~present
            else:
                absent |= 1 << top
                literals ^= 1 << top
        spend(steps * (self._work + 2 * _CALL_WORK))
        return absent, present


def _transpose(rows: Sequence[int], width: int) -> Iterator[tuple[int, int]]:
    """Yield each bit position that is set in some row of `width` bytes, and the rows that have it."""
    table = b"".join([row.to_bytes(width, "little") for row in reversed(rows)])
    used = functools.reduce(operator.or_, rows, 0)
    spend(used.bit_count() * (_COLUMN_WORK + _ENTRY_WORK * len(rows)))
    for position, bits in enumerate(used.to_bytes(width, "little")):
        if bits:
            digits = table[position::width]
            for bit in list_bits(bits):
                yield 8 * position + bit, int(digits.translate(_DIGITS[bit]), 2)
