"""Runs the approximate searches that accompany a symbolic one, a turn at a time."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome, skip_search
from dsmc.checker.ledger import Ledger, record_stop
from dsmc.checker.plan.requests import Approximation, Attempt
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.run.context import Context
from dsmc.checker.run.incidents import warn_of_proof
from dsmc.checker.run.searching import Searcher
from dsmc.checker.run.turns import ResumedSearch
from dsmc.engine.outcome import Precision
from dsmc.engine.stop import Cause, Stop


class Approximator:
    """Keeps one unfinished search of each precision."""

    def __init__(self, context: Context) -> None:
        self._context = context
        #: What the exact search explores, and for which properties.
        self._exact: object = None
        self._searches: dict[Precision, tuple[Attempt, ResumedSearch]] = {}
        #: What each coarse search has proved.
        self.proofs: list[Ledger] = []

    def run(self, request: Approximation) -> Outcome:
        """Take a turn. Its outcome is abandoned if the search can be resumed."""
        exact, precision, runner = request.attempt, request.precision, self._context.runner
        query = self._context.query
        if precision is Precision.COARSE:  # a hit is no violation
            query = replace(query, question=replace(query.question, stop_at_any=frozenset()))
        system = (exact.part or self._context.machine).system
        if (
            system.observers
        ):  # only a real run shows that one gives up, and their tokens fit no zone
            return skip_search(Stop(Cause.UNSUPPORTED, detail="an observer"))
        if self._exact != (exact.part, exact.properties):
            self._exact = exact.part, exact.properties
            self.close()
        if precision not in self._searches:
            config = replace(exact.config, precision=precision, most_similar=request.most_similar)
            alarms = (
                exact.part.number_claims(query.facts.names).stop_at if exact.part else frozenset()
            )
            wanted = exact.properties - request.ignored | alarms
            first = Attempt(request.reason, wanted, config, part=exact.part)
            self._searches[precision] = first, ResumedSearch(runner)
        attempt, search = self._searches[precision]
        attempt = replace(attempt, supervisors=(Deadline(request.work),))
        found = search.resume(attempt, Searcher(self._context._replace(query=query)).explore)
        if found.statistics.cause is not Cause.ABANDONED:
            if runner.log[-1].statistics:  # its size explains no unknown result
                runner.log[-1] = replace(
                    runner.log[-1], too_large=None, prepared="ended without a proof"
                )
            self._searches.pop(precision)[1].close()
        if found.statistics.cause is Cause.FAILED_AUDIT:
            runner.warnings[warn_of_proof(found.statistics.stopped)] = None
        if found.ledger.proved and not found.doubts:
            self.proofs.append(found.ledger)
        return found

    def retract_refuted(self, found: Outcome) -> Outcome:
        """Warn if a run contradicts a coarse search, and withdraw the proofs that may rest on that.

        The scheduler has discarded them already if it saw the run while the exact search could go on.
        """
        for coarse in self.proofs:
            if not (refuted := coarse.proved & found.ledger.with_run):
                continue
            name = self._context.query.facts.names[min(refuted)]
            detail = f"the coarse search has missed a run that decides `{name}`"
            self._context.runner.warnings[warn_of_proof(detail)] = None
            if any(found.ledger.entries.get(n) is proof for n, proof in coarse.proofs.items()):
                stop = Stop(Cause.FAILED_AUDIT, detail=detail)
                # With a `Stop` as their reason, the proofs that were announced would be restored.
                ledger = found.ledger.retract() + record_stop(found.ledger.proved, str(stop))
                statistics = replace(found.statistics, complete=False, stopped=stop)
                found = replace(found, ledger=ledger, statistics=statistics)
        return found

    def close(self) -> None:
        """Free the states of the unfinished searches."""
        while self._searches:
            self._searches.popitem()[1][1].close()
