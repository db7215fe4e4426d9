"""Sequential consistency: one legal order of all operations that keeps the order of each session.

It is not local: the objects are decided together. What breaks PRAM breaks it, and is found quickly; so
is, mostly, an order that respects real time, which is one of these. The rest is searched.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from dsmc.base.bit_sets import list_bits
from dsmc.histories.budget import Budget, Exhausted
from dsmc.histories.consistency.causal import causal_convergent, causal_memory
from dsmc.histories.consistency.reads_from import Readings, readings
from dsmc.histories.consistency.sessions import Lane, in_turn, lanes
from dsmc.histories.linearization.linearizable import clash, linearized, why_not
from dsmc.histories.model import Operation, Operations, Status, Value
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Holds, Reason, Undecided, Verdict, Violated

_SECONDS = 3.0  # at most, for an order that respects real time
_LAST = 6  # so many of the last operations of a long order are named


def sequential(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Is there one legal order that keeps that of each session (Lamport 1979)?"""
    told = readings(history, spec)
    if isinstance(told, Violated):
        return told
    if isinstance(told, Readings) and told.are_told:  # to try many takes longer than to search
        for weaker in (causal_memory, causal_convergent):
            found = weaker(history, spec, budget)
            if isinstance(found, Violated):
                return found
    by_time = _by_time(history, spec, budget)
    if by_time is not None:
        return Holds(by_time)
    return search_interleavings(history, spec, budget)


def search_interleavings(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Decide sequential consistency by search alone, which also chooses open results."""
    try:
        order = interleaved(spec, lanes(history.operations), budget)
    except Exhausted as limit:
        return Undecided(f"{limit}")
    if isinstance(order, Blocked):
        return _violated(spec, order)
    return Holds(tuple(o.id for o in order))


def _by_time(history: Operations, spec: Specification, budget: Budget) -> tuple[int, ...] | None:
    """An order that respects real time too, if one is found with a tenth of the time."""
    try:
        found = linearized(in_turn(history), spec, Budget(min(_SECONDS, budget.left / 10)))
    except Exhausted:
        return None
    return found if isinstance(found, tuple) else None


def _violated(spec: Specification, blocked: Blocked) -> Violated:
    last = blocked.order[-_LAST:]
    names = ", ".join(f"#{one.id}" for one in last)
    ends = f": it ends with {names}" if names else ""
    answered = [(one, state) for one, state in blocked.following if one.status is Status.OK]
    reasons = tuple(
        Reason("illegal", last[-1].id if last else None, one.id, clash(spec, state, one))
        for one, state in answered
    )
    sentences = (
        "No legal order of the operations respects session order.",
        f"The longest legal prefix has length {len(blocked.order)}{ends}.",
        *(why_not(spec, state, one) for one, state in answered),
    )
    involved = (*(o.id for o in last), *(one.id for one, _ in answered))
    return Violated("not sequential", sentences, reasons, involved)


# ---------------------------------------------------------------- interleaving
# Is there a legal order of operations that keeps the order of each lane?
#
# The search is depth first, with a cache of configurations: the next operation of each lane, as bits,
# and the states that the objects are in.

_Config = tuple[int, tuple[Value, ...]]

_SLICE = 256  # configurations between two looks at the clock


class Blocked(NamedTuple):
    """A longest legal order, and what each lane would go on with: in which state of its object."""

    order: tuple[Operation, ...]
    following: tuple[tuple[Operation, Value], ...]


def interleaved(
    spec: Specification, found: Sequence[Lane], budget: Budget
) -> tuple[Operation, ...] | Blocked:
    """A legal order of the lanes' operations, or why there is none. Raises `Exhausted`.

    Operations that nobody answered may be left out.
    """
    return _Search(spec, found).run(budget)


class _Search:
    def __init__(self, spec: Specification, found: Sequence[Lane]) -> None:
        self._spec = spec
        self._operations = [one for lane in found for one in lane.operations]
        names = dict.fromkeys(one.object for one in self._operations)
        self._objects = {name: place for place, name in enumerate(names)}

        numbers = {one.id: number for number, one in enumerate(self._operations)}
        #: The operations that may come next once another has happened, and under None at the start.
        self._enabled_by: dict[int | None, list[int]] = {}
        for lane in found:
            before = None if lane.after is None else numbers[lane.after.id]
            for one in lane.operations:
                self._enabled_by.setdefault(before, []).append(numbers[one.id])
                before = numbers[one.id]
        self._answered = sum(1 << numbers[o.id] for o in self._operations if o.status is Status.OK)
        self._observing = sum(1 << numbers[o.id] for o in self._operations if spec.observes(o))

    def run(self, budget: Budget) -> tuple[Operation, ...] | Blocked:
        start: _Config = (self._enable(None), (self._spec.initial,) * len(self._objects))
        if self._is_done(start):
            return ()
        seen = {start}
        stack = [self._following(start)]
        order: list[Operation] = []
        longest: tuple[Operation, ...] = ()
        furthest = start
        while stack:
            if len(seen) % _SLICE == 1:
                budget.spend(len(seen))
            step = next(stack[-1], None)
            if step is None:
                stack.pop()
                order[-1:] = []
                continue
            one, config = step
            if config in seen:
                continue
            seen.add(config)
            order.append(one)
            if self._is_done(config):
                return tuple(order)
            stack.append(self._following(config))
            if len(order) > len(longest):
                longest = tuple(order)
                furthest = config
        return Blocked(longest, self._blocking(furthest))

    def _enable(self, number: int | None) -> int:
        return sum(1 << following for following in self._enabled_by.get(number, ()))

    def _blocking(self, config: _Config) -> tuple[tuple[Operation, Value], ...]:
        ready, states = config
        operations = (self._operations[number] for number in list_bits(ready))
        return tuple((one, states[self._objects[one.object]]) for one in operations)

    def _is_done(self, config: _Config) -> bool:
        ready, _ = config
        return not ready & self._answered

    def _following(self, config: _Config) -> Iterator[tuple[Operation, _Config]]:
        """What may come next; what changes nothing comes at once, and nothing else is tried.

        The others are built one by one, since there is one for each session.
        """
        ready, _ = config
        for number in list_bits(ready & self._observing):
            if steps := self._take(number, config):
                yield from steps
                return
        for number in list_bits(ready & ~self._observing):
            yield from self._take(number, config)

    def _take(self, number: int, config: _Config) -> list[tuple[Operation, _Config]]:
        ready, states = config
        one = self._operations[number]
        place = self._objects[one.object]
        steps: list[tuple[Operation, _Config]] = []
        for state in self._spec.list_next_states(states[place], one):
            following = ready ^ (1 << number) | self._enable(number)
            steps.append((one, (following, (*states[:place], state, *states[place + 1 :]))))
        return steps
