"""Over-approximates the regions of a loop that would take too many rounds to close.

A clock that advances by at most an hour reaches a new interval in each of millions of rounds. Widening
keeps only the constraints that the rounds have in common. The result has every reachable state and perhaps
others, so a search with it can prove a property, but its hits show nothing.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.backends.symbolic.machine import SymbolicMachine
from dsmc.backends.symbolic.paths import Condition
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.symbolic.regions import Region
from dsmc.search.symbolic.store import Node, Store
from dsmc.smt.linear.constraints import (
    AT_LEAST,
    AT_MOST,
    EQUAL,
    Constraint,
    Linear,
    constrain,
    estimate_product,
    is_nonlinear,
    list_unknowns,
    name_unknown,
    select_connected,
    unpack_form,
)
from dsmc.smt.linear.products import UNKNOWNS, list_factors

#: For so many rounds of a loop, a region only loses its hidden factors. That may be enough to close it.
_GENTLE_ROUNDS = 8


class WideningStore(Store):
    """Stores a larger region in place of one that a loop has produced."""

    def __init__(self, machine: SymbolicMachine, symmetric: tuple[Symmetric, ...]) -> None:
        super().__init__(machine, symmetric)
        self._solver = machine.explorer.solver

    def keep(self, node: Node) -> None:
        """See `Store`. The region that is stored has only constraints that the node's region implies."""
        earlier = [
            other.region for other in node.list_ancestors()[:-1] if other.shape == node.shape
        ]
        if not earlier:
            super().keep(node)
            return
        is_early = len(earlier) <= _GENTLE_ROUNDS and node.region.has_products
        kept = _forget_factors(node.region) if is_early else None
        if kept is None or is_nonlinear(kept):
            kept = self._list_common(node, earlier[-1])
        blanks = tuple(map(name_unknown, range(len(node.slots))))
        for region in self.regions.project(blanks, Condition(tuple(kept), len(blanks))):
            if not self.regions.is_covered(region, self.visited[node.shape]):
                super().keep(node._replace(region=region))

    def _list_common(self, node: Node, old: Region) -> list[Constraint]:
        """Return constraints on the blanks that hold for a state and for an earlier region of its shape."""
        new, count = node.region, len(node.slots)
        equations = (c for c in new.description if c.relation is EQUAL and self._implies(old, c))
        candidates = (*_split_equations(old), *equations, *self._list_type_bounds(node))
        return [c for c in candidates if max(unpack_form(c.form)) < count and self._implies(new, c)]

    def _implies(self, region: Region, constraint: Constraint) -> bool:
        if constraint in region.description:
            return True
        related = select_connected(region.description, constraint.form)
        return not self._solver.is_satisfiable((*related, constraint.negate()))

    def _list_type_bounds(self, node: Node) -> Iterator[Constraint]:
        for index, of in enumerate(self.shapes.list_blank_types(node.shape)):
            form = name_unknown(index).form
            yield from (Constraint(form, AT_LEAST, of.low), Constraint(form, AT_MOST, of.high))


def _forget_factors(region: Region) -> list[Constraint]:
    """Describe a region in which each product of hidden unknowns can be any integer between its bounds."""
    count, description = len(region.slots), region.description
    numbers = (number for one in description for number, _ in one.form)
    products = {n for n in numbers if n > UNKNOWNS and min(list_factors(n)) >= count}
    fresh = {n: u for u, n in enumerate(sorted(products), max(list_unknowns(description)) + 1)}
    constraints = []
    for one in description:
        form = tuple(sorted((fresh.get(number, number), weight) for number, weight in one.form))
        renamed = constrain(Linear(form, -one.bound), one.relation)
        assert isinstance(renamed, Constraint)
        constraints.append(renamed)
    for product, unknown in fresh.items():
        bounds = estimate_product(product, region.intervals)
        constraints += bounds.list_constraints(name_unknown(unknown).form)
    return constraints


def _split_equations(region: Region) -> Iterator[Constraint]:
    """Yield the constraints of a region, with two bounds for an equation, as one of them may last."""
    for one in region.description:
        relations = (AT_LEAST, AT_MOST) if one.relation is EQUAL else (one.relation,)
        yield from (one._replace(relation=relation) for relation in relations)
