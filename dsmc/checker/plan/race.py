"""The plan for a system whose wide choices can be enumerated, although that may take too long.

The explicit engines begin, so a system that they decide at once keeps its counts. Then they take turns with
the symbolic engine, which continues where it has paused. Unless durations are long, both get the same work,
so the check takes about twice as long as the better one alone.

Work during which a search cannot pause is charged in advance. If that exceeds the head start, as when many
values reach a history, the symbolic engine has the first turn.
"""

from __future__ import annotations

import math

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import (
    Advice,
    Attempt,
    Budget,
    Preparation,
    Reason,
    SearchSnapshot,
    Steps,
    Supervisor,
    SymbolicTurn,
    TurnResult,
)
from dsmc.engine.stop import RESUMABLE, Cause, cause_of

#: The work of the explicit engines before the first symbolic turn.
HEAD_START = 0.75
#: The same if single ticks may be enough. Their runs are the shortest, and list every tick.
TICKS_HEAD_START = 2.0
#: They lose it if the first search fills up within this share of the longest wait.
_EARLY_SHARE = 0.05
#: Single ticks seldom win after their head start, so a delay step then gets this multiple of their work.
_DELAY_FACTOR = 4
#: Their work between two turns: at least this much, and this share of all so far.
_LEAST_TURN = 0.5
_TURN_SHARE = 1 / 8
# The work of the explicit engines that their transitions do not show.
_COMPILING_WORK = 0.15
_ANALYSING_WORK = 0.3
_STATE_WORK = 5e-7  # to store one
_COMBINATION_WORK = 1e-8  # for C to try one combination of choices
#: The most work of observers that one attempt pays in advance, since it may find a bug with few values.
_MOST_OBSERVING = 20.0
#: C does not pause within a step. If one may give more new states than this, its search is stopped at
#: that number, and starts again with a multiple.
_MANY_STATES = 3_000_000
_BUDGET_GROWTH = 4
_MAY_NEED_FEWER_STATES = (Cause.STATE_LIMIT, Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY)


def race(query: Query, explicit: Steps[SearchOutcome]) -> Steps[SearchOutcome]:
    """Follow the `explicit` plan for a query, unless the symbolic engine decides the query first.

    The requests of that plan pass through this generator, which inserts turns of the symbolic engine
    (the `rival`) before and during them. Once the rival has won, the rest of the plan is dropped.
    """
    rival = _Rival(query)
    result = None
    while True:
        try:
            request = explicit.send(result)
        except StopIteration as end:
            return (yield from rival.conclude(end.value))
        # A check of liveness as quiescence has a race of its own.
        if isinstance(request, Attempt) and request.reason is not Reason.QUIESCENCE:
            result = yield from rival.accompany(request)
        else:
            if isinstance(request, Preparation):
                yield from rival.charge(_ANALYSING_WORK)
            if not rival.has_won:
                result = yield request
        if rival.has_won:
            return rival.found


