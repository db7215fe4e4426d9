"""The regions of symbolic states, and whether some of them cover another.

Many states with different shapes have the same region. So each region exists once, and what is derived
from it is cached.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable
from contextlib import suppress

from dsmc.backends.symbolic.paths import Condition
from dsmc.base.work import add_work
from dsmc.search.symbolic.shapes import Slots
from dsmc.smt.linear.constraints import (
    UNBOUNDED,
    Constraint,
    collect_intervals,
    estimate_interval,
    list_unknowns,
)
from dsmc.smt.linear.projection import Polyhedron, project
from dsmc.smt.linear.solver import Exclusion, LinearSolver, OpenQueryError

#: The work of projecting one constraint or slot, and of comparing two regions without Z3.
_PROJECTING, _COMPARING = 2e-5, 1e-5


class _Overlap(enum.Enum):
    """What the intervals of two regions show about them."""

    APART = enum.auto()
    INSIDE = enum.auto()
    UNCLEAR = enum.auto()


class Region:
    """The values that the blanks of a symbolic state may have. Regions are compared by identity."""

    __slots__ = ("condition", "description", "intervals", "number", "overlaps", "slots", "tidied")

    def __init__(self, polyhedron: Polyhedron, number: int) -> None:
        self.number, self.slots = number, polyhedron.slots
        #: The constraints in which unknown `i` stands for blank `i`. Higher unknowns are hidden.
        self.description = polyhedron.describe()
        self.intervals = collect_intervals(self.description)
        fresh = max(list_unknowns(self.description), default=-1) + 1
        self.condition = Condition(polyhedron.constraints, max(fresh, len(self.slots)))
        self.overlaps: dict[Region, _Overlap] = {}
        self.tidied: Region | None = None


class Regions:
    """Makes and compares the regions of one search."""

    def __init__(self, solver: LinearSolver) -> None:
        self._solver = solver
        self._regions: dict[Polyhedron, Region] = {}
        self._covered: dict[tuple[Region, ...], bool] = {}

    def _intern(self, polyhedron: Polyhedron) -> Region:
        if (region := self._regions.get(polyhedron)) is None:
            region = self._regions[polyhedron] = Region(polyhedron, len(self._regions))
        return region

    def project(self, slots: Slots, condition: Condition) -> list[Region]:
        """Return regions whose union has exactly the values that the slots take under a condition."""
        regions: list[Region] | None = condition.known.get((Region, slots))
        if regions is None:
            add_work(_PROJECTING * (len(slots) + len(condition.constraints)))
            parts = project(slots, condition.constraints)
            if len(parts) > 1:
                parts = [part for part in parts if self._solver.is_satisfiable(part.constraints)]
            regions = condition.known[Region, slots] = list(map(self._intern, parts))
        return regions

    def tidy(self, region: Region) -> Region:
        """Return the same values without redundant constraints, which would multiply in later steps."""
        if region.tidied is None:
            constraints = region.condition.constraints
            with suppress(OpenQueryError):
                constraints = self._solver.drop_implied(constraints)
            region.tidied = self._intern(Polyhedron(region.slots, constraints))
            region.tidied.tidied = region.tidied
        return region.tidied

    def is_covered(self, region: Region, others: Iterable[Region]) -> bool:
        """Return True only if each value of a region is in one of the others.

        Hidden unknowns are matched by their numbers. That needs no quantifier, but may miss a cover.
        """
        overlaps, unclear = region.overlaps, []
        for other in others:
            if (overlap := overlaps.get(other)) is None:
                overlap = overlaps[other] = _compare(region, other)
            if overlap is _Overlap.INSIDE:
                return True
            if overlap is _Overlap.UNCLEAR:
                unclear.append(other)
        if not unclear:
            return False
        key = (region, *unclear)
        if key not in self._covered:
            outside: list[Constraint | Exclusion] = [Exclusion(o.description) for o in unclear]
            self._covered[key] = False
            with suppress(OpenQueryError):
                self._covered[key] = not self._solver.has_solution([*region.description, *outside])
        return self._covered[key]


def _compare(region: Region, other: Region) -> _Overlap:
    add_work(_COMPARING)
    is_inside = True
    for form, wanted in other.intervals.items():
        own = region.intervals.get(form, UNBOUNDED)
        low, high = own.low, own.high
        if len(form) > 1:
            implied = estimate_interval(form, region.intervals)
            low, high = max(low, implied.low), min(high, implied.high)
        if high < wanted.low or low > wanted.high:
            return _Overlap.APART
        if is_inside:
            excluded = (value for value in wanted.excluded if low <= value <= high)
            is_inside = wanted.low <= low and high <= wanted.high and own.excluded >= {*excluded}
    return _Overlap.INSIDE if is_inside else _Overlap.UNCLEAR
