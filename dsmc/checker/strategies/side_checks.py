"""Uses the pauses of a long search to check other variants, so that it cannot hold up their verdicts.

Fewer properties. A property about the end of a run or about every step rules out many reductions, a
history observer multiplies the states, and liveness waits for safety. So the other properties are also
checked without them, as `--property` would.

Real runs. Once an over-approximation has given a spurious run, an under-approximation is searched.

Stuck states. `never stuck` is searched only at rest, and the methods for its other states may end far sooner.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from typing import TYPE_CHECKING

from dsmc.base.caveats import MethodNote
from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import (
    EvidenceSource,
    Ledger,
    Skipped,
    Transferred,
    VariantRelation,
    record_stop,
)
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Advice, Attempt, Reason, SearchSnapshot
from dsmc.checker.plan.schedule import REFUTING_WORK, SideWorkKind
from dsmc.checker.plan.side_work import DirectTask, PausedSearch, TurnFindings, find_stop
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.plan.variants import CombinedEvidence, PlannedVariant, VariantFindings
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.ir import system as y
from dsmc.reduce.interface import Reduced, list_names, list_switches

if TYPE_CHECKING:
    from dsmc.checker.strategies.stuck.verdicts import NeverStuck

#: A search at rest that has done less work may end before another method has begun.
_STUCK_START = 2.0
#: A check of fewer properties needs a new analysis. That pays only beside a search that promises this work.
_LONG_WORK = 32.0
#: The least work for such a check.
_GROUP_WORK = 4.0
#: Every search checks these kinds of property.
_SHARED = (y.Assertion, y.NoError)


class SideChecks:
    """The `tasks` for the searches of one variant, and their evidence. `decide` checks another variant."""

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
        #: The system that was searched last, once there is one.
        self._searched_part: Reduced | None = None
        #: The groups of properties that need no further turn.
        self._finished_groups: set[frozenset[str]] = set()
        self._turns = Counter[frozenset[str]]()
        #: The properties for which the under-approximation was searched.
        self._refuted: set[int] = set()
        self._ledger = Ledger()
        self._real_sources: set[EvidenceSource] = set()
        #: The properties that no side check has shown to be free of range errors.
        self._may_have_range_error = list_names(
            p for p in system.properties if not isinstance(p, _SHARED)
        )
        self._notes: list[str] = []
        #: Why a search was abandoned: empty if it had nothing left to decide, None if none was.
        self.stop: str | None = None
        self.tasks = (
            DirectTask(SideWorkKind.APART, self._may_be_stuck, self._seek_stuck_states),
            DirectTask(SideWorkKind.APART, self._has_groups, self._check_groups),
        )

    def finish(self, found: SearchOutcome) -> SearchOutcome:
        """Complete the outcome of the main search, once that has ended.

        If it ran out of states or memory, each group of properties is still checked alone, now without a
        budget. If it was abandoned because side checks had decided enough, that becomes its reason for
        stopping.
        """
        query = self._query
        cause = found.statistics.cause
        undecided = query.question.required_safety - found.ledger.decided
        if cause in (Cause.STATE_LIMIT, Cause.MEMORY_LIMIT):
            while groups := self._list_groups(undecided):  # a checked group is not listed again
                if query.question.is_ended_by(self._ledger.with_run):
                    break
                combined = self._check_alone(groups[0], math.inf)
                if combined.is_interrupted:
                    break

        if cause is Cause.ABANDONED:
            waiting = (undecided | query.question.temporal) - found.ledger.decided
            self.stop = find_stop(query, waiting, self._make_gain().transferred)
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

        Two kinds of entry are replaced as well: a skipped search for range errors, and any entry for which a
        hunt has found a run of the original program, since that of an approximation may be spurious.
        """
        entries = self._ledger.entries.items()
        real_runs = {
            number: entry
            for number, entry in entries
            if isinstance(entry, Transferred) and entry.source in self._real_sources
        }
        range_errors = {
            number: entry
            for number, entry in entries
            if isinstance(checked.ledger.entries[number], Skipped)
        }
        ledger = Ledger({**checked.ledger.fill(self._ledger).entries, **range_errors, **real_runs})
        notes = self._notes if ledger != checked.ledger else ()
        return replace(
            checked,
            ledger=ledger,
            notes=(*checked.notes, *notes),
            real=frozenset(self._real_sources),
        )

    def _make_gain(self) -> TurnFindings:
        """Tell the scheduler what the side checks have decided, so that the search can end sooner.

        A proof of `no_range_error` is held back. The paused search must still make its own, because its
        proofs without a search may rest on that.
        """
        usable = (self._ledger.decided - {self._query.question.error}) | self._ledger.with_run
        return TurnFindings(transferred=self._ledger.select(usable))

    def _list_open(self, paused: PausedSearch) -> frozenset[int]:
        """Return the user's properties that neither the paused search nor a side check has decided."""
        return (
            paused.attempt.properties
            - paused.decided
            - self._query.question.probes
            - self._ledger.decided
        )

    def _list_names(self, numbers: Iterable[int]) -> frozenset[str]:
        return list_names(self._system.properties[number] for number in numbers)

    def _adopt(
        self, other: CombinedEvidence, relation: VariantRelation, spurious: Collection[int] = ()
    ) -> Ledger:
        """Keep the verdicts of a side check that are valid for this system, and return those that are new."""
        decided = other.ledger.select(other.ledger.decided)
        valid = decided.transfer(relation, other.evidence, self._system, spurious)
        known = self._ledger.entries
        new = {
            number: entry
            for number, entry in valid.entries.items()
            if number not in known and not isinstance(entry, Skipped)
        }
        self._ledger = Ledger({**known, **new})
        return Ledger(new)

    def refute(self, number: int) -> None:
        """Look for a real counterexample in an under-approximation, after this variant gave a spurious one.

        A bug that needs a retry mostly shows as a spurious run first, since a copy of a message takes fewer
        steps than a resend.
        """
        refuter = self._variant.refuter
        if refuter is None or number in self._refuted:
            return
        self._refuted.add(number)
        side = replace(refuter.select(self._list_names([number])), deadline=Deadline(REFUTING_WORK))
        other = self._decide(side)
        new = self._adopt(other, VariantRelation.UNDER_APPROXIMATION, other.list_spurious(side))
        assert refuter.parent is not None
        if refuter.parent.parent is None:  # otherwise its runs are those of another approximation
            self._real_sources.update(
                entry.source for entry in new.entries.values() if isinstance(entry, Transferred)
            )

    def _list_never_stuck(self, paused: PausedSearch) -> tuple[str, ...]:
        properties = (self._system.properties[n] for n in sorted(self._list_open(paused)))
        return tuple(prop.name for prop in properties if y.is_never_stuck(prop))

    def _may_be_stuck(self, paused: PausedSearch) -> bool:
        """Return whether a turn at stuck states may decide a property, while the search at rest grows."""
        names = self._list_never_stuck(paused)
        is_long = paused.work >= _STUCK_START and paused.progress.growth >= 1
        if not (names and self._never_stuck and is_long):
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
        return self._make_gain()

    def _has_groups(self, paused: PausedSearch) -> bool:
        has_groups = bool(self._offer_groups(paused))
        return has_groups and paused.progress.forecast(paused.work) >= _LONG_WORK

    def _offer_groups(self, paused: PausedSearch) -> list[frozenset[str]]:
        """Return the groups of open properties that are worth checking alone while this search is paused."""
        # Remember the searched system for `_check_alone`. A search without traces is only a try at a proof.
        if paused.attempt.traces or self._searched_part is None:
            self._searched_part = paused.attempt.part or Reduced(self._system)
        temporal = self._query.question.required_temporal
        return self._list_groups(self._list_open(paused) | temporal)

    def _list_groups(self, undecided: frozenset[int]) -> list[frozenset[str]]:
        """Return the groups of `undecided` properties, by name, that still deserve a check of their own."""
        names = self._list_names(undecided - self._ledger.decided)
        groups = (
            list_groups(self._system, self._searched_part, names) if self._searched_part else []
        )
        return [group for group in groups if group not in self._finished_groups]

    def _check_groups(self, paused: PausedSearch, work: float) -> TurnFindings:
        """Check the group of properties that has had the fewest turns."""
        group = min(self._offer_groups(paused), key=self._turns.__getitem__)
        self._turns[group] += 1
        self._check_alone(group, max(work, _GROUP_WORK))
        return self._make_gain()

    def _check_alone(self, group: frozenset[str], work: float) -> CombinedEvidence:
        """Check a group of properties without the others, within some `work`, and keep its verdicts.

        The others may have ruled out reductions or needed an observer, so this system can be much smaller.
        """
        assert self._searched_part is not None
        deadline = _DeadlineIfSmaller(self._searched_part, work)
        names = ", ".join(p.name for p in self._system.properties if p.name in group)
        side = replace(self._variant.select(group), deadline=deadline, label=f"{names} alone")
        other = self._decide(side)
        statistics = other.reported.evidence.statistics
        # Another turn can pay only if leaving out the other properties made the system smaller.
        deserves_more_work = (
            statistics.cause is Cause.ABANDONED and deadline.is_smaller and work < math.inf
        )
        if not deserves_more_work:
            self._finished_groups.add(group)

        adopted = self._adopt(self._qualify_error_proof(other, group), VariantRelation.SAME_PROGRAM)
        if adopted.entries:
            note = f"{names}: checked without the other properties, {statistics.states:,} states"
            self._notes.append(MethodNote(note))
        return other

    def _qualify_error_proof(
        self, other: CombinedEvidence, group: frozenset[str]
    ) -> CombinedEvidence:
        """Withdraw a proof of `no_range_error` until such proofs have covered all properties.

        A range error can arise in the observer of a property outside the group.
        """
        ledger = other.ledger
        probed = other.evidence.probed
        (error,) = (n for n, p in enumerate(probed.system.properties) if isinstance(p, y.NoError))
        if ledger.judge(probed, error) is not Verdict.HOLDS:
            return other
        self._may_have_range_error -= group
        withdrawn = {error} if self._may_have_range_error else set()
        return replace(other, ledger=ledger.select(ledger.entries.keys() - withdrawn))


