"""Splits a state into its shape and the integers in its blanks, and puts it together again."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import count
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.forms import make_permuter
from dsmc.backends.symbolic.machine import SymbolicMachine, Values
from dsmc.backends.symbolic.operations import has_bag, list_part_types
from dsmc.backends.symbolic.paths import Number, Term, linearise
from dsmc.ir import types as t
from dsmc.ir.types import Type, Value
from dsmc.ir.width import has_wide_integer
from dsmc.reduce.symmetry.permute import Permutation, Symmetric, list_permutations, permuted
from dsmc.smt.linear.constraints import Linear

#: For each variable, the number of its value with blanks.
Shape: TypeAlias = tuple[int, ...]
#: The integers in some blanks, from left to right.
Slots: TypeAlias = tuple[Linear, ...]
#: Returns a value with blanks, and appends what they held to a list.
_Blanker: TypeAlias = Callable[[Value, list[Linear]], Value]

_BLANK = None
#: The most entries in a cache of values.
_REMEMBERED = 100_000
#: A larger symmetry group loses its last types, because each permutation is tried.
_MOST_PERMUTATIONS = 720


class Piece(NamedTuple):
    """The number of one variable's value with blanks, and the integers in them."""

    number: int
    slots: Slots


class Arrangement(NamedTuple):
    """A shape after a permutation, and for each of its blanks the position that it had before."""

    shape: Shape
    positions: tuple[int, ...]
    permutation: Permutation


