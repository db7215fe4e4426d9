"""The combinations of fault budgets up to a model's own, and their order."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from itertools import product
from typing import TypeAlias

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE
from dsmc.checker.inputs.fault_lines import list_fault_lines
from dsmc.frontend.compile import program_of
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import describe_clause
from dsmc.frontend.syntax import ast
from dsmc.frontend.variants import JobVariant, derive, set_budget
from dsmc.ir import stmt as s
from dsmc.ir.access import of_property, uses_enabled
from dsmc.ir.faults import FAULTS, FROM_START, MISCONFIGURE, REPLAYING, STOPPING, THROWING
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import Fault, NetworkKind, Program
from dsmc.ir.system import Fairness, Kind, Storage, System

#: One level for each axis.
Point: TypeAlias = tuple[int, ...]
MAX_POINTS = 100_000


class Axis(Frozen):
    """A line of a `faults` block, with one fault for each of its targets.

    Its levels are its budgets. A line without a budget has two: absent and unlimited.
    """

    clause: ast.FaultClause
    faults: tuple[Fault, ...]
    #: Whether the fault can be a branch of an ordinary step, so that its budget can affect `enabled`.
    is_branch: bool
    #: The properties that use `enabled`, if it is such a branch.
    observed_by: frozenset[str] = frozenset()
    #: Whether the mere presence of the line can add steps to runs in which the fault never occurs.
    adds_steps: bool = False

    @property
    def kind(self) -> str:
        """The name of the fault."""
        return self.faults[0].name

    @property
    def is_initial(self) -> bool:
        """Whether the fault is a choice of the initialisation."""
        return FROM_START in self.faults[0].flags

    @property
    def top(self) -> int:
        """The highest level."""
        limit = self.faults[0].limit
        return 1 if limit is None else limit

    def limit(self, level: int) -> int | None:
        """Return the budget at a level; None is unlimited."""
        return None if level and self.faults[0].limit is None else level

    def describe(self, level: int) -> str:
        """Return the line as written, with the budget of this level."""
        return describe_clause(self.clause, level)


class Lattice(Frozen):
    """The product of some axes. `points` lists each point after all those below it."""

    axes: tuple[Axis, ...]
    points: tuple[Point, ...]

    @property
    def top(self) -> Point:
        """The largest budget."""
        return self.points[-1]

    def list_faults(self, point: Point) -> list[tuple[Fault, ...]]:
        """Return the faults of each axis, as the variant at this point has them."""
        by_axis: list[tuple[Fault, ...]] = []
        line_number = 0
        for axis, level in zip(self.axes, point, strict=True):
            if not level:
                by_axis.append(())
                continue
            line_number += 1
            # The targets of one line share a budget, which the number of that line identifies.
            shared = line_number if len(axis.faults) > 1 else 0
            limit = axis.limit(level)
            by_axis.append(
                tuple(replace(fault, limit=limit, shared=shared) for fault in axis.faults)
            )
        return by_axis

    def list_clauses(self, point: Point) -> list[ast.FaultClause]:
        """Return the fault lines for this point."""
        return [
            axis.clause if level == axis.top else set_budget(axis.clause, level)
            for axis, level in zip(self.axes, point, strict=True)
            if level
        ]

    def list_lines(self, point: Point) -> list[str]:
        """Return the lines of the `faults` block for this point."""
        return [axis.describe(n) for axis, n in zip(self.axes, point, strict=True) if n]

    def describe(self, point: Point, separator: str = "; ") -> str:
        """Return the point as text."""
        return separator.join(self.list_lines(point)) or "no faults"

    def find_smallest(self, points: Iterable[Point]) -> tuple[Point, ...]:
        """Return those of the points that have none of the others below them."""
        given = set(points)
        at_or_above = self._close_upwards(given)
        return _sort_points(p for p in given if at_or_above.isdisjoint(_list_just_below(p)))

    def find_largest(self, points: Iterable[Point]) -> tuple[Point, ...]:
        """Return the largest of the points, counting only those for which every point below is given too."""
        given = set(points)
        missing = set(self.points) - given
        without_gap = given - self._close_upwards(missing)
        not_largest = {below for point in without_gap for below in _list_just_below(point)}
        return _sort_points(without_gap - not_largest)

    def _close_upwards(self, points: set[Point]) -> set[Point]:
        """Return the points together with all those above them."""
        closed = set(points)
        for point in self.points:  # one pass is enough, since each comes after those below it
            if not closed.isdisjoint(_list_just_below(point)):
                closed.add(point)
        return closed


def is_within(point: Point, bound: Point) -> bool:
    """Is no level higher than the bound's?"""
    return all(a <= b for a, b in zip(point, bound, strict=True))


