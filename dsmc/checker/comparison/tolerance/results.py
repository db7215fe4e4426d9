"""The verdicts over a lattice of budgets, and the boundary between them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import product

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen
from dsmc.checker.comparison.tolerance.lattice import Axis, Lattice, Point, is_within
from dsmc.checker.ledger import is_witness
from dsmc.checker.results import Result, Surprise
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import CUT_OFF
from dsmc.frontend.lower.build import Budget
from dsmc.frontend.project import Job
from dsmc.frontend.readings import StatedReading
from dsmc.ir import system as y
from dsmc.ir.faults import Trait, list_faults
from dsmc.ir.system import Property, System
from dsmc.traces.model import Trace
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


# ---------------------------------------------------------------- inference
# What a verdict at one budget implies for other budgets. See docs/design/analyses.md.


def _find_monotone_range(name: str, axis: Axis, level: int) -> tuple[int, int]:
    """Return the lowest and highest budget of one fault to which a verdict at `level` may carry over.

    Within that range, a larger budget only adds runs, and so keeps every counterexample and witness.
    """
    if axis.kind not in list_faults(Trait.MONOTONE) or name in axis.observed_by:
        return level, level
    if axis.adds_steps:
        # Declaring the fault at all changes the runs, so 0 cannot be compared with the other budgets.
        return (1, axis.top) if level else (0, 0)
    return 0, axis.top


def list_implied(lattice: Lattice, point: Point, result: Result) -> Iterator[Point]:
    """Yield the points that must have the same verdict as this one, including itself."""
    if result.verdict is Verdict.UNKNOWN:
        return iter([point])
    holds = result.verdict is Verdict.HOLDS
    has_run = holds if is_witness(result.prop) else not holds  # a witness or a counterexample
    trace = None if _may_omit_loss(result.prop) else result.trace
    used = _count_used(lattice, point, trace) if trace else point
    name = result.reading.subject if result.reading else result.name
    ranges = []
    for axis, level, least in zip(lattice.axes, point, used, strict=True):
        lowest, highest = _find_monotone_range(name, axis, level)
        if has_run:  # the run exists under every budget that covers its faults
            ranges.append(range(max(lowest, least), highest + 1))
        else:  # a smaller budget adds no run
            ranges.append(range(lowest, level + 1))
    return product(*ranges)


def may_cut_off(lattice: Lattice, prop: y.Property, point: Point, implied: Point) -> bool:
    """Return whether a further fault at an implied point could hide a run that was found at a point.

    A range error skips the remaining choices of its action, or of the initialisation. So a fault that
    is one of those choices can remove steps in which it does not occur. And a run cannot end in a
    state where any step has a range error.
    """
    may_end = isinstance(prop, (*y.AT_REST, y.Temporal))
    return any(
        level > checked and (may_end or axis.is_branch or axis.is_initial)
        for axis, checked, level in zip(lattice.axes, point, implied, strict=True)
    )


def _may_omit_loss(prop: y.Property) -> bool:
    """Return whether a property is a scenario with a `lose` step, whose trace may not count every loss.

    That step can lose a copy of a message, which the trace does not show.
    """
    if not isinstance(prop, y.Scenario):
        return False
    return any(
        isinstance(line, y.Take) and (line.sort, line.name) == ("fault", "lose")
        for line in prop.steps
    )


def _count_used(lattice: Lattice, point: Point, trace: Trace) -> Point:
    """Return how much of each fault budget a run needs. The run was found with the budgets of `point`.

    That is how far the budget's counter falls from the first state to the last. Where the counter may not
    tell, the whole budget is assumed, which is safe because the run then decides fewer points.
    """
    counters = []  # for each axis, the name of the variable that holds its remaining budget
    for faults in lattice.list_faults(point):
        variables = Budget(faults[0], set()).variables if faults else ()
        counters.append(variables[0].name if variables else "")
    ends_within_step = len(trace.states) < len(trace.steps)  # the last step has no resulting state
    is_interrupted = any(step.is_interrupted for step in trace.steps)
    used = list(point)
    for index, (axis, counter) in enumerate(zip(lattice.axes, counters, strict=True)):
        # A step that a crash interrupts may be enabled only by a later fault, which it never spends.
        if axis.is_branch or (axis.faults[0].label and is_interrupted):
            is_exact = not ends_within_step and not any(step.crashed for step in trace.steps)
        else:
            is_exact = not (ends_within_step and trace.steps[-1].fault)
        is_exact = is_exact and counters.count(counter) == 1  # no other axis has this counter
        if is_exact and trace.states and trace.states[0].get(counter) == point[index]:
            used[index] -= trace.states[-1][counter]
    return tuple(used)
