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


def _find_comparable(prop: y.Property, axis: Axis, level: int) -> tuple[int, int]:
    """Return the ends of the range around a level in which a larger budget keeps every deciding run."""
    if axis.kind not in list_faults(Trait.MONOTONE) or prop.name in axis.observed_by:
        return level, level
    if axis.adds_steps:
        return (1, axis.top) if level else (0, 0)
    return 0, axis.top


def list_implied(lattice: Lattice, point: Point, result: Result) -> Iterator[Point]:
    """Yield the points that must have the same verdict as this one, including itself."""
    if result.verdict is Verdict.UNKNOWN:
        return iter([point])
    holds = result.verdict is Verdict.HOLDS
    has_run = holds if is_witness(result.prop) else not holds
    trace = None if _may_omit_loss(result.prop) else result.trace
    used = _count_used(lattice, point, trace) if trace else point
    ranges = []
    for axis, level, least in zip(lattice.axes, point, used, strict=True):
        lowest, highest = _find_comparable(result.prop, axis, level)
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
    """Return whether a trace may lack a loss: that of a copy, which a scenario's line can strike."""
    if not isinstance(prop, y.Scenario):
        return False
    return any(
        isinstance(line, y.Take) and (line.sort, line.name) == ("fault", "lose")
        for line in prop.steps
    )


def _count_used(lattice: Lattice, point: Point, trace: Trace) -> Point:
    """Read from the budget counters how much a run spends. If in doubt, it spends everything."""
    counters = []
    for faults in lattice.list_faults(point):
        variables = Budget(faults[0], set()).variables if faults else ()
        counters.append(variables[0].name if variables else "")
    is_cut = len(trace.states) < len(trace.steps)  # the last step has no resulting state
    is_interrupted = any(step.is_interrupted for step in trace.steps)
    used = list(point)
    for index, (axis, counter) in enumerate(zip(lattice.axes, counters, strict=True)):
        # A step that a crash interrupts may be enabled only by a later fault, which it never spends.
        if axis.is_branch or (axis.faults[0].label and is_interrupted):
            is_exact = not is_cut and not any(step.crashed for step in trace.steps)
        else:
            is_exact = not (is_cut and trace.steps[-1].fault)
        is_exact = is_exact and counters.count(counter) == 1
        if is_exact and trace.states and trace.states[0].get(counter) == point[index]:
            used[index] -= trace.states[-1][counter]
    return tuple(used)
