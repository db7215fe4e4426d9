"""Describes a state by Boolean *atoms*, such as `x >= 2` or "this message is in flight".

Atoms are numbered from 1. A *literal* is such a number, or its negative for the negated atom. A *cube*
is a conjunction of literals. A *row* is an integer whose bits are the atoms that are true in a state.

Each atom tests one *scalar*: a Boolean, an integer, a name, the case of a variant, the length of a
sequence, or the number of copies of an element in a bag. For example, `x: option<0..2>` has the atoms
`x != none`, `x? >= 1`, `x? >= 2` and `x? == 1`. The last three are false while `x` is `none`.

A proof relies on `Vocabulary.evaluate`, which gives lemmas their meaning, and on `Vocabulary.permute`
agreeing with it. Rows and `Vocabulary.clauses` serve only the learner and the audit.
"""

from __future__ import annotations

import enum
import itertools
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.reduce.symmetry.permute import Permutation, permuted
from dsmc.search.invariants.narrowing import narrow_integer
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
    #: The constant with which the test compares the scalar.
    value: int
    #: The numbers of all atoms of the same scalar.
    siblings: range


class Pattern(NamedTuple):
    """The meaning of an atom which says that a message like `Vote(2, _)` was sent."""

    #: The `WAS_SENT` atoms of the matching messages.
    members: tuple[int, ...]
    #: A message with None in the fields that may have any value.
    message: t.Value


class Cell(NamedTuple):
    """The atoms of a value: those of its own scalar, case or length, and the cells of its parts."""

    type: t.Type
    atoms: range
    parts: tuple[Cell, ...] = ()
    #: The values of an integer, or the elements or keys of a collection, each with its position.
    values: Mapping[t.Value, int] = {}


class _Place(NamedTuple):
    """Where a value is within a variable."""

    variable: y.Variable
    path: tuple[Selector, ...] = ()
    #: The atom that is true while the value exists, or None if it always exists.
    guard: int | None = None

    def enter(self, selector: Selector, guard: int | None = None) -> _Place:
        """Return the place of a part. Without a guard of its own, it exists whenever the whole does."""
        return _Place(self.variable, (*self.path, selector), guard or self.guard)


def count_scalars(of: t.Type, longest: int) -> int:
    """Estimate the size of a value's encoding, in which a scalar with n values counts as n - 1.

    It takes no time even if the size is huge. `longest` is the bound of sequences that have none.
    """
    match of:
        case t.Set(element) | t.Bag(element):
            return t.size(element) or 0
        case t.Map(key, value):
            entry_count = t.size(key) or 0
            return entry_count * count_scalars(value, longest)
        case t.Seq(element, bound):
            capacity = longest if bound is None else bound
            return capacity * (1 + count_scalars(element, longest))
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            in_fields = sum(count_scalars(field, longest) for field in t.parts(of))
            return len(t.cases(of)) - 1 + in_fields
        case _:
            value_count = t.size(of) or 0
            return max(0, value_count - 1)


