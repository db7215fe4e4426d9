"""Looks for counterexamples in other variants while one is searched, so that its search cannot hold them up.

Real runs. Once an over-approximation has given a spurious run, an under-approximation is searched.

Stuck states. `never stuck` is searched only at rest, and the methods for its other states may end far sooner.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import (
    EvidenceSource,
    Ledger,
    Transferred,
    VariantRelation,
    record_stop,
)
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.schedule import REFUTING_WORK, SideWorkKind
from dsmc.checker.plan.side_work import DirectTask, PausedSearch, TurnFindings, find_stop
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.plan.variants import CombinedEvidence, PlannedVariant, VariantFindings
from dsmc.engine.stop import Cause, cause_of
from dsmc.ir import system as y

if TYPE_CHECKING:
    from dsmc.checker.strategies.stuck.verdicts import NeverStuck


class SideChecks:
    """The side checks of one variant, and their evidence. `decide` checks another variant."""

    def __init__(
        self,
        variant: PlannedVariant,
        system: y.System,
        query: Query,
        decide: Callable[[PlannedVariant], CombinedEvidence],
        never_stuck: Callable[[], NeverStuck] | None = None,
    ) -> None:
        self._variant = variant
        self._system = system
        self._query = query
        self._decide = decide
        self._never_stuck = never_stuck
        #: The properties for which the under-approximation was searched.
        self._refuted: set[int] = set()
        self._ledger = Ledger()
        self._real_sources: set[EvidenceSource] = set()
        #: Why a search was abandoned: empty if it had nothing left to decide, None if none was.
        self.stop: str | None = None
        self.task = DirectTask(
            SideWorkKind.STUCK_STATES, self._may_be_stuck, self._seek_stuck_states
        )

    def finish(self, found: SearchOutcome) -> SearchOutcome:
        """Correct the reason why the main search has stopped, if side checks had decided enough."""
        question = self._query.question
        if found.statistics.cause is Cause.ABANDONED:
            waiting = (question.required_safety | question.temporal) - found.ledger.decided
            self.stop = find_stop(self._query, waiting, self._ledger)
        if self.stop is None:
            return found
        abandoned = (
            number
            for number, entry in found.ledger.open.items()
            if cause_of(entry.note) is Cause.ABANDONED
        )
        return found.with_stop(self.stop).add(record_stop(abandoned, self.stop))

    def add_to(self, checked: VariantFindings) -> VariantFindings:
        """Fill the open properties of the main search's result with the verdicts of the side checks.

        A run of the original program replaces any entry, since that of an approximation may be spurious.
        """
        entries = self._ledger.entries.items()
        real_runs = {
            number: entry
            for number, entry in entries
            if isinstance(entry, Transferred) and entry.source in self._real_sources
        }
        ledger = Ledger({**checked.ledger.fill(self._ledger).entries, **real_runs})
        return replace(checked, ledger=ledger, real=frozenset(self._real_sources))

    def _list_open(self, paused: PausedSearch) -> frozenset[int]:
        """Return the user's properties that neither the paused search nor a side check has decided."""
        return (
            paused.attempt.properties
            - paused.decided
            - self._query.question.probes
            - self._ledger.decided
        )

    def refute(self, number: int) -> None:
        """Look for a real counterexample in an under-approximation, after this variant gave a spurious one.

        A bug that needs a retry mostly shows as a spurious run first, since a copy of a message takes fewer
        steps than a resend.
        """
        refuter = self._variant.refuter
        if refuter is None or number in self._refuted:
            return
        self._refuted.add(number)
        name = self._system.properties[number].name
        side = replace(refuter.select([name]), deadline=Deadline(REFUTING_WORK))
        other = self._decide(side)
        runs = other.ledger.select(other.ledger.with_run)
        relation = VariantRelation.UNDER_APPROXIMATION
        found = runs.transfer(relation, other.evidence, self._system, other.list_spurious(side))
        found = found.select(found.with_run - self._ledger.decided)
        self._ledger = Ledger({**self._ledger.entries, **found.entries})
        assert refuter.parent is not None
        if refuter.parent.parent is None:  # otherwise its runs are those of another approximation
            self._real_sources.update(
                entry.source for entry in found.entries.values() if isinstance(entry, Transferred)
            )

    def _list_never_stuck(self, paused: PausedSearch) -> tuple[str, ...]:
        properties = (self._system.properties[n] for n in sorted(self._list_open(paused)))
        return tuple(prop.name for prop in properties if y.is_never_stuck(prop))

    def _may_be_stuck(self, paused: PausedSearch) -> bool:
        """Return whether a turn at stuck states may decide a property, while the search at rest grows."""
        names = self._list_never_stuck(paused)
        if not (names and self._never_stuck and paused.progress.growth >= 1):
            return False
        return self._never_stuck().can_use_turn(names)

    def _seek_stuck_states(self, paused: PausedSearch, work: float) -> TurnFindings:
        """Give the search for stuck states a turn. Its counterexamples are runs of the original program."""
        assert self._never_stuck is not None
        names = self._list_never_stuck(paused)
        for found in self._never_stuck().take_turn(names, self._variant.growing, work):
            same = VariantRelation.SAME_PROGRAM
            violation = found.ledger.transfer(same, found.evidence, self._system)
            self._ledger = Ledger({**violation.entries, **self._ledger.entries})
            self._real_sources.add(found.evidence)
        return TurnFindings(transferred=self._ledger)
