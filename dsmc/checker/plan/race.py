"""The plan for a system whose wide choices can be enumerated, although that may take too long.

The explicit engines begin, so a system that they decide quickly keeps its counts. The symbolic engine is
tried in their pauses, each time with a larger budget, and once more if a limit on states or memory stops
them. Like the rest of the plan, this is pure.
"""

from __future__ import annotations

import math
from typing import NamedTuple

from dsmc.backends.choices import MAX_CHOICES
from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.ledger import Ledger
from dsmc.checker.plan.requests import (
    Advice,
    Attempt,
    Budget,
    Query,
    Snapshot,
    Steps,
    SymbolicCheck,
)
from dsmc.engine.stop import Cause, cause_of
from dsmc.reduce.plan import AFTER


class _Start(NamedTuple):
    """When the symbolic engine is first tried, if the widest step has more than `width` choices.

    That is after some `work` of the explicit searches, or once one has stored some `states`. The latter
    is needed because a search does not pause within one step. The trial has a `budget` of work.
    """

    width: int
    work: float
    states: int | None
    budget: float


#: The C engine stores this many states in a second or two.
_MANY_STATES = 3_000_000
_STARTS = (
    _Start(MAX_CHOICES, work=0.5, states=AFTER, budget=10.0),
    _Start(20_000, work=0.5, states=_MANY_STATES, budget=10.0),
    _Start(2_000, work=4.0, states=_MANY_STATES, budget=4.0),
    _Start(0, work=4.0, states=None, budget=2.0),
)
#: The factor from one trial to the next.
_GROWTH = 4
_MAY_NEED_FEWER_STATES = (Cause.STATE_LIMIT, Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY)


def race(query: Query, explicit: Steps[Outcome]) -> Steps[Outcome]:
    """Follow the `explicit` plan for a query, unless the symbolic engine decides the query first."""
    rival, result = _Rival(query), None
    while rival.decision is None:
        try:
            request = explicit.send(result)
        except StopIteration as end:
            found: Outcome = end.value
            if found.statistics.cause in _MAY_NEED_FEWER_STATES and rival.may_succeed:
                rival.record((yield SymbolicCheck(None)))
            return rival.decision or rival.add_to(found)
        result = (
            (yield from rival.accompany(request))
            if isinstance(request, Attempt)
            else (yield request)
        )
    return rival.decision


class _Rival:
    """Tries the symbolic engine, and abandons the explicit search once that has reached a `decision`."""

    def __init__(self, query: Query) -> None:
        self._query = query
        _, self._due, self._states, self._budget = next(s for s in _STARTS if query.width > s.width)
        self._runs = Ledger()
        self._refusal = ""
        self.decision: Outcome | None = None

    @property
    def may_succeed(self) -> bool:
        """Whether a larger budget may help."""
        return self._due < math.inf

    def accompany(self, attempt: Attempt) -> Steps[Outcome]:
        """Make an explicit attempt. If it is stopped for a trial that fails, it starts again."""
        attempt = replace(attempt, supervisors=(self, *attempt.supervisors))
        while (states := self._states) and states <= (attempt.budget.states or math.inf):
            found: Outcome = yield replace(attempt, budget=Budget(states, is_exact=True))
            if found.statistics.cause is not Cause.STATE_BUDGET:
                return found
            if self.may_succeed:
                yield from self._try()
            if self.decision or states == attempt.budget.states:
                return found
        whole: Outcome = yield attempt
        return whole

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        if now.work >= self._due:
            yield from self._try()
        return self.decision is not None

    def _try(self) -> Advice:
        budget = self._budget
        self._due, self._budget = _GROWTH * max(self._due, budget), _GROWTH * budget
        self._states = self._states and _GROWTH * max(self._states, _MANY_STATES)
        self.record((yield SymbolicCheck(budget)))
        return self.decision is not None

    def record(self, found: Outcome) -> None:
        """Take the outcome of a trial."""
        query, ledger = self._query, found.ledger
        needed = (query.wanted - query.probes) | (query.temporal - query.temporal_probes)
        is_enough = not query.stop_at_any.isdisjoint(ledger.runs)
        is_finished = not found.statistics.stopped and needed <= ledger.decided
        if is_enough or is_finished or (needed and needed <= ledger.runs.keys()):
            self.decision = found
        self._runs += ledger.select(ledger.runs)
        if found.statistics.cause is not Cause.ABANDONED:
            self._due, self._states = math.inf, None
        refusals = (stop for stop in found.list_stops() if cause_of(stop) is Cause.UNSUPPORTED)
        self._refusal = next(refusals, self._refusal)

    def add_to(self, found: Outcome) -> Outcome:
        """Add the runs of the trials, and say why they failed if the explicit search has failed too."""
        notes = (self._refusal,) if self._refusal and found.statistics.stopped else ()
        return replace(found.add(self._runs), notes=(*found.notes, *notes))