def list_groups(
    system: y.System, searched: Reduced, undecided: frozenset[str]
) -> list[frozenset[str]]:
    """Return the sets of undecided properties that may be easier to check than all of them together.

    Two kinds make a search hard. Properties about states at rest or about every step (`blocking`) rule out
    many reductions, and those with a history observer multiply the states. So the groups are the safety
    properties without either kind or without both, and the temporal properties alone.
    """
    kept = searched.system
    blocking = list_names(p for p in kept.properties if isinstance(p, (*y.AT_REST, y.Transition)))
    # Selecting one property of an observer selects its other one too.
    pairs = [frozenset(observer.properties) for observer in system.observers]
    blocking = blocking.union(*(pair for pair in pairs if pair & blocking))
    observed = frozenset(name for observer in kept.observers for name in observer.properties)

    temporal = list_names(p for p in system.properties if isinstance(p, y.Temporal))
    shared = list_names(p for p in system.properties if isinstance(p, _SHARED))
    safety = undecided - temporal - shared
    groups = [safety - hard for hard in (blocking, observed, blocking | observed) if hard]
    groups.append(undecided & temporal)
    return list(dict.fromkeys(group for group in groups if group))


class _DeadlineIfSmaller(Deadline):
    """Also abandons a safety search at once if its system is no smaller than that of the paused one."""

    def __init__(self, paused: Reduced, work: float) -> None:
        super().__init__(work)
        self._paused = paused
        self.is_smaller = True

    def advise(self, attempt: Attempt, snapshot: SearchSnapshot) -> Advice:
        """Return whether to abandon a side check: its work is used up, or it is no easier than the main one.

        It counts as easier if it has fewer actions or observers, another reduction, or a property of its own.
        """
        if attempt.reason is Reason.STATIC_REDUCTIONS and (part := attempt.part):
            paused = self._paused
            new_reductions = set(list_switches(part.applied)) - set(list_switches(paused.applied))
            new_properties = part.names - paused.names
            self.is_smaller = (
                len(part.system.actions) < len(paused.system.actions)
                or len(part.system.observers) < len(paused.system.observers)
                or bool(new_reductions or new_properties)
            )
        if not self.is_smaller:
            return True
        return (yield from super().advise(attempt, snapshot))
