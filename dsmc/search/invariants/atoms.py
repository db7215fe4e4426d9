"""Describes a state by Boolean *atoms*, such as `x >= 2` or "this message is in flight".

Atoms are numbered from 1. A *literal* is such a number, or its negative for the negated atom. A *cube*
is a conjunction of literals. A *row* is an integer whose bits are the atoms that are true in a state.
"""

from __future__ import annotations

import enum
import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.reduce.symmetry.permute import Permutation, permuted
from dsmc.search.invariants.narrowing import narrow_integer
from dsmc.search.invariants.patterns import group_messages
from dsmc.smt import scalar as sc
from dsmc.smt.scalar import Truth
from dsmc.smt.steps import State
from dsmc.smt.values import Symbolic, list_counted, universe

Cube: TypeAlias = tuple[int, ...]

_NAMES = (t.Enum, t.Symbols, t.Role, t.NodeId)


class BoundError(Exception):
    """A value exceeds a bound that was taken from random runs, so the atoms do not describe it."""


class Test(enum.Enum):
    """What an atom says about a scalar."""

    IS_TRUE = enum.auto()
    AT_LEAST = enum.auto()
    EQUALS = enum.auto()
    #: The scalar counts the copies of a message, and has been positive at some time in the run.
    WAS_SENT = enum.auto()


class Selector(NamedTuple):
    """One step from a symbolic value (see `smt.values`) to a part of it."""

    #: The tuple indices that lead to the part.
    indices: tuple[int, ...]
    #: The part exists only in this case of a variant, or only in a sequence that has this position.
    case: int | None = None
    position: int | None = None


class Atom(NamedTuple):
    """A test of one scalar in a variable. It is false while that scalar does not exist."""

    variable: str
    path: tuple[Selector, ...]
    test: Test
    value: int
    #: The numbers of all atoms of the same scalar.
    siblings: range


class Pattern(NamedTuple):
    """A `message` with None in some fields, and the atoms which say that one of its matches was sent."""

    members: tuple[int, ...]
    message: t.Value


class Cell(NamedTuple):
    """The atoms of a value: those of its own scalar, case or length, and the cells of its parts."""

    type: t.Type
    atoms: range
    parts: tuple[Cell, ...] = ()
    #: The values of an integer, or the elements or keys of a collection, each with its position.
    values: Mapping[t.Value, int] = {}


class _Place(NamedTuple):
    """Where a value is. `guard` is the atom that is true while it exists, or 0 if it always does."""

    variable: y.Variable
    path: tuple[Selector, ...] = ()
    guard: int = 0

    def enter(self, selector: Selector, guard: int = 0) -> _Place:
        return _Place(self.variable, (*self.path, selector), guard or self.guard)


def count_scalars(of: t.Type, longest: int) -> int:
    """Return the number of scalars in a value, with an integer counted once for each of its values.

    It takes no time even if the number is huge. `longest` is the bound of sequences that have none.
    """
    match of:
        case t.Set(element) | t.Bag(element):
            return t.size(element) or 0
        case t.Map(key, value):
            return (t.size(key) or 0) * count_scalars(value, longest)
        case t.Seq(element, bound):
            return (longest if bound is None else bound) * (1 + count_scalars(element, longest))
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            return len(t.cases(of)) - 1 + sum(count_scalars(one, longest) for one in t.parts(of))
        case _:
            return max(0, (t.size(of) or 0) - 1)


