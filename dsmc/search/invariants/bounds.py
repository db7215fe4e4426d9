"""Takes from random runs the bounds that the types of a system lack, or that they set too widely.

These are the lengths of sequences, the ranges of wide integers, and the messages of large channels.
The encoding makes it a range error to exceed one, so every proof shows that none is exceeded.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.names import shown
from dsmc.reduce.symmetry.permute import Symmetric, permuted
from dsmc.search.invariants.atoms import count_scalars
from dsmc.search.invariants.budget import DeclinedError, spend
from dsmc.search.invariants.narrowing import MOST_VALUES, is_loose, narrow_type, needs_bound
from dsmc.search.invariants.symmetry import list_name_generators
from dsmc.search.invariants.walks import Stepper
from dsmc.smt.values import Selection

#: The most scalars of a state (see `count_scalars`), and the most elements of a sequence without a bound.
MOST_SCALARS, MOST_ELEMENTS = 6_000, 12
#: If a state has more scalars than this, its channels get only the messages that random runs send.
FEW_SCALARS = 2_000
#: The first bounds are taken from so many runs of so many steps.
_RUNS, _RUN_STEPS = 40, 150
#: Shorter runs follow from the states that have widened a bound, until so many in a row widen none.
_IDLE_RUNS, _SHORT_RUN = 100, 30
#: The work of reading one variable of a state.
_VARIABLE_WORK = 5e-6


class Bounds(NamedTuple):
    """The length of each variable's unbounded sequences, the range of its wide integers, and the
    selected messages by their type.
    """

    longest: Mapping[str, int]
    ranges: Mapping[str, t.Int]
    selections: Mapping[t.Type, Selection]


class Survey:
    """What random runs have reached so far. Raises `DeclinedError` as soon as that is too much."""

    def __init__(self, stepper: Stepper, group: Sequence[Symmetric]) -> None:
        self._stepper, self._machine = stepper, stepper.machine
        self._variables = variables = stepper.machine.system.variables
        self._permutations = list_name_generators(group)
        self._longest = dict.fromkeys((one.name for one in variables), 1)
        self._ranges: dict[str, t.Int] = {}
        self._messages: dict[str, set[t.Value]] = {}
        is_large = sum(map(self._count_scalars, variables)) > FEW_SCALARS
        for name, one in y.Purpose.CHANNEL.select(variables).items():
            if isinstance(one.type, t.Bag) and (is_large or is_loose(one.type.of)):
                self._messages[name] = set()
        self._watched = [v for v in variables if is_loose(v.type) or v.name in self._messages]
        self._frontier: list[State] = []
        self._limit_size()
        for state in stepper.initial if self._watched else ():
            self._record(state)
        for _ in range(_RUNS if self._watched else 0):
            self._walk(stepper.random.choice(stepper.initial), _RUN_STEPS)
        if self._messages or self._ranges:
            self.widen(())

    def widen(self, states: Sequence[State]) -> None:
        """Let the bounds include some states, and what further runs reach."""
        for state in states:
            self._record(state)
        idle, random, frontier = 0, self._stepper.random, self._frontier
        while frontier and idle < _IDLE_RUNS:
            before = len(frontier)
            self._walk(frontier[max(random.choices(range(before), k=2))], _SHORT_RUN)
            idle = idle + 1 if len(frontier) == before else 0

    def choose_bounds(self) -> Bounds:
        """Return bounds that include all states so far, and their renamings."""
        selections: dict[t.Type, Selection] = {}
        for one in self._variables:
            if one.name in self._messages:
                (message,) = t.parts(one.type)
                narrow = self._narrow(message, one.name)
                selections[message] = Selection(message, narrow, self._messages[one.name])
        return Bounds(dict(self._longest), dict(self._ranges), selections)

    def _walk(self, start: State, length: int) -> None:
        for state in self._stepper.walk(start, length):
            self._record(state)

    def _record(self, state: State) -> None:
        values, is_new = self._machine.decode(state), False
        spend(_VARIABLE_WORK * len(values))
        for one in self._watched:
            if one.name in self._messages:
                is_new |= self._add_messages(one, values[one.name])
            else:
                is_new |= self._include(one, one.type, values[one.name])
        if is_new:
            self._frontier.append(state)
            self._limit_size()

    def _add_messages(self, channel: y.Variable, bag: t.Value) -> bool:
        """Select the messages of a bag and all their renamings. Return whether one is new."""
        (of,), known = t.parts(channel.type), self._messages[channel.name]
        waiting = [message for message in bag if message not in known]
        for message in waiting:
            if message not in known and len(known) <= MOST_SCALARS:
                known.add(message)
                self._include(channel, of, message)
                waiting += (permuted(of, message, names) for names in self._permutations)
        return bool(waiting)

    def _include(self, variable: y.Variable, of: t.Type, value: t.Value) -> bool:
        """Widen the length and the range of a variable for a value. Return whether that was needed."""
        name = variable.name
        before = longest, span = self._longest[name], self._ranges.get(name)
        for part in _list_loose_parts(of, value):
            if not isinstance(part, int):
                longest = max(longest, len(part) + 1)
            elif span is None:
                span = t.Int(part, part)
            else:
                span = t.Int(min(span.low, part), max(span.high, part))
        if longest > MOST_ELEMENTS + 1:
            what = "queue" if variable.purpose is y.Purpose.CHANNEL else "sequence"
            raise DeclinedError(
                f"a {what} in `{shown(name)}` grows beyond {MOST_ELEMENTS} elements"
            )
        self._longest[name] = longest
        if span is not None:
            if needs_bound(span):
                raise DeclinedError(
                    f"`{shown(name)}` has an integer with more than {MOST_VALUES} values"
                )
            self._ranges[name] = span
        return before != (longest, span)

    def _narrow(self, of: t.Type, name: str) -> t.Type:
        return narrow_type(of, self._longest[name], self._ranges.get(name))

    def _count_scalars(self, variable: y.Variable) -> int:
        if (name := variable.name) in self._messages:
            return len(self._messages[name])
        return count_scalars(self._narrow(variable.type, name), self._longest[name])

    def _limit_size(self) -> None:
        if sum(map(self._count_scalars, self._variables)) > MOST_SCALARS:
            largest = shown(max(self._variables, key=self._count_scalars).name)
            raise DeclinedError(
                f"the parts of a state have more than {MOST_SCALARS:,} values, most of all `{largest}`"
            )


def _list_loose_parts(of: t.Type, value: t.Value) -> Iterator[t.Value]:
    """Yield the wide integers and the unbounded sequences in a value."""
    if needs_bound(of):
        yield value
    if isinstance(of, t.Int) or not is_loose(of):
        return
    if isinstance(of, t.VARIANTS):
        parts = zip(t.field_types(of, value[0]), value[1:], strict=True)
    else:
        parts = zip([t.parts(of)[-1]] * len(value), value, strict=True)
    for inner, part in parts:
        yield from _list_loose_parts(inner, part)