def _list_just_below(point: Point) -> Iterator[Point]:
    """Yield the points in which one level is lower by 1: for (2, 1), these are (1, 1) and (2, 0)."""
    for index, level in enumerate(point):
        if level:
            yield (*point[:index], level - 1, *point[index + 1 :])


def _sort_points(points: Iterable[Point]) -> tuple[Point, ...]:
    """Sort points by their total of faults. In a tie, the one with more on earlier lines comes first."""
    return tuple(sorted(sorted(points, reverse=True), key=sum))


def build_lattice(largest: JobVariant) -> Lattice:
    """Return the lattice whose top is the variant's faults. Raises `Mistakes` if it is too large."""
    program = largest.program
    system = largest.system
    branching = set(_find_branching_faults(system))
    using_enabled = frozenset(p.name for p in program.properties if uses_enabled(of_property(p)))
    if uses_enabled([program.within]):  # `explore while` affects every property
        using_enabled = frozenset(prop.name for prop in system.properties)

    axes = []
    for line in list_fault_lines(largest.job):
        is_branch = line.kind in branching
        observed_by = using_enabled if is_branch else frozenset()
        adds_steps = any(_adds_steps(fault, program) for fault in line.faults)
        axes.append(Axis(line.clause, line.faults, is_branch, observed_by, adds_steps))

    if (size := math.prod(axis.top + 1 for axis in axes)) > MAX_POINTS:
        message = f"the fault budgets have {size:,} combinations; the limit is {MAX_POINTS:,}"
        help = "use smaller budgets or fewer faults"
        raise Mistakes((Diagnostic("D725", message, NOWHERE, "", help),))
    return Lattice(tuple(axes), _sort_points(product(*(range(axis.top + 1) for axis in axes))))


def _adds_steps(fault: Fault, program: Program) -> bool:
    """Return whether a run without the fault can have more steps just because it is declared.

    A process takes a step to read a misconfigured constant, and to enter a loop that may throw. And a step
    that would change nothing can change what only the fault needs: the disk, or the signed messages.
    """
    if fault.name == MISCONFIGURE:
        return any(code.processes for code in program.codes)
    if fault.name in THROWING:
        code = (st for block in code_of(procs(program)) for st in s.walk(block))
        may_throw = (st for st in code if isinstance(st, s.Labelled) and st.label == fault.label)
        return any(isinstance(st, s.While | s.For | s.Loop) for st in s.walk(tuple(may_throw)))
    buffering_roles = (v.owner for v in program.variables if v.storage is Storage.BUFFERED)
    loses_buffer = fault.name in STOPPING and fault.role in buffering_roles
    return REPLAYING in fault.flags or loses_buffer


def _find_branching_faults(system: System) -> Iterator[str]:
    """Yield the names of the faults that are a branch inside some other step.

    Most faults are optional steps of their own. The exceptions are throws in atomic code, and crashes in the
    handler of a synchronous message.
    """
    for action in system.actions:
        # A step that only a fault unblocks has the kind of a fault step, but names no fault.
        is_fault = action.origin.kind is Kind.FAULT and action.origin.fault
        is_optional_fault = is_fault and action.fairness is Fairness.NONE
        if not is_optional_fault:
            yield from (st.kind for st in s.find_all(action.body, s.Mark) if st.kind in FAULTS)


def add_default_faults(job: Job) -> Job:
    """Allow one crash and one restart per role, and one of each message fault. Raises `Mistakes`."""
    program = program_of(job)
    if not program.roles:
        message = "the spec has no roles, so no default fault applies to it"
        help = 'name the faults, as in `--up-to "fail LABEL at most 1"`'
        raise Mistakes((Diagnostic("D725", message, NOWHERE, "", help),))
    faults = [f"{kind} {role.name}" for role in program.roles for kind in ("crash", "restart")]
    networks = {message.network for message in program.messages}
    if networks - {NetworkKind.SYNCHRONOUS}:
        faults += ["lose", "duplicate"]
    if NetworkKind.FIFO in networks:
        faults.append("reorder")
    limited = derive(job, faults=[f"{fault} at most 1" for fault in faults]).job
    return replace(limited, expectations=job.expectations)
