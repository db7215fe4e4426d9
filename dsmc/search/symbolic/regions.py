"""The regions of symbolic states, and whether some of them cover another.

Many states with different shapes have the same region. So each region exists once, and what is derived
from it is cached.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import NamedTuple

from dsmc.backends.symbolic.paths import Condition
from dsmc.base.caching import cached_property
from dsmc.base.work import add_work
from dsmc.search.symbolic.shapes import Slots
from dsmc.smt.linear.constraints import (
    UNBOUNDED,
    Constraint,
    Form,
    Interval,
    collect_intervals,
    estimate_interval,
    has_product,
    is_nonlinear,
    list_unknowns,
    name_unknown,
    select_connected,
    unpack_form,
)
from dsmc.smt.linear.disequalities import list_many_disequalities
from dsmc.smt.linear.exclusions import Exclusion
from dsmc.smt.linear.projection import Polyhedron, project
from dsmc.smt.linear.solver import LinearSolver, OpenQueryError

#: The work of projecting one constraint or slot, and of comparing two regions without Z3.
_PROJECTING, _COMPARING = 2e-5, 1e-5
#: The `effort` of such a comparison, and of one by Z3 that has products.
_WITHOUT_SOLVER, _WITH_PRODUCTS = 0.05, 50
#: The work for a query with products whose answer can only save states or constraints.
_OPTIONAL_WORK = 0.05


class _Overlap(enum.Enum):
    """What the intervals of two regions show about them."""

    APART = enum.auto()
    INSIDE = enum.auto()
    UNCLEAR = enum.auto()


class _Core(NamedTuple):
    """A part of the projection onto the distinct terms of a state, and the condition for its constraints."""

    part: Polyhedron
    condition: Condition


class Region:
    """The values that the blanks of a symbolic state may have: those of the `slots` under a condition.

    Regions that differ only in their constants, or in how often a value occurs, share the condition and
    all that is cached there. They are compared by identity.
    """

    def __init__(self, slots: Slots, condition: Condition, number: int) -> None:
        self.slots, self.condition, self.number = slots, condition, number
        self.overlaps: dict[Region, _Overlap] = {}
        self.tidied: Region | None = None
        #: Values of the unknowns of the `description` that were outside other regions.
        self.witnesses: list[Sequence[int]] = []

    @cached_property
    def description(self) -> tuple[Constraint, ...]:
        """The constraints in which unknown `i` stands for blank `i`. Higher unknowns are hidden."""
        numbers: dict[int, int] = {}
        for index, slot in enumerate(self.slots):
            if slot.form and slot == name_unknown(unpack_form(slot.form)[0]):
                numbers.setdefault(slot.form[0][0], index)
        used = list_unknowns(self.condition.constraints).union(
            *(unpack_form(slot.form) for slot in self.slots)
        )
        numbers |= {u: len(self.slots) + n for n, u in enumerate(sorted(used - numbers.keys()))}
        renamed = (one.rename(numbers) for one in self.condition.constraints)
        return Polyhedron(
            tuple(slot.rename(numbers) for slot in self.slots), tuple(renamed)
        ).describe()

    @cached_property
    def size(self) -> int:
        """One more than the highest unknown of the description."""
        return max(list_unknowns(self.description), default=-1) + 1

    def excludes(self, witness: Sequence[int]) -> bool:
        """Return whether the description is false of some values. Missing ones are zero."""
        values = (*witness, *[0] * (self.size - len(witness)))
        return not all(one.is_true_of(values) for one in self.description)

    @cached_property
    def has_products(self) -> bool:
        """Whether it multiplies unknowns."""
        return is_nonlinear(self.description)

    @cached_property
    def intervals(self) -> dict[Form, Interval]:
        """What the description leaves for each of its forms."""
        return collect_intervals(self.description)


class Regions:
    """Makes and compares the regions of one search."""

    def __init__(self, solver: LinearSolver) -> None:
        self._solver = solver
        self._conditions: dict[tuple[tuple[Constraint, ...], int], Condition] = {}
        self._regions: dict[tuple[Slots, Condition], Region] = {}
        self._projected: dict[tuple[Slots, Condition], list[Region]] = {}
        self._cores: dict[tuple[Slots, Condition], list[_Core]] = {}
        self._tidied: dict[Condition, Condition] = {}
        self._covered: dict[tuple[Region, ...], bool] = {}
        #: The effort of `is_covered` so far. A region that is passed to Z3 counts as 1.
        self.effort = 0.0

    def _get_condition(self, constraints: tuple[Constraint, ...], fresh: int) -> Condition:
        return self._conditions.setdefault((constraints, fresh), Condition(constraints, fresh))

    def get_region(self, slots: Slots, condition: Condition) -> Region:
        """Return the one region with these slots and this condition."""
        if (region := self._regions.get((slots, condition))) is None:
            region = self._regions[slots, condition] = Region(slots, condition, len(self._regions))
        return region

    def project(self, slots: Slots, condition: Condition) -> list[Region]:
        """Return regions whose union has exactly the values that the slots take under a condition."""
        if (regions := self._projected.get((slots, condition))) is None:
            terms, regions = _list_terms(slots, condition), []
            for part, projected in self._project_terms(terms, condition):
                new = dict(zip(terms, part.slots, strict=True))
                regions.append(self.get_region(tuple([new.get(s, s) for s in slots]), projected))
            self._projected[slots, condition] = regions
        return regions

    def _project_terms(self, terms: Slots, condition: Condition) -> list[_Core]:
        if (cores := self._cores.get((terms, condition))) is None:
            add_work(_PROJECTING * (len(terms) + len(condition.constraints)))
            parts = project(terms, _drop_unrelated(condition.constraints, terms))
            if len(parts) > 1:
                parts = [part for part in parts if self._solver.is_satisfiable(part.constraints)]
            cores = self._cores[terms, condition] = [
                _Core(part, self._get_condition(part.constraints, part.count_unknowns()))
                for part in parts
            ]
        return cores

    def trace_hidden(self, slots: Slots, condition: Condition, region: Region) -> dict[int, int]:
        """Return the unknown of a condition that each hidden one of its projection has come from.

        The result is empty if the region is no such projection.
        """
        terms = _list_terms(slots, condition)
        cores = self._project_terms(terms, condition)
        for own, core in zip(self.project(slots, condition), cores, strict=True):
            if region in (own, own.tidied):
                return dict(enumerate(core.part.sources, len(terms)))
        return {}

    def tidy(self, region: Region) -> Region:
        """Return the same values without redundant constraints, which would multiply in later steps."""
        condition = region.condition
        if condition not in self._tidied:
            constraints = condition.constraints
            with suppress(OpenQueryError), self._solver.hurry(_OPTIONAL_WORK):
                constraints = self._solver.drop_implied(constraints)
            tidied = self._tidied[condition] = self._get_condition(constraints, condition.fresh)
            self._tidied[tidied] = tidied
        region.tidied = self.get_region(region.slots, self._tidied[condition])
        return region.tidied

    def is_covered(self, region: Region, others: Iterable[Region]) -> bool:
        """Return True only if each value of a region is in one of the others.

        Hidden unknowns are matched by their numbers. That needs no quantifier, but may miss a cover.
        """
        overlaps, unclear = region.overlaps, []
        for other in others:
            if (overlap := overlaps.get(other)) is None:
                overlap = overlaps[other] = _compare(region, other)
                self.effort += _WITHOUT_SOLVER
            if overlap is _Overlap.INSIDE:
                return True
            if overlap is _Overlap.UNCLEAR:
                unclear.append(other)
        if not unclear:
            return False
        key = (region, *unclear)
        if key not in self._covered:
            self._covered[key] = False
            has_products = any(one.has_products for one in key)
            self.effort += len(unclear) * (_WITH_PRODUCTS if has_products else 1)
            with suppress(OpenQueryError), self._solver.hurry(_OPTIONAL_WORK):
                self._covered[key] = not self._has_witness(region, unclear)
        return self._covered[key]

    def _has_witness(self, region: Region, others: Sequence[Region]) -> bool:
        """Return whether a value of a region is outside all others. Z3's earlier answers are tried first."""
        facts: list[Constraint | Exclusion] = [*region.description]
        facts += (Exclusion(one.description) for one in others)
        if any(one.has_products for one in (region, *others)):
            return self._solver.has_solution(facts)
        add_work(_COMPARING * len(region.witnesses))
        if any(all(one.excludes(known) for one in others) for known in region.witnesses):
            return True
        found = self._solver.minimise(facts, list(map(name_unknown, range(region.size))), count=0)
        if found is not None:
            region.witnesses.append(found)
        return found is not None