class Shapes:
    """Numbers the values with blanks. States that differ by a permutation of the `symmetric` types get
    the same shape.
    """

    def __init__(self, machine: SymbolicMachine, symmetric: tuple[Symmetric, ...]) -> None:
        self._machine, system = machine, machine.system
        self._numbers: dict[Value, int] = {}
        self._values: list[Value] = []
        self._blanks: list[int] = []
        self._without_slots: list[Piece] = []
        self._joined: dict[Piece, Value] = {}
        names = [variable.name for variable in system.variables]
        may_have_terms = [*(name in machine.flow.variables for name in names), True]
        self._blankers = list(map(self._make_blanker, machine.types, may_have_terms))
        #: The names of the types whose symmetry is not used.
        self.unpermuted: list[str] = []
        while math.prod(math.factorial(of.size) for of in symmetric) > _MOST_PERMUTATIONS:
            self.unpermuted.insert(0, symmetric[-1].name)
            symmetric = symmetric[:-1]
        self.symmetric = symmetric
        self.permutations = list(list_permutations(symmetric))
        self._permute_state = make_permuter(system, symmetric)
        self._observers = {names.index(observer.variable) for observer in system.observers}
        self._permuted: dict[tuple[int, int, int], tuple[int, tuple[int, ...]]] = {}
        self._arranged: dict[Shape, list[Arrangement]] = {}

    def _number(self, value: Value) -> int:
        if (number := self._numbers.get(value)) is None:
            number = self._numbers[value] = len(self._values)
            self._values.append(value)
            self._blanks.append(_count_blanks(value))
            self._without_slots.append(Piece(number, ()))
        return number

    # ------------------------------------------------------------ blanks

    def split(self, variable: int, value: Value) -> Piece:
        """Split the value of one variable. A term outside its blanks raises `TypeError`."""
        if (blank := self._blankers[variable]) is None:
            return self._without_slots[self._number(value)]
        slots: list[Linear] = []
        return Piece(self._number(blank(value, slots)), tuple(slots))

    def split_state(self, state: Values) -> tuple[Shape, Slots]:
        """Split the values of all variables, without a permutation."""
        pieces = [self.split(*item) for item in enumerate(state)]
        return tuple([p.number for p in pieces]), tuple([slot for p in pieces for slot in p.slots])

    def cut(self, shape: Shape, slots: Slots) -> list[Piece]:
        """Divide the slots of a state among its variables."""
        pieces, start = [], 0
        for number in shape:
            if blanks := self._blanks[number]:
                pieces.append(Piece(number, slots[start : start + blanks]))
                start += blanks
            else:
                pieces.append(self._without_slots[number])
        return pieces

    def join(self, piece: Piece) -> Value:
        """Return the value of a variable, with terms in its blanks."""
        if not piece.slots:
            return self._values[piece.number]
        if (value := self._joined.get(piece)) is None:
            if len(self._joined) >= _REMEMBERED:
                self._joined.clear()
            explorer = self._machine.explorer
            numbers = (Term(slot, explorer) if slot.form else slot.offset for slot in piece.slots)
            value = self._joined[piece] = _fill(self._values[piece.number], numbers)
        return value

    def fill(self, shape: Shape, numbers: Iterable[Number]) -> Values:
        """Return the state that has these integers in its blanks."""
        each = iter(numbers)
        return tuple(
            _fill(self._values[number], each) if blank else self._values[number]
            for number, blank in zip(shape, self._blankers, strict=True)
        )

    def list_blank_types(self, shape: Shape) -> list[t.Int]:
        """Return the type of each blank of a shape."""
        variables = zip(self._machine.types, shape, strict=True)
        return [own for of, number in variables for own in _list_types(of, self._values[number])]

    def _make_blanker(self, of: Type, may_have_terms: bool) -> _Blanker | None:
        """Return None if the values of a type need neither blanks nor sorting."""
        if not (
            has_bag(of) or (may_have_terms and has_wide_integer(of, self._machine.flow.termless))
        ):
            return None
        if isinstance(of, t.Int):
            return _blank_integer
        if isinstance(of, t.VARIANTS):
            cases = [
                [None, *(self._make_blanker(own, may_have_terms) for own in t.field_types(of, n))]
                for n in range(len(t.cases(of)))
            ]
            return lambda value, slots: tuple(
                [
                    f(part, slots) if f else part
                    for f, part in zip(cases[value[0]], value, strict=True)
                ]
            )
        each = self._make_blanker(t.parts(of)[-1], may_have_terms)
        if isinstance(of, t.Bag):
            return partial(self._blank_bag, each, {})
        assert each
        return lambda value, slots: tuple([each(part, slots) for part in value])

    def _blank_bag(
        self,
        each: _Blanker | None,
        known: dict[int, tuple[Piece, Value]],
        bag: Value,
        slots: list[Linear],
    ) -> Value:
        """Sort the elements by their shapes. Those of one shape may stay in an arbitrary order.

        Most elements are `known` from an earlier state. That cache keeps them alive, so their ids are unique.
        """
        if each is None:
            return tuple(sorted(bag, key=self._number))
        if len(known) >= _REMEMBERED:
            known.clear()
        pieces = []
        for element in bag:
            if (entry := known.get(id(element))) is None:
                own: list[Linear] = []
                number = self._number(each(element, own))
                entry = known[id(element)] = Piece(number, tuple(own)), element
            pieces.append(entry[0])
        pieces.sort()
        for piece in pieces:
            slots += piece.slots
        return tuple([self._values[piece.number] for piece in pieces])

    # ------------------------------------------------------------ symmetry

    @property
    def is_symmetric(self) -> bool:
        """Whether some states share a shape by symmetry."""
        return len(self.permutations) > 1

    def arrange(self, shape: Shape) -> list[Arrangement]:
        """Return the least permuted shape, once for each order in which permutations put its blanks."""
        if (found := self._arranged.get(shape)) is None:
            found = self._arranged[shape] = list(self._find_arrangements(shape))
        return found

    def match(self, state: Values, other: Values, variables: Sequence[int]) -> list[Permutation]:
        """Return the permutations that give some variables of a state the shape that they have in another.

        Of those that put the same integers in the blanks, only the first is listed.
        """
        results: dict[int, Slots] = dict.fromkeys(range(len(self.permutations)), ())
        for variable in variables:
            number, slots = self.split(variable, state[variable])
            wanted = self.split(variable, other[variable]).number
            moves = ((by, *self._permute(variable, number, by)) for by in results)
            results = {
                by: (*results[by], *(slots[n] for n in positions))
                for by, own, positions in moves
                if own == wanted
            }
            if not results:
                break
        first = {slots: by for by, slots in reversed(results.items())}
        return [self.permutations[by] for by in sorted(first.values())]

    def _find_arrangements(self, shape: Shape) -> Iterator[Arrangement]:
        best: Sequence[int] = range(len(self.permutations))
        least = []
        for variable, number in enumerate(shape):
            numbers = [self._permute(variable, number, by)[0] for by in best]
            least.append(min(numbers))
            best = [by for by, own in zip(best, numbers, strict=True) if own == least[-1]]
        orders: dict[tuple[int, ...], int] = {}
        for by in best:
            positions: list[int] = []
            for variable, number in enumerate(shape):
                start = len(positions)
                positions += (start + own for own in self._permute(variable, number, by)[1])
            orders.setdefault(tuple(positions), by)
        for order, by in orders.items():
            yield Arrangement(tuple(least), order, self.permutations[by])

    def _permute(self, variable: int, number: int, by: int) -> tuple[int, tuple[int, ...]]:
        """Permute one variable, with the position of each blank written into it."""
        key = variable, number, by
        if key not in self._permuted:
            permutation, value = self.permutations[by], _fill(self._values[number], count())
            if variable in self._observers:
                variables = self._machine.system.variables
                state = {v.name: t.default(v.type) for v in variables} | {
                    variables[variable].name: value
                }
                value = self._permute_state(state, permutation)[variables[variable].name]
            else:
                value = permuted(self._machine.types[variable], value, permutation)
            piece = self.split(variable, value)
            self._permuted[key] = piece.number, tuple(slot.offset for slot in piece.slots)
        return self._permuted[key]


def _list_types(of: Type, value: Value) -> Iterator[t.Int]:
    if type(value) is tuple:
        for own, part in zip(list_part_types(of, value), value, strict=True):
            yield from _list_types(own, part)
    elif value is _BLANK and isinstance(of, t.Int):
        yield of


def _count_blanks(value: Value) -> int:
    return sum(map(_count_blanks, value)) if type(value) is tuple else int(value is _BLANK)


def _blank_integer(value: Number, slots: list[Linear]) -> Value:
    slots.append(linearise(value))
    return _BLANK


def _fill(value: Value, numbers: Iterator[Number]) -> Value:
    if type(value) is tuple:
        return tuple([_fill(part, numbers) for part in value])
    return next(numbers) if value is _BLANK else value
