"""The task that tries a proof by decision diagrams. The search goes on for what they do not prove."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.plan import schedule, totals
from dsmc.checker.plan.query import DiagramUse, Query
from dsmc.checker.plan.requests import Announcement, DiagramTurn, Steps, TurnResult
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.plan.side_work import PausedSearch, TurnFindings
from dsmc.engine.stop import FIRST_FOUND, GROWS

_EARLY_WORK = {
    DiagramUse.ONCE: schedule.TRIAL_DIAGRAM_WORK,
    DiagramUse.EARLY: schedule.EARLY_DIAGRAM_WORK,
    DiagramUse.SUGGESTED: schedule.SUGGESTED_DIAGRAM_WORK,
}


class DiagramTask:
    """Takes turns in the safety searches of a query. `decided` is what the first of them has decided."""

    def __init__(self, query: Query, decided: frozenset[int] = frozenset()) -> None:
        self._question = query.question
        self._can_merge = query.can_merge
        self._undecided = query.question.wanted - decided
        self._has_ended = query.diagrams is DiagramUse.NEVER or bool(query.facts.width)
        #: The work of a turn that precedes the static reductions, or 0 for none.
        self.early_work = _EARLY_WORK.get(query.diagrams, 0)
        self.kind = SideWorkKind.EARLY_DIAGRAMS if self.early_work else SideWorkKind.LATE_DIAGRAMS
        #: The least work of the next turn in a pause.
        self._least_work = schedule.LONG_DIAGRAM_WORK if query.diagrams is DiagramUse.EARLY else 0
        #: Its proofs and runs so far, with the size of the last set of states behind them.
        self._found = skip_search()

    @property
    def proved(self) -> frozenset[int]:
        """The properties that the diagrams have proved."""
        return self._found.ledger.proved

    @property
    def decided(self) -> frozenset[int]:
        """These, and those for which they have found a run."""
        return self._found.ledger.decided

    @property
    def can_use_turn(self) -> bool:
        """Whether they may still prove a property that keeps the plan going."""
        return not (self._has_ended or self._undecided <= self._question.probes)

    def conclude_alone(self, first: SearchOutcome) -> SearchOutcome | None:
        """Return the outcome for safety, given that of a `first` search, if no further one is needed.

        That is so if the diagrams have decided enough, or have shown that more messages must be merged.
        """
        if self.decided and self._undecided <= self._question.probes:
            return self.conclude(first.with_stop(""))
        if self._question.is_ended_by(self._found.ledger.runs):
            return self.conclude(first.with_stop(FIRST_FOUND))
        growing = self._found.growing
        if growing and self._can_merge and self._can_merge(growing):
            return replace(self.conclude(first.with_stop(GROWS)), growing=growing)
        return None

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether they can use a turn, and the search is not about to end."""
        self._undecided -= paused.decided
        return self.can_use_turn and paused.progress.growth >= 1

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """See `SideTask`."""
        work = max(work, self._least_work)
        self._least_work = 0
        part = paused.attempt.part
        if part and part.hints.symmetric and not self.early_work:
            work *= schedule.SYMMETRIC_DIAGRAM_SHARE
        if work >= schedule.LEAST_TURN:
            yield from self.take_turn(work)
        return TurnFindings(self._found.ledger, is_hunted=True)

    def take_turn(self, work: float) -> Steps[None]:
        """Let the diagrams go on for some work."""
        result: TurnResult = yield DiagramTurn(self._undecided, work)
        self._has_ended = result.has_ended
        self._found = result.found
        self._undecided -= self.decided
        if self._question.error in self.proved:
            # Without range errors, no later search can void the proofs.
            yield Announcement(self._found)

    def conclude(self, found: SearchOutcome) -> SearchOutcome:
        """Add their findings to the outcome of the searches, whose doubts do not touch them."""
        found = replace(found, notes=(*found.notes, *self._found.notes))
        proof = self._found if self.proved else None
        return totals.prefer_proof(found.add(self._found.ledger), proof)
