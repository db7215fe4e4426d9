"""Uses the pauses of a long search to check other variants, so that it cannot hold up their verdicts.

Fewer properties. A property about the end of a run or about every step rules out many reductions, a
history observer multiplies the states, and liveness waits for safety. So the other properties are also
checked without them, as `--property` would.

Hunts. The runs of an over-approximation may be spurious, so its hunts look in the original program and in
an under-approximation.

Both draw on the budget for side work (see `plan.side_work`).
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.ledger import Ledger, Relation, Skipped, Source, Transferred, record_stop
from dsmc.checker.plan import supervisors
from dsmc.checker.plan.requests import Advice, Attempt, Hunt, Query, Reason, Snapshot
from dsmc.checker.plan.side_work import FIRST_VIOLATION_WORK, find_spare, may_hunt
from dsmc.checker.plan.supervisors import Deadline, list_undecided
from dsmc.checker.plan.variants import Checked, Decision, Variant
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import FIRST_FOUND, Cause, cause_of
from dsmc.ir import system as y
from dsmc.reduce.interface import Reduced, list_names, list_switches

#: The work of the first check with fewer properties, and the factor from each to the next.
ALONE_WORK, _ALONE_GROWTH = 4.0, 3
#: The factor from the work of each hunt to that of the next. Each repeats the static reductions.
_HUNT_GROWTH = 1.5
#: Every so many hunts, one searches the under-approximation.
_TURNS = 3
#: Every search checks these kinds of property.
_SHARED = (y.Assertion, y.NoError)


class SideChecks:
    """Supervises the searches of one variant. `decide` checks another variant."""

    def __init__(
        self,
        variant: Variant,
        system: y.System,
        query: Query,
        decide: Callable[[Variant], Decision],
    ) -> None:
        self._variant, self._system, self._query, self._decide = variant, system, query, decide
        #: The system that was searched last, once there is one.
        self._part: Reduced | None = None
        #: The work of the last turn of each group of properties. It is infinite if none should follow.
        self._turns: dict[frozenset[str], float] = {}
        self._spent = self._hunted = 0.0
        self._hunts = 0
        self._ledger = Ledger()
        self._real: set[Source] = set()
        #: The properties that no side check has shown to be free of range errors.
        self._may_fail = list_names(p for p in system.properties if not isinstance(p, _SHARED))
        self._notes: list[str] = []
        #: Why a search was abandoned: empty if it had nothing left to decide, None if none was.
        self.stop: str | None = None

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        yield from ()
        query = self._query
        if attempt.traces or self._part is None:
            self._part = attempt.part or Reduced(self._system)
        asked = list_undecided(attempt, now) - query.probes - now.caught
        asked |= query.temporal - query.temporal_probes
        has_hunted = not self._has_enough() and self._hunt(asked - query.temporal, now)
        # If one violation ends the check, the hunts for it come first.
        if not (has_hunted or (query.stop_at_any and now.work < FIRST_VIOLATION_WORK)):
            self._check_alone(asked, find_spare(now, self._spent))
        # Proofs without a search may rest on this one's proof that there is no range error.
        has_all = bool(asked) and asked <= self._ledger.decided - {query.error}
        if not (has_all or self._has_enough()):
            return False
        self.stop = FIRST_FOUND if self._has_enough() else ""
        return True

    def finish(self, found: Outcome) -> Outcome:
        """Say why the search was abandoned. After a limit on its size, check every group without a budget."""
        if found.statistics.cause in (Cause.STATE_LIMIT, Cause.MEMORY_LIMIT):
            undecided = self._query.wanted - self._query.probes - found.ledger.decided
            while self._check_alone(undecided, math.inf):
                pass
        if self.stop is None or found.statistics.cause is not Cause.ABANDONED:
            return found
        cut = (n for n, e in found.ledger.open.items() if cause_of(e.note) is Cause.ABANDONED)
        return found.with_stop(self.stop).add(record_stop(cut, self.stop))

    def add_to(self, checked: Checked) -> Checked:
        """Add the evidence of the side checks. A run of the original replaces one that may be spurious."""
        entries = self._ledger.entries.items()
        real = {n: e for n, e in entries if isinstance(e, Transferred) and e.source in self._real}
        errors = {n: e for n, e in entries if isinstance(checked.ledger.entries[n], Skipped)}
        ledger = Ledger({**checked.ledger.fill(self._ledger).entries, **errors, **real})
        notes = self._notes if ledger != checked.ledger else ()
        return replace(
            checked, ledger=ledger, notes=(*checked.notes, *notes), real=frozenset(self._real)
        )

    def _has_enough(self) -> bool:
        sought = self._ledger.select(self._query.stop_at_any).entries.values()
        return any(isinstance(e, Transferred) and e.source.find_trace(e.number) for e in sought)

    def _name(self, numbers: Iterable[int]) -> frozenset[str]:
        return list_names(self._system.properties[number] for number in numbers)

    def _adopt(self, other: Decision, relation: Relation, spurious: Collection[int] = ()) -> Ledger:
        """Keep the entries of a side check that decide properties, and return the new ones."""
        decided = other.ledger.select(other.ledger.decided)
        valid = decided.transfer(relation, other.evidence, self._system, spurious).entries.items()
        known = self._ledger.entries
        new = {n: e for n, e in valid if n not in known and not isinstance(e, Skipped)}
        self._ledger = Ledger({**known, **new})
        return Ledger(new)

    def _hunt(self, targets: frozenset[int], now: Snapshot) -> bool:
        """Hunt for the targets that are still open, if that is due. Return whether it was."""
        targets -= self._ledger.decided
        work = supervisors.HUNT_WORK * _HUNT_GROWTH**self._hunts
        is_due = may_hunt(
            now, work, self._hunted, is_urgent=bool(targets & self._query.stop_at_any)
        )
        if not (self._variant.hunted and targets and is_due):
            return False
        original, under = self._variant.hunted
        self._hunts, self._hunted = self._hunts + 1, self._hunted + work
        if self._hunts % _TURNS:
            seed = supervisors.LAST_HUNTS + self._hunts - 1
            side = replace(original, hunt=Hunt(Reason.RANDOM, frozenset(), work, seed))
        else:
            side = replace(under, deadline=Deadline(work))
        side = replace(side.select(self._name(targets)), label=side.label or "hunt")
        other = self._decide(side)
        new = self._adopt(other, Relation.UNDER_APPROXIMATION, other.list_spurious(side))
        if original.parent is None:  # otherwise its runs are those of another approximation
            self._real.update(e.source for e in new.entries.values() if isinstance(e, Transferred))
        return True

    def _check_alone(self, undecided: frozenset[int], allowance: float) -> bool:
        """Check the group of properties whose turn it is, if that is allowed. Return whether it was."""
        if self._part is None or allowance < ALONE_WORK or self._has_enough():
            return False
        groups = list_groups(self._system, self._part, self._name(undecided - self._ledger.decided))
        group = min(groups, key=lambda one: self._turns.get(one, 0), default=None)
        if group is None or self._turns.get(group) == math.inf:
            return False
        work = max(ALONE_WORK, _ALONE_GROWTH * self._turns.get(group, 0))
        if work > allowance:
            return False
        deadline = _Comparison(self._part, work if allowance < math.inf else allowance)
        names = ", ".join(p.name for p in self._system.properties if p.name in group)
        side = replace(self._variant.select(group), deadline=deadline, label=f"{names} alone")
        other = self._decide(side)
        s = other.reported.evidence.statistics
        may_go_on = s.cause is Cause.ABANDONED and deadline.is_smaller
        self._turns[group] = work if may_go_on else math.inf
        self._spent += work
        if self._adopt(self._qualify_error_proof(other, group), Relation.REFINEMENT).entries:
            self._notes.append(
                f"{names}: checked without the other properties, {s.states:,} states"
            )
        return not other.is_interrupted

    def _qualify_error_proof(self, other: Decision, group: frozenset[str]) -> Decision:
        """Withdraw a proof of `no_range_error` until such proofs have covered all properties.

        A range error can arise in the observer of a property outside the group.
        """
        ledger, probed = other.ledger, other.evidence.probed
        (error,) = (n for n, p in enumerate(probed.system.properties) if isinstance(p, y.NoError))
        if ledger.judge(probed, error) is not Verdict.HOLDS:
            return other
        self._may_fail -= group
        withdrawn = {error} if self._may_fail else set()
        return replace(other, ledger=ledger.select(ledger.entries.keys() - withdrawn))


def list_groups(
    system: y.System, searched: Reduced, undecided: frozenset[str]
) -> list[frozenset[str]]:
    """Return the sets of undecided properties of a system that may be easier to check than all of them."""
    kept = searched.system
    blocking = list_names(p for p in kept.properties if isinstance(p, (*y.AT_REST, y.Transition)))
    halves = [frozenset(observer.properties) for observer in system.observers]
    blocking = blocking.union(*(both for both in halves if both & blocking))
    observed = frozenset(name for observer in kept.observers for name in observer.properties)
    temporal = list_names(p for p in system.properties if isinstance(p, y.Temporal))
    shared = list_names(p for p in system.properties if isinstance(p, _SHARED))
    safety = undecided - temporal - shared
    groups = [safety - hard for hard in (blocking, observed, blocking | observed) if hard]
    return list(dict.fromkeys(filter(None, (*groups, undecided & temporal))))


class _Comparison(Deadline):
    """Also abandons a safety search at once if its system is no smaller than that of the paused one."""

    def __init__(self, paused: Reduced, work: float) -> None:
        super().__init__(work)
        self._paused = paused
        self.is_smaller = True

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        if attempt.reason is Reason.STATIC_REDUCTIONS and (part := attempt.part):
            own, other = part.system, self._paused.system
            self.is_smaller = (
                len(own.actions) < len(other.actions)
                or len(own.observers) < len(other.observers)
                or not {*list_switches(part.applied)} <= {*list_switches(self._paused.applied)}
                or not part.names <= self._paused.names
            )
        return not self.is_smaller or (yield from super().advise(attempt, now))
