"""Splits a state into its shape and the integers in its blanks, and puts it together again.

Example: the value `Pay(to: Bank.1, cents: a + 5)` is split into the *template* `Pay(to: Bank.1, cents: _)`
and the slot `a + 5`. Templates are numbered as they are met, and a shape has the number of one for each
variable. Throughout this module, a variable is given by its index in the state.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import count
from typing import NamedTuple, TypeAlias

from dsmc.backends.accelerated.forms import make_permuter
from dsmc.backends.symbolic.machine import SymbolicMachine, Values
from dsmc.backends.symbolic.operations import has_bag, list_part_types
from dsmc.backends.symbolic.paths import Number, Term, linearise
from dsmc.ir import types as t
from dsmc.ir.types import Type, Value
from dsmc.ir.width import has_wide_integer
from dsmc.reduce.symmetry.permute import Permutation, Symmetric, list_permutations, permuted
from dsmc.smt.linear.constraints import Linear

#: For each variable, the number of its template.
Shape: TypeAlias = tuple[int, ...]
#: The integers in some blanks, from left to right.
Slots: TypeAlias = tuple[Linear, ...]
#: Returns the template of a value, and appends its slots to a list.
_Blanker: TypeAlias = Callable[[Value, list[Linear]], Value]

_BLANK = None
#: A cache of values is cleared when it has this many entries.
_CACHE_SIZE = 100_000
#: A larger symmetry group loses its last types, because each permutation is tried.
_MOST_PERMUTATIONS = 720


class Piece(NamedTuple):
    """One value, split into the number of its template and its slots."""

    number: int
    slots: Slots


class Arrangement(NamedTuple):
    """A shape after a permutation, and for each of its blanks the position that it had before."""

    shape: Shape
    positions: tuple[int, ...]
    permutation: Permutation


class _PermutedTemplate(NamedTuple):
    """A template after a permutation, and for each of its blanks the position that it had before."""

    number: int
    positions: tuple[int, ...]


class Shapes:
    """The templates of one search, and how permutations of the `symmetric` types act on them."""

    def __init__(self, machine: SymbolicMachine, symmetric: tuple[Symmetric, ...]) -> None:
        self._machine = machine
        system = machine.system
        names = [variable.name for variable in system.variables]

        self._numbers: dict[Value, int] = {}
        # These three are indexed by the number of a template.
        self._templates: list[Value] = []
        self._blank_counts: list[int] = []
        self._pieces_without_slots: list[Piece] = []

        may_have_terms = [name in machine.flow.variables for name in names]
        may_have_terms.append(True)  # a state ends with the wide values reported to observers
        self._blankers = list(map(self._make_blanker, machine.types, may_have_terms))

        self.symmetric = _limit_symmetry(symmetric)
        #: The names of the types whose symmetry is not used.
        self.unpermuted = [of.name for of in symmetric[len(self.symmetric) :]]
        self.permutations = list(list_permutations(self.symmetric))
        self._permute_state = make_permuter(system, self.symmetric)
        observer_names = {observer.variable for observer in system.observers}
        self._observers = {index for index, name in enumerate(names) if name in observer_names}

        # The caches of `join`, `_permute` and `arrange`.
        self._joined: dict[Piece, Value] = {}
        self._permuted: dict[tuple[int, int, int], _PermutedTemplate] = {}
        self._arranged: dict[Shape, list[Arrangement]] = {}

    def _intern(self, template: Value) -> int:
        """Return the number of a template. A new one gets the next number."""
        number = self._numbers.get(template)
        if number is None:
            number = len(self._templates)
            self._numbers[template] = number
            self._templates.append(template)
            self._blank_counts.append(_count_blanks(template))
            self._pieces_without_slots.append(Piece(number, ()))
        return number

    # ------------------------------------------------------------ splitting and joining

    def split(self, variable: int, value: Value) -> Piece:
        """Split the value of one variable into its template and its slots.

        A term has no hash, so one in a place that gets no blank raises `TypeError`.
        """
        blanker = self._blankers[variable]
        if blanker is None:
            return self._pieces_without_slots[self._intern(value)]
        slots: list[Linear] = []
        template = blanker(value, slots)
        return Piece(self._intern(template), tuple(slots))

    def split_state(self, state: Values) -> tuple[Shape, Slots]:
        """Split the values of all variables, without a permutation."""
        return combine_pieces([self.split(variable, value) for variable, value in enumerate(state)])

    def cut(self, shape: Shape, slots: Slots) -> list[Piece]:
        """Divide the slots of a state among its variables. This reverses `combine_pieces`."""
        pieces = []
        start = 0
        for number in shape:
            if blanks := self._blank_counts[number]:
                pieces.append(Piece(number, slots[start : start + blanks]))
                start += blanks
            else:
                pieces.append(self._pieces_without_slots[number])
        return pieces

    def join(self, piece: Piece) -> Value:
        """Return the value of a variable, with terms in its blanks. This reverses `split`."""
        if not piece.slots:
            return self._templates[piece.number]

        value = self._joined.get(piece)
        if value is None:
            if len(self._joined) >= _CACHE_SIZE:
                self._joined.clear()
            explorer = self._machine.explorer
            # A slot without unknowns (an empty `form`) becomes a plain integer.
            integers = (Term(slot, explorer) if slot.form else slot.offset for slot in piece.slots)
            value = _fill_blanks(self._templates[piece.number], integers)
            self._joined[piece] = value
        return value

    def fill(self, shape: Shape, numbers: Iterable[Number]) -> Values:
        """Return the state that has these integers in its blanks. Any surplus ones are not consumed."""
        remaining = iter(numbers)
        values = []
        for number, blanker in zip(shape, self._blankers, strict=True):
            template = self._templates[number]
            values.append(_fill_blanks(template, remaining) if blanker else template)
        return tuple(values)

    def list_blank_types(self, shape: Shape) -> list[t.Int]:
        """Return the type of each blank of a shape."""
        blank_types: list[t.Int] = []
        for variable_type, number in zip(self._machine.types, shape, strict=True):
            blank_types += _list_blank_types(variable_type, self._templates[number])
        return blank_types

    def _make_blanker(self, of: Type, may_have_terms: bool) -> _Blanker | None:
        """Return the function that splits the values of a type, or None if each is its own template.

        That function takes a value and a list. It returns the template, and appends the slots to the
        list. `may_have_terms` says whether an unknown can ever reach the variable that holds these
        values.
        """
        needs_blanks = may_have_terms and has_wide_integer(of, self._machine.flow.termless)
        needs_sorting = has_bag(of)  # symbolic steps leave bags unsorted
        if not (needs_blanks or needs_sorting):
            return None

        if isinstance(of, t.Int):
            return _blank_integer
        if isinstance(of, t.VARIANTS):
            blankers_by_case = []
            for case in range(len(t.cases(of))):
                fields = t.field_types(of, case)
                blankers = [self._make_blanker(field, may_have_terms) for field in fields]
                blankers_by_case.append([None, *blankers])  # the number of the case comes first
            return partial(_blank_variant, blankers_by_case)

        element_type = t.parts(of)[-1]
        blank_element = self._make_blanker(element_type, may_have_terms)
        if isinstance(of, t.Bag):
            return partial(self._blank_bag, blank_element, {})
        assert blank_element
        return lambda value, slots: tuple([blank_element(element, slots) for element in value])

    def _blank_bag(
        self,
        blank_element: _Blanker | None,
        cache: dict[int, tuple[Piece, Value]],
        bag: Value,
        slots: list[Linear],
    ) -> Value:
        """Return the template of a bag, and append its slots to a list.

        The elements are sorted by their templates, so that equal bags have the same one. Elements with
        the same template may end up in an arbitrary order, which only costs states.

        Most elements were already split in an earlier state. Terms have no hash, so the `cache` finds an
        element by its id. It also holds the element, so that the id cannot be reused.
        """
        if blank_element is None:
            return tuple(sorted(bag, key=self._intern))
        if len(cache) >= _CACHE_SIZE:
            cache.clear()

        pieces = []
        for element in bag:
            if entry := cache.get(id(element)):
                piece, _ = entry
            else:
                element_slots: list[Linear] = []
                template = blank_element(element, element_slots)
                piece = Piece(self._intern(template), tuple(element_slots))
                cache[id(element)] = piece, element
            pieces.append(piece)

        pieces.sort()
        for piece in pieces:
            slots += piece.slots
        return tuple([self._templates[piece.number] for piece in pieces])

    # ------------------------------------------------------------ symmetry

    @property
    def is_symmetric(self) -> bool:
        """Whether there is a permutation besides the identity."""
        return len(self.permutations) > 1

    def arrange(self, shape: Shape) -> list[Arrangement]:
        """Return the ways to permute a shape into its canonical form, which is the least of its images.

        Of the permutations that put the blanks in the same order, only the first is listed.

        Example: swapping two banks leaves the shape `[_, _]` of their balances as it is. So it has two
        arrangements, with the positions `(0, 1)` and `(1, 0)`, and the caller chooses by the slots.
        """
        arrangements = self._arranged.get(shape)
        if arrangements is None:
            least, indices = self._find_least_shape(shape)
            by_positions: dict[tuple[int, ...], Arrangement] = {}
            for index in indices:
                positions = self._permute_blanks(shape, index)
                if positions not in by_positions:
                    by_positions[positions] = Arrangement(
                        least, positions, self.permutations[index]
                    )
            arrangements = list(by_positions.values())
            self._arranged[shape] = arrangements
        return arrangements

    def _find_least_shape(self, shape: Shape) -> tuple[Shape, Sequence[int]]:
        """Return the lexicographically least permuted shape, and the indices of the permutations to it."""
        candidates: Sequence[int] = range(len(self.permutations))
        least_shape = []
        # After each variable, only the permutations that are tied for the least prefix remain.
        for variable, number in enumerate(shape):
            results = {index: self._permute(variable, number, index).number for index in candidates}
            least = min(results.values())
            least_shape.append(least)
            candidates = [index for index in candidates if results[index] == least]
        return tuple(least_shape), candidates

    def _permute_blanks(self, shape: Shape, index: int) -> tuple[int, ...]:
        """Return the old position of each blank of a shape, after the permutation with this index."""
        positions: list[int] = []
        for variable, number in enumerate(shape):
            # A blank stays within its variable, whose template counts positions from 0.
            start = len(positions)
            for position in self._permute(variable, number, index).positions:
                positions.append(start + position)
        return tuple(positions)

    def match(self, state: Values, other: Values, variables: Sequence[int]) -> list[Permutation]:
        """Return the permutations that give some variables of a state the shape that they have in another.

        Of those that put the same integers in the blanks, only the first is listed.
        """
        # The index of each permutation that fits the variables so far, with the slots that it gives.
        candidates: dict[int, list[Linear]] = {index: [] for index in range(len(self.permutations))}
        for variable in variables:
            number, slots = self.split(variable, state[variable])
            wanted = self.split(variable, other[variable]).number
            for index in list(candidates):
                template = self._permute(variable, number, index)
                if template.number != wanted:
                    del candidates[index]
                elif slots:
                    candidates[index] += [slots[position] for position in template.positions]
            if not candidates:
                return []

        distinct: dict[Slots, Permutation] = {}
        for index, permuted_slots in candidates.items():
            distinct.setdefault(tuple(permuted_slots), self.permutations[index])
        return list(distinct.values())

    def _permute(self, variable: int, number: int, index: int) -> _PermutedTemplate:
        """Apply the permutation with this `index` to a variable's template with this `number`."""
        key = variable, number, index
        result = self._permuted.get(key)
        if result is None:
            # Write 0, 1, 2, ... into the blanks, to see where the permutation takes each of them.
            labelled = _fill_blanks(self._templates[number], count())
            value = self._permute_value(variable, labelled, self.permutations[index])
            piece = self.split(variable, value)
            result = _PermutedTemplate(piece.number, tuple(slot.offset for slot in piece.slots))
            self._permuted[key] = result
        return result

    def _permute_value(self, variable: int, value: Value, permutation: Permutation) -> Value:
        """Apply a permutation to a concrete value of one variable."""
        if variable not in self._observers:
            return permuted(self._machine.types[variable], value, permutation)

        # An observer's state is an opaque number, which only the permuter of whole states can rename.
        variables = self._machine.system.variables
        name = variables[variable].name
        state = {other.name: t.default(other.type) for other in variables}
        state[name] = value
        return self._permute_state(state, permutation)[name]


