"""The part of the search plan that tries a proof by a learnt invariant when a search looks hopeless.

The search is only paused. It goes on for the properties that are not proved, and ends if there are none.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome, skip_search
from dsmc.checker.ledger import Ledger
from dsmc.checker.plan.requests import Advice, Announcement, Attempt, Proving, Query, Snapshot
from dsmc.checker.plan.side_work import TIME_SHARE
from dsmc.checker.plan.supervisors import list_undecided
from dsmc.engine.stop import Cause

#: The learner's budget.
PROOF_WORK = 12.0
#: A search looks hopeless if its levels still grow by a factor after some work. Growth falls as a search
#: proceeds, and few of those that end within a minute pass one of these pairs.
HOPELESS = ((1.9, 1.8), (1.5, 5.0), (1.3, 15.0), (1.0, 50.0))
#: If one violation ends the check, the search and its hunts get this much work first.
_FIRST_VIOLATION_WORK = 50.0


class InvariantFinder:
    """Supervises the safety searches of a query. `known` has what the first of them has decided."""

    def __init__(self, query: Query, known: Ledger) -> None:
        self._query = query
        self._open = query.wanted - known.decided
        # A checkpoint holds no invariant, and a search with a deadline is too short for one.
        is_exempt = query.config.checkpoint or query.supervisors or not query.audit
        self._is_due = query.may_prove and not is_exempt
        #: The search that it saw last, and the work of the query until then.
        self._attempt: Attempt | None = None
        self._began = 0.0
        self.found = skip_search()

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        query = self._query
        if attempt is not self._attempt:
            self._attempt, self._began = attempt, now.work
        has_runs = now.caught | (attempt.properties - list_undecided(attempt, now))
        if self._is_due and self._open - has_runs - query.probes and self._may_pay(attempt, now):
            self._is_due = False
            work = min(PROOF_WORK, TIME_SHARE * now.seconds_allowed)
            self.found = yield Proving(self._open - has_runs, work)
            if query.error in self.found.ledger.proved:  # so no later search can void the proofs
                yield Announcement(self.found)
        proved = self.found.ledger.proved
        return bool(proved) and list_undecided(attempt, now) <= proved | query.probes

    def _may_pay(self, attempt: Attempt, now: Snapshot) -> bool:
        """Return whether a search looks hopeless, and a proof could end it."""
        if attempt.part and attempt.part.system.observers:  # only a search judges full histories
            return False
        if self._query.stop_at_any and now.work < _FIRST_VIOLATION_WORK:
            return False
        return any(now.growth >= g and now.work - self._began >= w for g, w in HOPELESS)

    def conclude(self, query: Query, found: Outcome) -> Outcome:
        """Add the proofs to the outcome of the searches for all properties, or for a group of them."""
        self._open -= found.ledger.decided
        if not self.found.ledger.proved:
            return found
        ledger, notes = self.found.ledger + found.ledger, (*found.notes, *self.found.notes)
        is_decided = query.wanted - query.probes <= ledger.decided
        if is_decided and found.statistics.cause is Cause.ABANDONED:
            found = found.with_stop("")
        return replace(found, ledger=ledger, notes=notes)