def _list_terms(slots: Slots, condition: Condition) -> Slots:
    """Return the distinct terms, in the order in which a projection numbers them.

    The many distinct values of a history end a state. If they come first, then states whose variables hold
    different ones of them share a condition.
    """
    ordered = slots[::-1] if list_many_disequalities(condition.constraints) else slots
    return tuple(dict.fromkeys([slot for slot in ordered if slot.form]))


def _drop_unrelated(constraints: Sequence[Constraint], terms: Slots) -> Sequence[Constraint]:
    """Leave out the products that have nothing to do with some terms, as projection would keep them.

    The constraints must be satisfiable.
    """
    if not is_nonlinear(constraints):
        return constraints
    return select_connected(constraints, tuple(sorted(item for t in terms for item in t.form)))


def _compare(region: Region, other: Region) -> _Overlap:
    add_work(_COMPARING)
    is_inside = True
    for form, wanted in other.intervals.items():
        own = region.intervals.get(form, UNBOUNDED)
        low, high = own.low, own.high
        if len(form) > 1 or has_product(form):
            implied = estimate_interval(form, region.intervals)
            low, high = max(low, implied.low), min(high, implied.high)
        if high < wanted.low or low > wanted.high:
            return _Overlap.APART
        if is_inside:
            excluded = (value for value in wanted.excluded if low <= value <= high)
            is_inside = wanted.low <= low and high <= wanted.high and own.excluded >= {*excluded}
    return _Overlap.INSIDE if is_inside else _Overlap.UNCLEAR
