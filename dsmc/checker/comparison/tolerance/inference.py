"""What a verdict at one budget implies for other budgets. See docs/design/analyses.md."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product

from dsmc.checker.comparison.tolerance.lattice import Axis, Lattice, Point
from dsmc.checker.ledger import is_witness
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.lower.build import Budget
from dsmc.ir import system as y
from dsmc.ir.faults import Trait, list_faults
from dsmc.traces.model import Trace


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