def combine_pieces(pieces: Sequence[Piece]) -> tuple[Shape, Slots]:
    """Return the shape and the slots of the state whose variables have these pieces."""
    shape = tuple([piece.number for piece in pieces])
    slots: list[Linear] = []
    for piece in pieces:
        slots += piece.slots
    return shape, tuple(slots)


def _limit_symmetry(symmetric: tuple[Symmetric, ...]) -> tuple[Symmetric, ...]:
    """Leave out symmetric types from the end, until there are few enough permutations to try them all."""
    while math.prod(math.factorial(of.size) for of in symmetric) > _MOST_PERMUTATIONS:
        symmetric = symmetric[:-1]
    return symmetric


def _blank_integer(value: Number, slots: list[Linear]) -> Value:
    """Move an integer to the slots, and return the blank that takes its place."""
    slots.append(linearise(value))
    return _BLANK


def _blank_variant(
    blankers_by_case: Sequence[Sequence[_Blanker | None]], value: Value, slots: list[Linear]
) -> Value:
    """Return the template of a record or a variant, and append its slots to a list."""
    case = value[0]
    parts = zip(blankers_by_case[case], value, strict=True)
    return tuple([blanker(part, slots) if blanker else part for blanker, part in parts])


def _list_blank_types(of: Type, template: Value) -> Iterator[t.Int]:
    """Yield the type of each blank in a template of some type, from left to right."""
    if type(template) is tuple:
        for part_type, part in zip(list_part_types(of, template), template, strict=True):
            yield from _list_blank_types(part_type, part)
    elif template is _BLANK and isinstance(of, t.Int):
        yield of


def _count_blanks(template: Value) -> int:
    if type(template) is tuple:
        return sum(map(_count_blanks, template))
    return 1 if template is _BLANK else 0


def _fill_blanks(template: Value, integers: Iterator[Number]) -> Value:
    """Replace each blank of a template by the next integer, from left to right."""
    if type(template) is tuple:
        return tuple([_fill_blanks(part, integers) for part in template])
    return next(integers) if template is _BLANK else template
