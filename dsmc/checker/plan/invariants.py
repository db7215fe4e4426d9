"""The task that tries a proof by a learnt invariant. The search goes on for what it does not prove."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.ledger import Ledger
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Announcement, ProofRequest, Steps
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.plan.side_work import PausedSearch, TurnFindings


class InvariantFinder:
    """Takes one turn in the safety searches of a query. `known` has what the first of them has decided."""

    kind = SideWorkKind.PROOF

    def __init__(self, query: Query, known: Ledger) -> None:
        self._query = query
        self._undecided = query.question.wanted - known.decided
        # A checkpoint cannot hold an invariant.
        self._may_try = query.policy.learns_invariant and not query.config.checkpoint
        self.found = skip_search()

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether a proof is untried, and the search will hardly decide the open properties."""
        undecided = self._undecided - paused.decided - self._query.question.probes
        if not (self._may_try and undecided and paused.is_hopeless):
            return False
        part = paused.attempt.part
        return not (part and part.system.observers)  # only a search can judge full histories

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Try to learn an inductive invariant that implies the open properties, and return the proofs."""
        self._may_try = False
        self.found = yield ProofRequest(self._undecided - paused.decided, work)
        if self._query.question.error in self.found.ledger.proved:
            # Without range errors, no later search can void the proofs.
            yield Announcement(self.found)
        # The probes that it reached need no trace, so the search must not wait to shorten them.
        ledger = self.found.ledger
        return TurnFindings(ledger.select(ledger.proved))

    def conclude(self, found: SearchOutcome) -> SearchOutcome:
        """Add what the learnt invariant has proved to the outcome of the searches.

        This is done after all retries. A doubt about a search's reductions withdraws the proofs in its
        outcome, but these proofs do not depend on that search.
        """
        self._undecided -= found.ledger.decided
        learnt = self.found.ledger
        # The learner's random runs may also have reached probes that the searches have left open.
        open_probes = self._query.question.probes - found.ledger.decided
        useful = learnt.select(learnt.proved | open_probes)
        return replace(found, ledger=useful + found.ledger)
