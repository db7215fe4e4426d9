"""Judges a recorded saga by searching the orders of its events that the clocks allow.

Example: `end(false)` at 10.50 and `compensate` at 10.52 on another node are a missing compensation.
With a skew of 100 ms they may have happened the other way round, so the saga holds.

The *recorded order* is that of the times, and of the lines where times are equal. It is tried first, and
mostly decides. If it is bad, and only swapping events with equal times helps, the verdict is unknown.

If a time is missing, or a node's clock goes back, the clocks vouch for no order. One good order then
proves nothing, and the saga holds only if all orders are good.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

from dsmc.base.escaping import show_controls
from dsmc.base.limits import poll, polled
from dsmc.histories.budget import Budget
from dsmc.histories.events.guarantees import Guarantee
from dsmc.histories.events.model import FAILURES, Assumptions, Event, Events, Outcome
from dsmc.histories.events.schedule import Schedule, build_schedule
from dsmc.histories.model import Name, Value
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, ObserverState
from dsmc.histories.observing.saga_repeats import SagaOnce
from dsmc.histories.observing.sagas import AllOrCompensated

#: The search of one saga gives up after this many states beyond those of a single order.
MAX_STATES = 50_000
#: The states after which it first tries whether a single step shows a violation.
_FIRST_STATES = 300
_CACHED_STEPS = 100_000
_ORDER_MATTERS = (
    "the verdict depends on the order of events at different nodes, and the times that would tell it"
    " are missing, ignored or go backwards"
)
_NEEDS_TIE = (
    "it holds only if events with equal times happened in another order than their lines;"
    " if they may have, give --skew"
)
_MAY_SKIP_STEP = "it succeeds without a step that another saga has; name the steps with --steps"
_ADVICE = {
    "out-of-order compensation": "If steps may be undone in any order, check"
    " all_or_compensated_any_order.",
    "duplicate compensation": "If repeating it is harmless, record it as `cancel`.",
    "compensation without its step": "If that is harmless, record it as `cancel`.",
}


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
    """The search of a saga has reached its limit of states."""


class SagaJudge:
    """Checks `all_or_compensated` or `exactly_once`. See `Judge`."""

    def __init__(
        self,
        recording: Events,
        guarantee: Guarantee,
        assumptions: Assumptions,
        budget: Budget,
        max_states: int | None = None,
    ) -> None:
        self._max_states = max_states or MAX_STATES
        self._sagas = recording.by_id
        self._skew = assumptions.skew
        self._declared = frozenset(assumptions.steps)
        self._budget = budget
        self._observer: AllOrCompensated | SagaOnce = SagaOnce()
        #: The steps that a success may need, if none are declared.
        self._steps: Sequence[Value] = ()
        if guarantee.declaration.name == "all_or_compensated":
            if not assumptions.steps:
                self._steps = _list_steps(recording)
            self._observer = AllOrCompensated(
                assumptions.steps,
                is_ordered="any_order" not in guarantee.modifiers,
                states_outcomes=_states_outcomes(recording),
            )
        self._advance = lru_cache(_CACHED_STEPS)(self._step)

    def find_shape(self, id: Value) -> Hashable:
        """See `Judge`."""
        schedule = self._schedule(self._sagas[id])
        actions = tuple((event.method, event.value) for event in schedule.events)
        return actions, schedule.needs, schedule.successors, schedule.has_reliable_times

    def judge(self, id: Value) -> Outcome:
        """See `Judge`."""
        events = list(map(self._name_needed_steps, self._sagas[id]))
        outcome = self._judge_cheapest_first(id, events)
        if not outcome.breach and not outcome.doubt and _may_skip_step(events, self._steps):
            return outcome._replace(doubt=_MAY_SKIP_STEP)
        return outcome

    def _judge_cheapest_first(self, id: Value, events: Sequence[Event]) -> Outcome:
        """A short search comes before the test of single steps, because it explains with all events."""
        with suppress(_TooManyOrdersError):
            return self._judge_events(id, events, min(_FIRST_STATES, self._max_states))
        with suppress(_TooManyOrdersError):
            faulty = self._find_faulty_step(id, events)
            return faulty or self._judge_events(id, events, self._max_states)
        limit = f"the limit of {self._max_states:,} states for the orders of one saga was reached"
        return Outcome(doubt=limit)

    def _name_needed_steps(self, event: Event) -> Event:
        """As in a spec, a success that names no steps needs all the declared ones."""
        if event.value is True and self._declared:
            return event._replace(value=(True, self._declared))
        return event

    def _schedule(self, events: Sequence[Event]) -> Schedule:
        """A crash ends no saga, so failures are left out."""
        return build_schedule(
            [event for event in events if event.method not in FAILURES], self._skew
        )

    def _judge_events(self, id: Value, events: Sequence[Event], max_states: int) -> Outcome:
        schedule = self._schedule(events)
        recorded = self._replay(id, schedule.events)
        if schedule.is_forced or (schedule.has_reliable_times and not recorded.breach):
            return recorded

        good = bad = None
        for prefix in self._explore(schedule, max_states):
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
        if good and recorded.breach and self._skew == 0:
            return outcome._replace(doubt=_NEEDS_TIE)
        return outcome

    def _explore(self, schedule: Schedule, max_states: int) -> Iterator[_Prefix]:
        """Yield whole orders that the observer accepts, and prefixes that it rejects, depth first."""
        size = len(schedule.events)
        stack = [_Prefix(schedule.list_first(), self._observer.initial)]
        seen = set()
        while stack:
            prefix = stack.pop()
            if prefix.state is VIOLATED or prefix.length == size:
                yield prefix
            elif (prefix.heads, prefix.state) not in seen:
                seen.add((prefix.heads, prefix.state))
                self._budget.spend()
                if len(seen) > size + max_states:
                    raise _TooManyOrdersError
                stack += self._extend(prefix, schedule)

    def _extend(self, prefix: _Prefix, schedule: Schedule) -> Iterator[_Prefix]:
        """Yield a longer prefix for each event that may come next, the earliest event last."""
        for index in reversed(schedule.list_enabled(prefix.heads)):
            event = schedule.events[index]
            heads = schedule.advance(prefix.heads, index)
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
            following = observer.step(state, observed)
            if following is VIOLATED:
                breach = observer.find_breach(state, observed)
                assert breach is not None
                advice = _ADVICE.get(breach.name, "")
                return Outcome(breach, order=order, culprit=event, advice=advice)
            state = following
        omission = observer.find_omission(state) if isinstance(observer, AllOrCompensated) else None
        return Outcome(omission=omission, order=order)

    def _find_faulty_step(self, id: Value, events: Sequence[Event]) -> Outcome | None:
        """Return a violation that one step and the stated outcome show without the other steps."""
        if not self._schedule(events).has_reliable_times:
            # An extract would no longer show that a clock goes back.
            events = [event._replace(time=None) for event in events]
        ends = [event for event in events if isinstance(event.value, bool)]
        by_step: dict[Value, list[Event]] = {e.value: [] for e in events if e.method == "step"}
        for event in polled(events):
            if event.value in by_step:
                by_step[event.value].append(event)
        for own in by_step.values():
            try:
                outcome = self._judge_events(id, sorted([*own, *ends]), self._max_states)
            except _TooManyOrdersError:
                continue
            if outcome.breach:
                return outcome
        return None


def _list_steps(recording: Events) -> list[Value]:
    return list({event.value for event in recording.iterate_all() if event.method == "step"})


def _may_skip_step(events: Sequence[Event], steps: Sequence[Value]) -> bool:
    """Return whether a saga succeeds without one of the steps, and does not say which it needs."""
    performed = {event.value for event in events if event.method == "step"}
    undone = {event.value for event in events if event.method in ("compensate", "cancel")}
    in_effect = performed - undone
    outcomes = [event.value for event in events if event.method == "end"]
    succeeds = True in outcomes or (None in outcomes and bool(in_effect))
    return succeeds and not in_effect.issuperset(steps)


def _states_outcomes(recording: Events) -> bool:
    """Return whether any `end` has an argument. As in a spec, that changes the rules for all sagas."""
    events = recording.iterate_all()
    return any(event.method == "end" and event.value is not None for event in events)


def translate_saga_event(id: Value, method: str, value: Value) -> HistoryEvent:
    """Return an event as an observer takes it. The id stands for the orchestrator."""
    orchestrator = Name("the recording" if id is None else show_controls(str(id)))
    observed = "begin_saga" if method == "begin" else method
    return HistoryEvent("does", (orchestrator, 0), None, observed, value)
