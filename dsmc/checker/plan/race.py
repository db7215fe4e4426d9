"""The plan for a system whose wide choices can be enumerated, although that may take too long.

The explicit engines begin, so a system that they decide at once keeps its counts. Then they take turns with
the symbolic engine, which continues where it has paused. Unless durations are long, both get the same work,
so the check takes about twice as long as the better one alone. Like the rest of the plan, this is pure.
"""

from __future__ import annotations

import math

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome, skip_search
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import (
    Advice,
    Attempt,
    Budget,
    Preparation,
    Reason,
    Snapshot,
    Steps,
    SymbolicTurn,
    TurnResult,
)
from dsmc.engine.stop import RESUMABLE, Cause, cause_of

#: The work of the explicit engines before the first symbolic turn.
HEAD_START = 0.75
#: The same if single ticks may be enough. Their runs are the shortest, and list every tick.
TICKS_HEAD_START = 2.0
#: Single ticks seldom win after their head start, so a delay step then gets this multiple of their work.
_DELAY_FACTOR = 4
#: Their work between two turns: at least this much, and this share of all so far.
_LEAST_TURN, _TURN_SHARE = 0.5, 1 / 8
#: The work that transitions do not show: to compile a system or to analyse it, to store a state, and for C
#: to try one combination of choices.
_COMPILING, _ANALYSING, _STATE, _COMBINATION = 0.15, 0.3, 5e-7, 1e-8
#: C does not pause within a step. If one may give more new states than this, its search is stopped at
#: that number, and starts again with a multiple.
_MANY_STATES, _GROWTH = 3_000_000, 4
_MAY_NEED_FEWER_STATES = (Cause.STATE_LIMIT, Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY)


def race(query: Query, explicit: Steps[Outcome]) -> Steps[Outcome]:
    """Follow the `explicit` plan for a query, unless the symbolic engine decides the query first."""
    rival, result = _Rival(query), None
    while True:
        try:
            request = explicit.send(result)
        except StopIteration as end:
            return (yield from rival.conclude(end.value))
        # A check of liveness as quiescence has a race of its own.
        if isinstance(request, Attempt) and request.reason is not Reason.QUIESCENCE:
            result = yield from rival.accompany(request)
        elif not (isinstance(request, Preparation) and (yield from rival.charge(_ANALYSING))):
            result = yield request
        if rival.has_won:
            return rival.found


class _Rival:
    """Gives the symbolic engine its turns, and abandons the explicit search once that `has_won`."""

    def __init__(self, query: Query) -> None:
        self._query = query
        #: The work of the explicit engines: of their transitions, and all other.
        self._searched = self._charged = 0.0
        self._due = TICKS_HEAD_START if query.facts.may_tick else HEAD_START
        self._has_begun = self._has_ended = False
        #: What the symbolic engine has found so far.
        self.found = skip_search()

    @property
    def has_won(self) -> bool:
        """Whether the symbolic plan has ended with all that the query needs."""
        query, ledger = self._query, self.found.ledger
        needed = (query.question.required_safety) | (query.question.required_temporal)
        is_enough = query.question.is_ended_by(ledger.runs)
        is_finished = not self.found.statistics.stopped and needed <= ledger.decided
        has_all_runs = bool(needed) and needed <= ledger.runs.keys()
        # Single ticks would only find the same growth later, and the check goes on with a cap.
        piles_up = query.facts.has_delays and self.found.statistics.cause is Cause.UNBOUNDED_CHANNEL
        return self._has_ended and (is_enough or is_finished or has_all_runs or piles_up)

    def accompany(self, attempt: Attempt) -> Steps[Outcome]:
        """Make an explicit attempt, with turns in its pauses. C is charged for one step in advance."""
        attempt = replace(attempt, supervisors=(self, *attempt.supervisors))
        most, width = attempt.budget.states or math.inf, self._query.facts.fixed_width
        if attempt.config.engine != "python":
            step = _COMBINATION * width + _STATE * min(width, most, _MANY_STATES)
            if min(self._query.facts.first_steps, most) > _MANY_STATES:
                step += _STATE * self._query.facts.first_steps  # few of them may give new states
            if (yield from self.charge(_COMPILING + step)):
                return self.found
        states = _MANY_STATES
        while not self._has_ended and states < min(self._query.facts.width, most):
            found: Outcome = yield replace(attempt, budget=Budget(states, is_exact=True))
            if found.statistics.cause is not Cause.STATE_BUDGET:
                return found
            if (yield from self.charge(_STATE * states)):
                return found
            states *= _GROWTH
        whole: Outcome = yield attempt
        return whole

    def charge(self, work: float) -> Advice:
        """Count work of the explicit engines outside their searches. Return whether they have lost."""
        self._charged += work
        return (yield from self._catch_up(self._searched))

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        self._searched = now.work
        return (yield from self._catch_up(max(now.work, _STATE * now.states)))

    def _catch_up(self, searched: float) -> Advice:
        if (work := searched + self._charged) >= self._due:
            self._due = work + max(_LEAST_TURN, _TURN_SHARE * work)
            is_favoured = self._query.facts.has_delays and (
                self._has_begun or not self._query.facts.may_tick
            )
            yield from self._take_turn(work * _DELAY_FACTOR if is_favoured else work)
        return self.has_won

    def _take_turn(self, work: float) -> Advice:
        if not self._has_ended:
            result: TurnResult = yield SymbolicTurn(work)
            self.found, self._has_ended, self._has_begun = result.found, result.has_ended, True
        return self.has_won

    def conclude(self, explicit: Outcome) -> Steps[Outcome]:
        """Join the outcomes. After a limit the symbolic engine goes on alone, if only to end its plan."""
        cause = explicit.statistics.cause
        may_go_on = cause in _MAY_NEED_FEWER_STATES or (cause in RESUMABLE and self._has_begun)
        if may_go_on and (yield from self._take_turn(math.inf)):
            return self.found
        symbolic = self.found
        if cause is None:
            return explicit.add(symbolic.ledger.select(symbolic.ledger.runs))
        ledger = explicit.ledger + symbolic.ledger.select(symbolic.ledger.decided)
        refusals = [stop for stop in symbolic.list_stops() if cause_of(stop) is Cause.UNSUPPORTED]
        is_further = symbolic.statistics.complete_depth > explicit.statistics.complete_depth
        reported = symbolic if cause in RESUMABLE and is_further else explicit
        statistics = replace(
            reported.statistics, complete=False, stopped=explicit.statistics.stopped
        )
        notes = (*reported.notes, *refusals[:1])
        return replace(explicit, ledger=ledger, statistics=statistics, notes=notes)