class Vocabulary:
    """The atoms of some variables. Raises `Unsupported`.

    For each variable, `longest` bounds its unbounded sequences, and `ranges` its wide integers.
    """

    def __init__(
        self,
        variables: Sequence[y.Variable],
        longest: Mapping[str, int],
        ranges: Mapping[str, t.Int] = {},
    ) -> None:
        self.longest = longest
        self.ranges = ranges
        self.atoms: dict[int, Atom] = {}
        #: Disjunctions of literals that hold in every state, by the meaning of the atoms.
        self.clauses: list[tuple[int, ...]] = []
        self.patterns: dict[int, Pattern] = {}
        #: For an atom of a single message, the row of the patterns that it implies.
        self.covering: dict[int, int] = {}

        self.cells: dict[str, Cell] = {}
        for variable in variables:
            self.cells[variable.name] = self._add_cell(variable.type, _Place(variable))

        #: The row of all atoms.
        self.all = build_row(self.atoms)
        #: The row of the atoms that record past messages.
        self.sent = build_row(filter(self.is_about_past, self.atoms))

    def is_about_past(self, number: int) -> bool:
        """Return whether an atom says that a message was sent, which the state alone does not tell."""
        return self.atoms[number].test is Test.WAS_SENT

    # ------------------------------------------------------------ construction

    def _add_cell(self, of: t.Type, place: _Place) -> Cell:
        """Add the atoms of a value and of all its parts."""
        match of:
            case t.Bool():
                return Cell(of, self._add_atoms(place, [(Test.IS_TRUE, 0)]))
            case t.Int():
                span = narrow_integer(of, self.ranges.get(place.variable.name))
                atoms = self._add_integer(place, span.low, span.high)
                return Cell(of, atoms, values=t.rank_values(span))
            case t.Enum() | t.Symbols() | t.Role() | t.NodeId():
                return Cell(of, self._add_name(place, t.names_count(of)))
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                return self._add_variant(of, place)
            case t.Seq():
                return self._add_sequence(of, place)
            case t.Set(element):
                return self._add_table(of, element, t.BOOL, place)
            case t.Map(key, entry):
                return self._add_table(of, key, entry, place)
            case t.Bag():
                return self._add_bag(of, place)
            case _:
                raise AssertionError(of)

    def _add_variant(self, of: t.Variant, place: _Place) -> Cell:
        """Add the atoms of a variant, whose symbolic value is `(case, the fields of each case)`."""
        case_count = len(t.cases(of))
        tag_place = place.enter(Selector(indices=(0,)))
        # For each case, the atom which says that the value has that case, so that its fields exist.
        case_guards: Sequence[int | None]
        if case_count == 2 and not t.field_types(of, 0):
            # As in an option, the first case has no fields to guard, so one atom is enough.
            tag_atoms = self._add_integer(tag_place, 0, 1)
            case_guards = (None, tag_atoms[0])
        else:
            tag_atoms = self._add_name(tag_place, case_count)
            case_guards = tag_atoms or (None,)  # a single case has no atom

        fields = []
        for case, guard in enumerate(case_guards):
            for index, field_type in enumerate(t.field_types(of, case)):
                selector = Selector(indices=(1, case, index), case=case)
                fields.append(self._add_cell(field_type, place.enter(selector, guard)))
        return Cell(of, tag_atoms, tuple(fields))

    def _add_sequence(self, of: t.Seq, place: _Place) -> Cell:
        """Add the atoms of a sequence, whose symbolic value is `(length, elements)`."""
        capacity = self.longest[place.variable.name] if of.bound is None else of.bound
        length_place = place.enter(Selector(indices=(0,)))
        length_atoms = self._add_integer(length_place, 0, capacity)

        elements = []
        for position in range(capacity):
            selector = Selector(indices=(1, position), position=position)
            is_long_enough = length_atoms[position]  # length >= position + 1
            elements.append(self._add_cell(of.of, place.enter(selector, is_long_enough)))
        return Cell(of, length_atoms, tuple(elements))

    def _add_table(self, of: t.Type, key_type: t.Type, entry_type: t.Type, place: _Place) -> Cell:
        """Add the atoms of a map, or of a set as a map from elements to Booleans."""
        positions = {key: position for position, key in enumerate(universe(key_type))}
        entries = []
        for position in positions.values():
            entry_place = place.enter(Selector(indices=(position,)))
            entries.append(self._add_cell(entry_type, entry_place))
        return Cell(of, atoms=range(0), parts=tuple(entries), values=positions)

    def _add_bag(self, of: t.Bag, place: _Place) -> Cell:
        """Add the atoms that count each possible element of a bag, and the patterns of a channel."""
        positions = {element: position for position, element in enumerate(list_counted(of.of))}
        counts = []
        for position in positions.values():
            count_place = place.enter(Selector(indices=(position,)))
            counts.append(self._add_count(count_place))
        pattern_atoms = self._add_patterns(of.of, counts, place)
        return Cell(of, atoms=pattern_atoms, parts=tuple(counts), values=positions)

    def _add_integer(self, place: _Place, low: int, high: int) -> range:
        """Add the atoms `x >= n` of an integer in ascending order, and then its atoms `x == n`.

        The two ends of the range need no equality, since a lower bound or its negation says the same.
        """
        bounds = [(Test.AT_LEAST, value) for value in range(low + 1, high + 1)]
        equalities = [(Test.EQUALS, value) for value in range(low + 1, high)]
        atoms = self._add_atoms(place, bounds + equalities)

        for index in range(len(equalities)):
            at_least = atoms[index]
            above = atoms[index + 1]
            equals = atoms[len(bounds) + index]
            # x > n implies x >= n.
            self.clauses.append((-above, at_least))
            # x == n exactly if x >= n and not x > n.
            self.clauses += [(-equals, at_least), (-equals, -above), (-at_least, above, equals)]
        return atoms

    def _add_name(self, place: _Place, count: int) -> range:
        """Add an equality for each of `count` unordered values. Exactly one holds if the scalar exists."""
        if count <= 1:
            return range(0)
        atoms = self._add_atoms(place, [(Test.EQUALS, value) for value in range(count)])

        if place.guard is None:
            self.clauses.append(tuple(atoms))
        else:
            self.clauses.append((*atoms, -place.guard))
        for first, second in itertools.combinations(atoms, 2):
            self.clauses.append((-first, -second))
        return atoms

    def _add_count(self, place: _Place) -> Cell:
        """Add the atoms of one element of a bag: present, present twice or more, and (a message) sent.

        Other code relies on this order.
        """
        tests = [(Test.AT_LEAST, 1), (Test.AT_LEAST, 2)]
        is_message = place.variable.purpose is y.Purpose.CHANNEL and place.guard is None
        if is_message:
            tests.append((Test.WAS_SENT, 1))
        atoms = self._add_atoms(place, tests)

        once, twice = atoms[:2]
        self.clauses.append((-twice, once))
        if is_message:
            was_sent = atoms[2]
            self.clauses.append((-once, was_sent))
        return Cell(t.Int(0, 2), atoms)

    def _add_patterns(self, message_type: t.Type, counts: Sequence[Cell], place: _Place) -> range:
        """Add the atoms of the patterns of a bag, if it is a whole channel. `counts` are its parts."""
        if place.variable.purpose is not y.Purpose.CHANNEL or place.path:
            return range(0)
        assert isinstance(message_type, t.Record)

        first = len(self.atoms) + 1
        groups = group_messages(message_type, list_counted(message_type))
        for positions, message in groups.items():
            matches = [counts[position] for position in positions]
            self._add_pattern(message, matches, place)
        return range(first, len(self.atoms) + 1)

    def _add_pattern(self, message: t.Value, matches: Sequence[Cell], place: _Place) -> None:
        """Add an atom that is true exactly if one of the messages that match a pattern was sent."""
        (pattern_atom,) = self._add_atoms(place, [(Test.WAS_SENT, 1)])
        # The last atom of each message is "was sent" (see `_add_count`).
        sent_atoms = tuple(count.atoms[-1] for count in matches)
        self.patterns[pattern_atom] = Pattern(sent_atoms, message)

        self.clauses.append((-pattern_atom, *sent_atoms))
        self.clauses += [(-was_sent, pattern_atom) for was_sent in sent_atoms]

        # A message in flight was sent too, so each of its atoms implies the pattern.
        for count in matches:
            for atom in count.atoms:
                self.covering[atom] = self.covering.get(atom, 0) | (1 << pattern_atom)

    def _add_atoms(self, place: _Place, tests: Sequence[tuple[Test, int]]) -> range:
        """Add an atom for each test of the scalar at a place, and return their numbers."""
        first = len(self.atoms) + 1
        numbers = range(first, first + len(tests))
        for number, (test, value) in zip(numbers, tests, strict=True):
            self.atoms[number] = Atom(place.variable.name, place.path, test, value, numbers)
            if place.guard is not None:
                # The atom implies that the scalar exists.
                self.clauses.append((-number, place.guard))
        return numbers

    # ------------------------------------------------------------ concrete states

    def read_state(self, values: Mapping[str, t.Value]) -> int:
        """Return the row of a state. It counts only the messages in flight as sent."""
        return sum(self.read(cell, values[name]) for name, cell in self.cells.items())

    def read(self, cell: Cell, value: t.Value) -> int:
        """Return the row of the atoms of a cell that a concrete value makes true. Raises `BoundError`."""
        # Different cells have different atoms, so the sum of their rows is the union.
        match cell.type:
            case t.Int() if value not in cell.values:
                raise BoundError
            case t.Set():
                members = [cell.parts[cell.values[element]] for element in value]
                return build_row(member.atoms[0] for member in members)
            case t.Bag():
                return self._read_bag(cell, value)
            case t.Map():
                return sum(map(self.read, cell.parts, value))
            case t.Seq():
                if len(value) > len(cell.parts):
                    raise BoundError
                length_row = self._read_scalar(cell, len(value))
                return length_row + sum(map(self.read, cell.parts, value))
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                case, *field_values = value
                # The parts are the fields of all cases, one case after the other.
                earlier_cases = t.cases(cell.type)[:case]
                first_field = sum(len(fields) for _, fields in earlier_cases)
                fields_row = sum(map(self.read, cell.parts[first_field:], field_values))
                return self._read_scalar(cell, case) + fields_row
            case _:
                return self._read_scalar(cell, value)

    def _read_bag(self, cell: Cell, bag: t.Value) -> int:
        """Return the row of a bag: the atoms that count its elements, and the patterns that they match."""
        row = 0
        for element in set(bag):
            if element not in cell.values:
                raise BoundError
            count = cell.parts[cell.values[element]]
            row |= self._read_scalar(count, bag.count(element))
            row |= self.covering.get(count.atoms[0], 0)
        return row

    def _read_scalar(self, cell: Cell, value: int) -> int:
        """Return the row of a cell's own atoms whose tests a value passes."""
        row = 0
        for number in cell.atoms:
            atom = self.atoms[number]
            if atom.test is Test.IS_TRUE:
                passes = bool(value)
            elif atom.test is Test.EQUALS:
                passes = value == atom.value
            else:
                passes = value >= atom.value
            if passes:
                row |= 1 << number
        return row

    # ------------------------------------------------------------ symbolic states

    def select(self, number: int, state: State) -> tuple[Truth, Symbolic]:
        """Return the condition under which an atom's scalar exists in a symbolic state, and that scalar.

        For the atom `log[1] >= 2`, these are "the log has more than one entry" and the term of `log[1]`.
        """
        atom = self.atoms[number]
        part = state[atom.variable]
        conditions = []
        for selector in atom.path:
            if selector.case is not None:
                case, _ = part
                conditions.append(sc.same(case, selector.case))
            if selector.position is not None:
                length, elements = part
                if selector.position >= len(elements):
                    return False, None  # a step has assigned a sequence with a smaller capacity
                conditions.append(sc.less(selector.position, length))
            for index in selector.indices:
                part = part[index]
        return sc.both(conditions), part

    def evaluate(self, number: int, state: State) -> Truth:
        """Return the formula of an atom in a symbolic state. Only messages in flight count as sent."""
        if pattern := self.patterns.get(number):
            return sc.either(self.evaluate(member, state) for member in pattern.members)

        exists, scalar = self.select(number, state)
        if exists is False:
            return False

        atom = self.atoms[number]
        if atom.test is Test.IS_TRUE:
            passes = scalar
        elif atom.test is Test.EQUALS:
            passes = sc.same(atom.value, scalar)
        else:
            passes = sc.at_most(atom.value, scalar)
        return sc.both((exists, passes))

    # ------------------------------------------------------------ symmetry

    def permute(self, permutation: Permutation) -> dict[int, int]:
        """Map each literal to the one that says the same about the state with permuted names."""
        images: dict[int, int] = {}
        for cell in self.cells.values():
            images.update(_match_atoms(cell, cell, permutation))

        # So far, each pattern maps to itself. Its true image is the pattern of its renamed members.
        pattern_of = {frozenset(pattern.members): atom for atom, pattern in self.patterns.items()}
        for members, atom in pattern_of.items():
            renamed_members = frozenset(images[member] for member in members)
            images[atom] = pattern_of[renamed_members]

        negated_images = {-atom: -image for atom, image in images.items()}
        return images | negated_images


