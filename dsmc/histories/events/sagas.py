"""Judges a recorded saga by searching the orders of its events that the clocks allow.

An event precedes another if it is an earlier line of the same node, or if its time is earlier by more
than the skew. With exact and distinct times, that leaves one order.

Example: `end(false)` at 10.50 and `compensate` at 10.52 on another node are a missing compensation.
With a skew of 100 ms they may have happened the other way round, so the saga holds.

If a time is missing, or a node's clock goes back, the clocks vouch for no order. One good order then
proves nothing, and the saga holds only if all orders are good.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Hashable, Iterator, Sequence
from functools import lru_cache
from itertools import accumulate
from typing import NamedTuple

from dsmc.base.escaping import show_controls
from dsmc.base.limits import poll, polled
from dsmc.histories.budget import Budget
from dsmc.histories.events.guarantees import Guarantee
from dsmc.histories.events.model import FAILURES, Assumptions, Event, Events, Outcome
from dsmc.histories.model import Name, Value
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, ObserverState
from dsmc.histories.observing.saga_repeats import SagaOnce
from dsmc.histories.observing.sagas import SagaEffects

#: The search of one saga gives up after this many states beyond those of a single order.
MAX_STATES = 50_000
_CACHED_STEPS = 100_000
_ORDER_MATTERS = (
    "the verdict depends on the order of events at different nodes, and the times that would tell it"
    " are missing, ignored or go backwards"
)
_ADVICE = {
    "out-of-order compensation": "If steps may be undone in any order, check"
    " all_or_compensated_any_order.",
    "duplicate compensation": "If repeating it is harmless, record it as `cancel`.",
    "compensation without its step": "If that is harmless, record it as `cancel`.",
}


class Schedule(NamedTuple):
    """The events of a saga, sorted by their latest possible times, and the orders that they allow."""

    events: list[Event]
    #: For each event, how many of the first events precede it because of their times.
    needs: tuple[int, ...]
    #: For each event, the index of its node's next one, or else the number of events.
    successors: tuple[int, ...]
    has_reliable_times: bool


def build_schedule(events: Sequence[Event], skew: float) -> Schedule:
    """Return the orders that the lines and the times of a saga allow."""
    chains: dict[Value, list[Event]] = {}
    for event in events:
        if event.method not in FAILURES:  # a crash ends no saga
            chains.setdefault(event.node, []).append(event)

    windows: list[tuple[float, Event, float]] = []
    has_reliable_times = skew < math.inf
    for chain in chains.values():
        times = [event.time for event in chain]
        earliest, latest = _bound_times(times)
        has_reliable_times = has_reliable_times and earliest == times == latest
        windows += zip(latest, chain, earliest, strict=True)
    windows.sort()

    deadlines = [latest for latest, _, _ in windows]
    ordered = [event for _, event, _ in windows]
    margin = round(skew * 1e9) if skew < math.inf else math.inf
    needs = tuple(bisect_left(deadlines, earliest - margin) for _, _, earliest in windows)
    return Schedule(ordered, needs, _link_nodes(ordered), has_reliable_times)


def _bound_times(times: Sequence[int | None]) -> tuple[list[float], list[float]]:
    """Return the earliest and the latest time of each of a node's events.

    An event without a time lies between its neighbours. Events whose times contradict the order of
    their lines may each lie anywhere between those times.
    """
    known: list[float] = [time for time in times if time is not None]
    minima_from_end = list(accumulate(reversed(known), min))
    lower = [-math.inf, *reversed(minima_from_end)]
    upper = [*accumulate(known, max), math.inf]

    earliest = []
    latest = []
    passed = 0
    for time in times:
        latest.append(upper[passed])
        if time is not None:
            passed += 1
        earliest.append(lower[passed])
    return earliest, latest


def _link_nodes(events: Sequence[Event]) -> tuple[int, ...]:
    successors = [len(events)] * len(events)
    previous: dict[Value, int] = {}
    for index, event in enumerate(events):
        if event.node in previous:
            successors[previous[event.node]] = index
        previous[event.node] = index
    return tuple(successors)


class _Prefix(NamedTuple):
    """The beginning of an order, as a linked list."""

    #: The index of each node's next event.
    heads: tuple[int, ...]
    state: ObserverState
    length: int = 0
    last: int = -1
    parent: _Prefix | None = None

    def complete(self, events: Sequence[Event]) -> list[Event]:
        """Return its events, followed by the others in the order of the schedule."""
        taken = []
        prefix = self
        while prefix.parent is not None:
            taken.append(prefix.last)
            prefix = prefix.parent
        others = sorted(set(range(len(events))).difference(taken))
        return [events[index] for index in (*reversed(taken), *others)]


class _TooManyOrdersError(Exception):
    """The search of a saga has reached `MAX_STATES`."""


class SagaJudge:
    """Checks `all_or_compensated` or `exactly_once`. See `Judge`."""

    def __init__(
        self, recording: Events, guarantee: Guarantee, assumptions: Assumptions, budget: Budget
    ) -> None:
        self._sagas = recording.by_id
        self._skew = assumptions.skew
        self._budget = budget
        self._observer: SagaEffects | SagaOnce = SagaOnce(is_delegated=True)
        if guarantee.declaration.name == "all_or_compensated":
            self._observer = SagaEffects(
                assumptions.steps,
                is_ordered="any_order" not in guarantee.modifiers,
                states_outcomes=_states_outcomes(recording),
            )
        self._advance = lru_cache(_CACHED_STEPS)(self._step)

    def find_shape(self, id: Value) -> Hashable:
        """See `Judge`."""
        schedule = build_schedule(self._sagas[id], self._skew)
        actions = tuple((event.method, event.value) for event in schedule.events)
        return actions, schedule.needs, schedule.successors, schedule.has_reliable_times

    def judge(self, id: Value) -> Outcome:
        """See `Judge`."""
        events = self._sagas[id]
        try:
            return self._judge_events(id, events)
        except _TooManyOrdersError:
            limit = f"the limit of {MAX_STATES:,} states for the orders of one saga was reached"
            return self._find_faulty_step(id, events) or Outcome(doubt=limit)

    def _judge_events(self, id: Value, events: Sequence[Event]) -> Outcome:
        schedule = build_schedule(events, self._skew)
        good = bad = None
        for prefix in self._explore(schedule):
            if prefix.state is not VIOLATED:
                good = good or prefix
            elif bad is None or prefix.length > bad.length:
                bad = prefix  # the order that gets farthest avoids what can be avoided
            if good and (bad or schedule.has_reliable_times):
                break

        chosen = good or bad
        assert chosen is not None
        outcome = self._replay(id, chosen.complete(schedule.events))
        if good and bad and not schedule.has_reliable_times:
            # The omission stays, because it is the same in all good orders.
            return outcome._replace(doubt=_ORDER_MATTERS)
        return outcome

    def _explore(self, schedule: Schedule) -> Iterator[_Prefix]:
        """Yield whole orders that the observer accepts, and prefixes that it rejects, depth first."""
        size = len(schedule.events)
        first_events = sorted(set(range(size)).difference(schedule.successors))
        stack = [_Prefix(tuple(first_events), self._observer.initial)]
        seen = set()
        while stack:
            prefix = stack.pop()
            if prefix.state is VIOLATED or prefix.length == size:
                yield prefix
            elif (prefix.heads, prefix.state) not in seen:
                seen.add((prefix.heads, prefix.state))
                self._budget.spend()
                if len(seen) > size + MAX_STATES:
                    raise _TooManyOrdersError
                stack += self._extend(prefix, schedule)

    def _extend(self, prefix: _Prefix, schedule: Schedule) -> Iterator[_Prefix]:
        """Yield a longer prefix for each event that may come next, the earliest event last."""
        first_missing = min(prefix.heads)
        for index in sorted(prefix.heads, reverse=True):
            if index == len(schedule.events) or schedule.needs[index] > first_missing:
                continue
            event = schedule.events[index]
            successor = schedule.successors[index]
            heads = tuple(successor if head == index else head for head in prefix.heads)
            state = self._advance(prefix.state, event.method, event.value)
            yield _Prefix(heads, state, prefix.length + 1, index, prefix)

    def _step(self, state: ObserverState, method: str, value: Value) -> ObserverState:
        """Leave out the id, so that all sagas share their states."""
        return self._observer.step(state, translate_saga_event(None, method, value))

    def _replay(self, id: Value, order: Sequence[Event]) -> Outcome:
        observer = self._observer
        state = observer.initial
        for event in order:
            poll()
            observed = translate_saga_event(id, event.method, event.value)
            if breach := observer.find_breach(state, observed):
                advice = _ADVICE.get(breach.name, "")
                return Outcome(breach, order=order, culprit=event, advice=advice)
            state = observer.step(state, observed)
        omission = observer.find_omission(state) if isinstance(observer, SagaEffects) else None
        return Outcome(omission=omission, order=order)

    def _find_faulty_step(self, id: Value, events: Sequence[Event]) -> Outcome | None:
        """Return a violation that one step and the stated outcome show without the other steps."""
        if not build_schedule(events, self._skew).has_reliable_times:
            # An extract would no longer show that a clock goes back.
            events = [event._replace(time=None) for event in events]
        ends = [event for event in events if isinstance(event.value, bool)]
        for step in dict.fromkeys(event.value for event in events if event.method == "step"):
            own = [event for event in polled(events) if event.value == step]
            try:
                outcome = self._judge_events(id, sorted([*own, *ends]))
            except _TooManyOrdersError:
                continue
            if outcome.breach:
                return outcome
        return None


def _states_outcomes(recording: Events) -> bool:
    """Return whether any `end` has an argument. As in a spec, that changes the rules for all sagas."""
    events = recording.iterate_all()
    return any(event.method == "end" and event.value is not None for event in events)


def translate_saga_event(id: Value, method: str, value: Value) -> HistoryEvent:
    """Return an event as an observer takes it. The id stands for the orchestrator."""
    orchestrator = Name("the recording" if id is None else show_controls(str(id)))
    observed = "begin_saga" if method == "begin" else method
    return HistoryEvent("does", (orchestrator, 0), None, observed, value)
