"""Operations on the sets of values that regions and conditions describe.

Z3 may leave a query open, or the work may run out. Each operation then gives the answer from which no value
can be concluded to be good.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from contextlib import suppress

from dsmc.backends.symbolic.paths import Condition
from dsmc.base.work import is_out_of_work
from dsmc.search.symbolic.regions import Region, Regions
from dsmc.search.symbolic.rest import has_rest
from dsmc.search.symbolic.shapes import Slots
from dsmc.smt.linear.constraints import Constraint
from dsmc.smt.linear.exclusions import Exclusion, exclude_solutions
from dsmc.smt.linear.solver import LinearSolver, OpenQueryError

#: The budget for a query with products about a cover.
_COVER_WORK = 0.05


class ValueSets:
    """Projects, narrows and compares the regions of one search."""

    def __init__(self, solver: LinearSolver, regions: Regions) -> None:
        self._solver = solver
        self._regions = regions
        self._exclusions: dict[Region, list[Exclusion]] = {}

    def project(self, slots: Slots, condition: Condition) -> list[Region]:
        """Return the regions of some slots under a condition, or none if a query stays open."""
        with suppress(OpenQueryError):
            return self._regions.project(slots, condition)
        return []

    def narrow(
        self, condition: Condition, facts: Collection[Constraint | bool], new_unknowns: int = 0
    ) -> Condition | None:
        """Add some facts to a condition. Return None unless the result has a solution."""
        if any(fact is False for fact in facts):
            return None
        added = [fact for fact in facts if isinstance(fact, Constraint)]
        if not added:
            return condition
        if is_out_of_work():
            return None

        constraints = (*condition.constraints, *added)
        with suppress(OpenQueryError):
            if self._solver.is_satisfiable(constraints):
                return Condition(constraints, condition.fresh + new_unknowns)
        return None

    def is_covered(self, region: Region, others: Collection[Region]) -> bool:
        """Return True only if each value of a region is in one of the others.

        Unlike `Regions.is_covered`, it lets the hidden unknowns of the others have any value. So it can tell
        that the even and the odd numbers cover a range.
        """
        if region in others or self._regions.is_covered(region, others):
            return True
        if not any(other.size > len(other.slots) for other in others):
            return False  # there is no hidden unknown
        if is_out_of_work():
            return False
        with suppress(OpenQueryError), self._solver.hurry(_COVER_WORK):
            return not has_rest(self._solver, Condition(region.description), self.exclude(others))
        return False

    def exclude(self, regions: Iterable[Region]) -> list[Exclusion]:
        """Return the facts which say that the values of the blanks are in none of some regions."""
        facts = []
        for region in regions:
            if region not in self._exclusions:
                blanks = range(len(region.slots))
                self._exclusions[region] = list(exclude_solutions(region.description, blanks))
            facts += self._exclusions[region]
        return facts