class _Rival(Supervisor):
    """Gives the symbolic engine its turns, and abandons the explicit search once that `has_won`."""

    def __init__(self, query: Query) -> None:
        self._query = query
        #: The work of the explicit engines: of their transitions, and all other.
        self._search_work = self._other_work = 0.0
        self._unpaid_observing = query.facts.observing_work
        #: The work of the explicit engines at which the symbolic one gets its next turn.
        self._next_turn_at = TICKS_HEAD_START if query.facts.may_tick else HEAD_START
        self._has_begun = self._has_ended = False
        #: What the symbolic engine has found so far.
        self.found = skip_search()

    @property
    def has_won(self) -> bool:
        """Whether the symbolic engine has ended, and left nothing for the explicit ones to do.

        It has then decided every property, found a run that ends the check, or shown that messages pile up.
        """
        if not self._has_ended:
            return False
        question = self._query.question
        ledger = self.found.ledger
        statistics = self.found.statistics

        is_finished = not statistics.stopped and question.required <= ledger.decided
        has_all_runs = bool(question.required) and question.required <= ledger.runs.keys()
        # The explicit engines would only find the same growth later, and the check goes on with a finite
        # variant. But they alone can find lassos, which is worth the wait unless durations are long.
        seeks_lassos = bool(question.required_temporal) and not self._query.facts.has_delays
        piles_up = statistics.cause is Cause.UNBOUNDED_CHANNEL and not seeks_lassos
        return is_finished or has_all_runs or piles_up or question.is_ended_by(ledger.runs)

    def accompany(self, attempt: Attempt) -> Steps[SearchOutcome]:
        """Run one search of the explicit engines, and give the symbolic engine its turns meanwhile.

        Turns are normally taken when the search pauses. Work during which it cannot pause, such as
        compiling or one step with millions of successors, is counted first, so that the turn precedes it.
        """
        attempt = replace(attempt, supervisors=(self, *attempt.supervisors))
        most_states = attempt.budget.states or math.inf
        yield from self._charge_observers()
        if self.has_won:
            return self.found
        if attempt.config.engine != "python":
            # C cannot pause within a step, so it pays for one in advance.
            yield from self.charge(_COMPILING_WORK + self._estimate_step(most_states))
            if self.has_won:
                return self.found

        # Only a budget of states can interrupt a step with more choices (`width`) than that. So the
        # search is repeated with ever larger budgets, and the symbolic engine gets a turn in between.
        states = _MANY_STATES
        while not self._has_ended and states < min(self._query.facts.width, most_states):
            found: SearchOutcome = yield replace(attempt, budget=Budget(states, is_exact=True))
            if found.statistics.cause is not Cause.STATE_BUDGET:
                return found
            yield from self.charge(_STATE_WORK * states)
            if self.has_won:
                return found
            states *= _BUDGET_GROWTH
        final: SearchOutcome = yield attempt
        if not self._has_begun and self._is_far_from_deadline(final):
            yield from self.charge(self._next_turn_at)  # this ends the head start
        return final

    def _charge_observers(self) -> Steps[None]:
        """Count in advance the work that history observers will do for all the values of wide choices.

        A search reports those calls only after a whole level, and the symbolic engine would wait until then.
        """
        work = min(self._unpaid_observing, _MOST_OBSERVING)
        if work:
            self._unpaid_observing -= work
            yield from self.charge(work)

    def _is_far_from_deadline(self, found: SearchOutcome) -> bool:
        """Return whether a search tick by tick ran out of states long before the longest timeout expires.

        Example: it has finished 40 levels, and a wait takes 10,000 ticks. It will hardly get there.
        """
        statistics = found.statistics
        is_large = statistics.engine.name == "c" and statistics.cause is Cause.STATE_BUDGET
        return (
            is_large and statistics.complete_depth < _EARLY_SHARE * self._query.facts.longest_wait
        )

    def _estimate_step(self, most_states: float) -> float:
        """Estimate the work that C needs for the step with the most choices.

        It tries each combination of choices, and stores the new states, but no more than `most_states`.
        """
        facts = self._query.facts
        new_states = min(facts.fixed_width, most_states, _MANY_STATES)
        work = _COMBINATION_WORK * facts.fixed_width + _STATE_WORK * new_states
        if min(facts.first_steps, most_states) > _MANY_STATES:
            # The initial steps may repeat states, so the budget of states need not interrupt them.
            work += _STATE_WORK * facts.first_steps
        return work

    def charge(self, work: float) -> Steps[None]:
        """Count work of the explicit engines outside their searches, which may earn a turn."""
        self._other_work += work
        yield from self._take_turn_if_due(self._search_work)

    def advise(self, attempt: Attempt, snapshot: SearchSnapshot) -> Advice:
        """In a pause of the explicit search, run the symbolic engine if due. Return whether it has won."""
        self._search_work = snapshot.work
        yield from self._take_turn_if_due(max(snapshot.work, _STATE_WORK * snapshot.states))
        return self.has_won

    def _take_turn_if_due(self, search_work: float) -> Steps[None]:
        """If a turn is due, bring the symbolic engine's work level with that of the explicit ones."""
        work = search_work + self._other_work
        if work < self._next_turn_at:
            return
        self._next_turn_at = work + max(_LEAST_TURN, _TURN_SHARE * work)

        facts = self._query.facts
        ticks_have_head_start = facts.may_tick and not self._has_begun
        if facts.has_delays and not ticks_have_head_start:
            work *= _DELAY_FACTOR  # with long timeouts, a search tick by tick seldom wins
        yield from self._take_turn(work)

    def _take_turn(self, work: float) -> Steps[None]:
        """Continue the symbolic engine until its total work reaches `work`, and store what it has found."""
        if not self._has_ended:
            result: TurnResult = yield SymbolicTurn(work)
            self.found = result.found
            self._has_ended = result.has_ended
            self._has_begun = True

    def conclude(self, explicit: SearchOutcome) -> Steps[SearchOutcome]:
        """Join the outcome of the explicit plan, which has ended, with that of the symbolic one.

        If the explicit engines ran out of states or memory, the symbolic one first runs to its end, since it
        may need far fewer.
        """
        cause = explicit.statistics.cause
        if cause in _MAY_NEED_FEWER_STATES or (cause in RESUMABLE and self._has_begun):
            # The symbolic engine goes on alone. If the time is up, that only ends its plan.
            yield from self._take_turn(math.inf)
            if self.has_won:
                return self.found

        symbolic = self.found
        if cause is None:  # the explicit engines have finished
            return explicit.add(symbolic.ledger.select(symbolic.ledger.runs))

        # Neither has finished. Keep all verdicts, and the counts of the search that got deeper.
        ledger = explicit.ledger + symbolic.ledger.select(symbolic.ledger.decided)
        refusals = [stop for stop in symbolic.list_stops() if cause_of(stop) is Cause.UNSUPPORTED]
        is_further = symbolic.statistics.complete_depth > explicit.statistics.complete_depth
        reported = symbolic if cause in RESUMABLE and is_further else explicit
        statistics = replace(
            reported.statistics, complete=False, stopped=explicit.statistics.stopped
        )
        notes = (*reported.notes, *refusals[:1])
        return replace(explicit, ledger=ledger, statistics=statistics, notes=notes)
