"""The verdicts over a lattice of budgets, and the boundary between them."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen
from dsmc.checker.comparison.tolerance.inference import list_implied, may_cut_off
from dsmc.checker.comparison.tolerance.lattice import Lattice, Point, is_within
from dsmc.checker.ledger import is_witness
from dsmc.checker.results import Result, Surprise
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import CUT_OFF
from dsmc.frontend.project import Job
from dsmc.frontend.readings import StatedReading
from dsmc.ir.system import Property, System
from dsmc.traces.scenarios.enact import CUT_SHORT


class Evidence(Frozen):
    """A result, and the point whose check gave it. Without a check, the result is unknown."""

    result: Result
    checked_at: Point | None


def _is_stopped(result: Result) -> bool:
    """Return whether a property is undecided for another reason than a range error, such as a limit."""
    return result.verdict is Verdict.UNKNOWN and result.note not in (CUT_OFF, CUT_SHORT)


def _rank_worst_first(evidence: Evidence) -> int:
    return (Verdict.VIOLATED, Verdict.UNKNOWN, Verdict.HOLDS).index(evidence.result.verdict)


class Profile:
    """The verdicts of one property. Its boundary may be read only after the last `record`."""

    def __init__(
        self, lattice: Lattice, prop: Property, reading: StatedReading | None = None
    ) -> None:
        self.lattice = lattice
        self.prop = prop
        self.reading = reading
        self.evidence: dict[Point, Evidence] = {}
        #: The runs for larger budgets, at which a range error may keep a check from finding them.
        self._unconfirmed: dict[Point, Evidence] = {}
        self._has_reached_limit = False

    def record(self, point: Point, result: Result) -> None:
        """Add the result of a check, and all that follows from it.

        A budget at which a range error may hide the run gets its own check, unless checks reach limits.
        """
        evidence = Evidence(result, point)
        for implied in list_implied(self.lattice, point, result):
            known = self.evidence.get(implied)
            if may_cut_off(self.lattice, self.prop, point, implied):
                self._unconfirmed.setdefault(implied, evidence)
            elif known is None or known.result.verdict is Verdict.UNKNOWN:
                self.evidence[implied] = evidence
        self._has_reached_limit |= _is_stopped(result)
        if self._has_reached_limit:
            # Further checks may not finish either, so accept the runs that were waiting for one.
            for implied, unconfirmed in self._unconfirmed.items():
                known = self.evidence.get(implied)
                if known is None or _is_stopped(known.result):
                    self.evidence[implied] = unconfirmed
            self._unconfirmed.clear()

    def revise(self, revise_result: Callable[[Result], Result]) -> Profile:
        """Return the profile with a function applied to the result at each budget."""
        revised = Profile(self.lattice, self.prop, self.reading)
        for point, evidence in self.evidence.items():
            revised.evidence[point] = Evidence(revise_result(evidence.result), evidence.checked_at)
        return revised

    def conjoin(self, other: Profile) -> Profile:
        """Return the profile of this property and another together: at each budget, the worse verdict."""
        both = Profile(self.lattice, self.prop)
        for point in self.lattice.points:
            candidates = (self.evidence[point], other.evidence[point])
            both.evidence[point] = min(candidates, key=_rank_worst_first)
        return both

    @cached_property
    def largest(self) -> tuple[Point, ...]:
        """The largest budgets up to which there is no counterexample, or no witness."""
        return self.lattice.find_largest(self._list_points(has_run=False))

    @cached_property
    def smallest(self) -> tuple[Point, ...]:
        """The smallest budgets with a counterexample, or with a witness."""
        return self.lattice.find_smallest(self._list_points(has_run=True))

    @cached_property
    def exceptions(self) -> tuple[Point, ...]:
        """The budgets without a counterexample or witness that are not within any of the `largest`.

        There are some only if a smaller budget is undecided, or has a run that a larger one lacks.
        """
        points = self._list_points(has_run=False)
        return tuple(p for p in points if not any(is_within(p, top) for top in self.largest))

    @cached_property
    def unknown(self) -> tuple[Point, ...]:
        """The smallest budgets without a verdict."""
        return self.lattice.find_smallest(self._list_with(Verdict.UNKNOWN))

    def list_boundary(self) -> list[tuple[str, Point, Result]]:
        """Return the points to report, each with the preposition that says how far its verdict goes."""
        # Each reason for "unknown" is reported once. Reversing keeps the first point that has it.
        reasons = {self.evidence[point].result.note: point for point in reversed(self.unknown)}
        groups = (
            ("up to", self.largest),
            ("with", self.smallest),
            ("with exactly", self.exceptions),
            ("with", tuple(reasons.values())),
        )
        return [
            (word if any(point) else "with", point, self.evidence[point].result)
            for word, points in groups
            for point in points
        ]

    def count_unknown(self, reason: str) -> int:
        """Return the number of budgets that are undecided for this reason."""
        return sum(self.evidence[p].result.note == reason for p in self._list_with(Verdict.UNKNOWN))

    def _list_points(self, *, has_run: bool) -> list[Point]:
        """Return the budgets at which there is a counterexample or witness, or those known to have none."""
        holds = has_run == is_witness(self.prop)
        return self._list_with(Verdict.HOLDS if holds else Verdict.VIOLATED)

    def _list_with(self, verdict: Verdict) -> list[Point]:
        return [p for p in self.lattice.points if self.evidence[p].result.verdict is verdict]


class Tolerance(Frozen):
    """The profile of each property of a model, and the checks and states that it took."""

    job: Job
    system: System
    lattice: Lattice
    profiles: tuple[Profile, ...]
    checks: int
    states: int
    interrupted: bool
    surprises: tuple[Surprise, ...] = ()
    #: The profiles of all readings. Those that get a row are among the `profiles` too.
    readings: tuple[Profile, ...] = ()

    @property
    def results(self) -> tuple[Result, ...]:
        """The results at the boundary of each property."""
        return tuple(result for p in self.profiles for _, _, result in p.list_boundary())
