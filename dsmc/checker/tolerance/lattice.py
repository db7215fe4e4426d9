"""The combinations of fault budgets up to a model's own, and their order."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from itertools import product
from typing import TypeAlias

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import COMMAND_LINE, NOWHERE, Source
from dsmc.checker.configuration import describe_clause, list_fault_clauses
from dsmc.frontend.compile import program_of
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from dsmc.ir.access import of_property, uses_enabled
from dsmc.ir.faults import FAULTS
from dsmc.ir.protocol import Fault, NetworkKind, Program
from dsmc.ir.stmt import Mark, walk
from dsmc.ir.system import Fairness, Kind, System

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

    @property
    def kind(self) -> str:
        """The name of the fault."""
        return self.faults[0].name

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

    def list_faults(self, point: Point) -> Iterator[Fault]:
        """Yield every fault with its budget at this point, even if that is zero."""
        for axis, level in zip(self.axes, point, strict=True):
            yield from (replace(fault, limit=axis.limit(level)) for fault in axis.faults)

    def list_lines(self, point: Point) -> list[str]:
        """Return the lines of the `faults` block for this point."""
        return [axis.describe(n) for axis, n in zip(self.axes, point, strict=True) if n]

    def describe(self, point: Point, separator: str = "; ") -> str:
        """Return the point as text."""
        return separator.join(self.list_lines(point)) or "no faults"

    def find_smallest(self, points: Iterable[Point]) -> tuple[Point, ...]:
        """Return those of the points that have none of the others below them."""
        given = set(points)
        upper = self._close_upwards(given)
        return _sort(p for p in given if upper.isdisjoint(_step_down(p)))

    def find_largest(self, points: Iterable[Point]) -> tuple[Point, ...]:
        """Return the maximal points among those that are given along with all points below them."""
        given = set(points)
        lower = given - self._close_upwards(set(self.points) - given)
        return _sort(lower - {below for p in lower for below in _step_down(p)})

    def _close_upwards(self, points: set[Point]) -> set[Point]:
        closed = set(points)
        for point in self.points:
            if not closed.isdisjoint(_step_down(point)):
                closed.add(point)
        return closed


def is_within(point: Point, bound: Point) -> bool:
    """Is no level higher than the bound's?"""
    return all(a <= b for a, b in zip(point, bound, strict=True))


def _step_down(point: Point) -> Iterator[Point]:
    return ((*point[:i], n - 1, *point[i + 1 :]) for i, n in enumerate(point) if n)


def _sort(points: Iterable[Point]) -> tuple[Point, ...]:
    """Fewer faults first, then in the order of the lines."""
    return tuple(sorted(sorted(points, reverse=True), key=sum))


def build_lattice(job: Job, program: Program, system: System) -> Lattice:
    """Return the lattice whose top is the job's faults. Raises `Mistakes` if it is too large."""
    axes, branching = [], set(_find_branching_faults(system))
    observers = frozenset(p.name for p in program.properties if uses_enabled(of_property(p)))
    if uses_enabled([program.within]):
        observers = frozenset(prop.name for prop in system.properties)
    rest = program.faults  # in the order of their lines
    for clause in list_fault_clauses(job):
        count = sum(fault.shared == rest[0].shared for fault in rest) if rest[0].shared else 1
        faults, rest = rest[:count], rest[count:]
        is_branch = faults[0].name in branching
        axes.append(Axis(clause, faults, is_branch, observers if is_branch else frozenset()))
    if (size := math.prod(axis.top + 1 for axis in axes)) > MAX_POINTS:
        message = f"the fault budgets have {size:,} combinations; the limit is {MAX_POINTS:,}"
        help = "use smaller budgets or fewer faults"
        raise Mistakes((Diagnostic("D725", message, NOWHERE, "", help),))
    return Lattice(tuple(axes), _sort(product(*(range(axis.top + 1) for axis in axes))))


def _find_branching_faults(system: System) -> Iterator[str]:
    """Yield the names of the faults that occur inside steps other than unfair fault steps.

    These are throws in atomic code, and crashes in the handler of a synchronous message.
    """
    for action in system.actions:
        # A step that only a fault unblocks has the kind of a fault step, but names no fault.
        is_fault = action.origin.kind is Kind.FAULT and action.origin.fault
        if not is_fault or action.fairness is not Fairness.NONE:
            yield from (
                st.kind for st in walk(action.body) if isinstance(st, Mark) and st.kind in FAULTS
            )


def replace_faults(job: Job, faults: ast.Faults) -> Job:
    """Return the job with another `faults` block."""
    return replace(job, instance=replace(job.instance, faults=faults))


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
    lines = "".join(f"{fault} at most 1\n" for fault in faults)
    (block,) = parse(Source(COMMAND_LINE, f"faults {{\n{lines}}}")).file.items
    assert isinstance(block, ast.Faults)
    return replace_faults(job, block)