class Vocabulary:
    """The atoms of some variables. `longest` bounds the sequences of each that have no bound, and `ranges`
    its wide integers.

    `clauses` hold in every state, by the meaning of the atoms. Raises `Unsupported`.
    """

    def __init__(
        self,
        variables: Sequence[y.Variable],
        longest: Mapping[str, int],
        ranges: Mapping[str, t.Int] = {},
    ) -> None:
        self.longest, self.ranges = longest, ranges
        self.atoms: dict[int, Atom] = {}
        self.clauses: list[tuple[int, ...]] = []
        self.patterns: dict[int, Pattern] = {}
        #: For an atom of a single message, the row of the patterns that it implies.
        self.covering: dict[int, int] = {}
        self.cells = {one.name: self._add_cell(one.type, _Place(one)) for one in variables}
        #: The row of all atoms, and that of the atoms which record past messages.
        self.all = (2 << len(self.atoms)) - 2
        self.sent = sum(1 << n for n, atom in self.atoms.items() if atom.test is Test.WAS_SENT)

    # ------------------------------------------------------------ construction

    def _add_cell(self, of: t.Type, place: _Place) -> Cell:
        match of:
            case t.Bool():
                return Cell(of, self._add_atoms(place, [(Test.IS_TRUE, 0)]))
            case t.Int():
                span = narrow_integer(of, self.ranges.get(place.variable.name))
                own = self._add_integer(place, span.low, span.high)
                return Cell(of, own, (), t.rank_values(span))
            case t.Enum() | t.Symbols() | t.Role() | t.NodeId():
                return Cell(of, self._add_name(place, t.names_count(of)))
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                return self._add_variant(of, place)
            case t.Seq(element, bound):
                bound = self.longest[place.variable.name] if bound is None else bound
                length = self._add_integer(place.enter(Selector((0,))), 0, bound)
                places = (
                    place.enter(Selector((1, n), position=n), length[n]) for n in range(bound)
                )
                return Cell(of, length, tuple(self._add_cell(element, one) for one in places))
            case t.Set(key) | t.Map(key) | t.Bag(key):
                keys = list_counted(key) if isinstance(of, t.Bag) else universe(key)
                positions = {value: n for n, value in enumerate(keys)}
                places = (place.enter(Selector((n,))) for n in range(len(keys)))
                if isinstance(of, t.Bag):
                    counts = tuple(map(self._add_count, places))
                    return Cell(of, self._add_patterns(key, counts, place), counts, positions)
                entry = of.value if isinstance(of, t.Map) else t.BOOL
                return Cell(
                    of, range(0), tuple(self._add_cell(entry, one) for one in places), positions
                )
            case _:
                raise AssertionError(of)

    def _add_variant(self, of: t.Variant, place: _Place) -> Cell:
        count, tag = len(t.cases(of)), place.enter(Selector((0,)))
        if count == 2 and not t.field_types(of, 0):  # one atom is enough for an option
            own = self._add_integer(tag, 0, 1)
            guards: Sequence[int] = (0, *own)
        else:
            guards = own = self._add_name(tag, count)
        parts = (
            self._add_cell(field, place.enter(Selector((1, case, n), case), guard))
            for case, guard in enumerate(guards or (0,))
            for n, field in enumerate(t.field_types(of, case))
        )
        return Cell(of, own, tuple(parts))

    def _add_integer(self, place: _Place, low: int, high: int) -> range:
        """The lower bounds come first. The two ends of the range need no atom for equality."""
        bounds = [(Test.AT_LEAST, value) for value in range(low + 1, high + 1)]
        own = self._add_atoms(place, bounds + [(Test.EQUALS, n) for n in range(low + 1, high)])
        for at_least, equals in zip(own, own[len(bounds) :], strict=False):
            above = at_least + 1
            self.clauses += [(-above, at_least), (-equals, at_least), (-equals, -above)]
            self.clauses.append((-at_least, above, equals))
        return own

    def _add_name(self, place: _Place, count: int) -> range:
        own = self._add_atoms(place, [(Test.EQUALS, n) for n in range(count) if count > 1])
        if own:
            self.clauses.append((*own, -place.guard) if place.guard else tuple(own))
            self.clauses += [(-a, -b) for a, b in itertools.combinations(own, 2)]
        return own

    def _add_count(self, place: _Place) -> Cell:
        """Two copies of an element are not told apart from more."""
        tests = [(Test.AT_LEAST, 1), (Test.AT_LEAST, 2)]
        if place.variable.purpose is y.Purpose.CHANNEL and not place.guard:
            tests.append((Test.WAS_SENT, 1))
        once, twice, *sent = own = self._add_atoms(place, tests)
        self.clauses += [(-twice, once), *((-once, one) for one in sent)]
        return Cell(t.Int(0, 2), own)

    def _add_patterns(self, of: t.Type, counts: Sequence[Cell], place: _Place) -> range:
        """Add an atom for each pattern of a channel, which says that a matching message was sent."""
        if place.variable.purpose is not y.Purpose.CHANNEL or place.path:
            return range(0)
        assert isinstance(of, t.Record)
        first = len(self.atoms) + 1
        for positions, message in group_messages(of, list_counted(of)).items():
            (atom,) = self._add_atoms(place, [(Test.WAS_SENT, 1)])
            members = tuple(counts[n].atoms[-1] for n in positions)
            self.patterns[atom] = Pattern(members, message)
            self.clauses += [(-atom, *members), *((-one, atom) for one in members)]
            for one in (own for n in positions for own in counts[n].atoms):
                self.covering[one] = self.covering.get(one, 0) | 1 << atom
        return range(first, len(self.atoms) + 1)

    def _add_atoms(self, place: _Place, tests: Sequence[tuple[Test, int]]) -> range:
        own = range(len(self.atoms) + 1, len(self.atoms) + 1 + len(tests))
        for number, (test, value) in zip(own, tests, strict=True):
            self.atoms[number] = Atom(place.variable.name, place.path, test, value, own)
            if place.guard:
                self.clauses.append((-number, place.guard))
        return own

    # ------------------------------------------------------------ plain states

    def read_state(self, values: Mapping[str, t.Value]) -> int:
        """Return the row of a state. It counts only the messages in flight as sent."""
        return sum(self.read(cell, values[name]) for name, cell in self.cells.items())

    def read(self, cell: Cell, value: t.Value) -> int:
        """Return the true atoms of a cell that has a plain value. Raises `BoundError`."""
        of, parts = cell.type, cell.parts
        match of:
            case t.Int() if value not in cell.values:
                raise BoundError
            case t.Seq() if len(value) > len(parts):
                raise BoundError
            case t.Bag() if not cell.values.keys() >= set(value):
                raise BoundError
            case t.Set():
                return sum(1 << parts[cell.values[one]].atoms[0] for one in value)
            case t.Bag():
                row = 0
                for element in set(value):
                    count = parts[cell.values[element]]
                    row |= self._read_scalar(count, value.count(element))
                    row |= self.covering.get(count.atoms[0], 0)
                return row
            case t.Map():
                return sum(map(self.read, parts, value))
            case t.Seq():
                return self._read_scalar(cell, len(value)) + sum(map(self.read, parts, value))
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                skipped = sum(len(fields) for _, fields in t.cases(of)[: value[0]])
                fields = sum(map(self.read, parts[skipped:], value[1:]))
                return self._read_scalar(cell, value[0]) + fields
            case _:
                return self._read_scalar(cell, value)

    def _read_scalar(self, cell: Cell, value: int) -> int:
        row = 0
        for number in cell.atoms:
            _, _, test, other, _ = self.atoms[number]
            if test is Test.IS_TRUE:
                row |= bool(value) << number
            else:
                row |= (value == other if test is Test.EQUALS else value >= other) << number
        return row

    # ------------------------------------------------------------ symbolic states

    def select(self, number: int, state: State) -> tuple[Truth, Symbolic]:
        """Return when the scalar of an atom exists in a symbolic state, and that scalar."""
        atom = self.atoms[number]
        part, conditions = state[atom.variable], []
        for indices, case, position in atom.path:
            if case is not None:
                conditions.append(sc.same(part[0], case))
            if position is not None:
                if position >= len(part[1]):
                    return False, None
                conditions.append(sc.less(position, part[0]))
            for index in indices:
                part = part[index]
        return sc.both(conditions), part

    def evaluate(self, number: int, state: State) -> Truth:
        """Return when an atom is true in a symbolic state. Only messages in flight count as sent."""
        if pattern := self.patterns.get(number):
            return sc.either(self.evaluate(one, state) for one in pattern.members)
        atom, (exists, scalar) = self.atoms[number], self.select(number, state)
        if exists is False or atom.test is Test.IS_TRUE:
            return sc.both((exists, scalar))
        compare = sc.same if atom.test is Test.EQUALS else sc.at_most
        return sc.both((exists, compare(atom.value, scalar)))

    # ------------------------------------------------------------ symmetry

    def permute(self, permutation: Permutation) -> dict[int, int]:
        """Map each literal to the one that says the same about the state with permuted names."""
        cells = self.cells.values()
        atoms = dict(pair for cell in cells for pair in _match_atoms(cell, cell, permutation))
        numbers = {frozenset(one.members): number for number, one in self.patterns.items()}
        atoms |= {n: numbers[frozenset(atoms[one] for one in own)] for own, n in numbers.items()}
        return atoms | {-source: -target for source, target in atoms.items()}


def _match_atoms(source: Cell, target: Cell, permutation: Permutation) -> Iterator[tuple[int, int]]:
    """Pair the atoms of a cell with those of the cell to which a permutation moves its value."""
    of, atoms, parts = source.type, list(target.atoms), list(target.parts)
    if isinstance(of, _NAMES):
        atoms = [atoms[permuted(of, name, permutation)] for name in range(len(atoms))]
    elif isinstance(of, t.Set | t.Bag | t.Map):
        key = of.key if isinstance(of, t.Map) else of.of
        parts = [parts[target.values[permuted(key, one, permutation)]] for one in source.values]
    yield from zip(source.atoms, atoms, strict=True)
    for old, new in zip(source.parts, parts, strict=True):
        yield from _match_atoms(old, new, permutation)


def list_bits(row: int) -> Iterator[int]:
    """Yield the positions of the bits that are set, from the highest."""
    while row:
        position = row.bit_length() - 1
        yield position
        row ^= 1 << position