def _match_atoms(source: Cell, target: Cell, permutation: Permutation) -> Iterator[tuple[int, int]]:
    """Pair the atoms of a cell with those of the cell to which a permutation moves its value.

    If the nodes A and B are swapped, for example, `vote[A] == B` is paired with `vote[B] == A`.
    """
    of = source.type
    atoms = list(target.atoms)
    parts = list(target.parts)
    if isinstance(of, _NAMES):
        # The test for a name becomes the test for the permuted name.
        atoms = [atoms[permuted(of, name, permutation)] for name in range(len(atoms))]
    elif isinstance(of, t.Set | t.Bag | t.Map):
        # The entry under a key moves to the permuted key.
        key_type = of.key if isinstance(of, t.Map) else of.of
        new_keys = [permuted(key_type, key, permutation) for key in source.values]
        parts = [parts[target.values[key]] for key in new_keys]

    yield from zip(source.atoms, atoms, strict=True)
    for source_part, target_part in zip(source.parts, parts, strict=True):
        yield from _match_atoms(source_part, target_part, permutation)


def build_row(atoms: Iterable[int]) -> int:
    """Return the bit set of some distinct atoms."""
    return sum(1 << atom for atom in atoms)


def list_bits(row: int) -> Iterator[int]:
    """Yield the positions of the bits that are set, from the highest."""
    while row:
        position = row.bit_length() - 1
        yield position
        row ^= 1 << position


# ---------------------------------------------------------------- patterns
# Chooses the patterns that lemmas may use for the messages of a channel, such as `Vote(2, _)`.
#
# A pattern is a message with None in its *open* fields, which match any value. The choice of patterns
# affects only which lemmas can be expressed.

#: The positions of the two ends in the value of a message in flight. Its content follows.
_SENDER = 1
_RECEIVER = 2


def group_messages(of: t.Record, messages: Collection[t.Value]) -> dict[tuple[int, ...], t.Value]:
    """Return the patterns that match several messages, each under the positions of those messages.

    For `Vote(1, a)`, `Vote(2, a)` and `Vote(2, b)`, the key (0, 1) has `Vote(_, a)`, and (1, 2) has
    `Vote(2, _)`. The example leaves out senders and receivers.
    """
    matches: dict[t.Value, list[int]] = {}
    for open_fields in _list_open_fields(of):
        for position, message in enumerate(messages):
            pattern = tuple(
                None if index in open_fields else field for index, field in enumerate(message)
            )
            matches.setdefault(pattern, []).append(position)

    # If patterns have the same matches, the first one overwrites the later, more open ones.
    patterns = {}
    for pattern, positions in reversed(matches.items()):
        if len(positions) > 1:
            patterns[tuple(positions)] = pattern
    return patterns


def _list_open_fields(of: t.Record) -> list[tuple[int, ...]]:
    """Return the sets of fields that a pattern may leave open.

    These are any of the two ends, and of the content no field, one, all but one, or all.
    """
    open_ends = [(), (_RECEIVER,), (_SENDER,), (_SENDER, _RECEIVER)]

    # Position 0 of a value holds its case, so the fields are numbered from 1.
    content = tuple(range(_RECEIVER + 1, len(of.fields) + 1))
    single_fields = [(field,) for field in content]
    all_but_one = [content[:index] + content[index + 1 :] for index in range(len(content))]
    open_contents = [(), *single_fields, *all_but_one, content]

    combinations = [ends + fields for ends, fields in itertools.product(open_ends, open_contents)]
    return list(dict.fromkeys(combinations))
