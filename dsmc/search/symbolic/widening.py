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
    name_unknown,
    select_connected,
)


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
        new, old, count = node.region, earlier[-1], len(node.slots)
        equations = (c for c in new.description if c.relation is EQUAL and self._implies(old, c))
        candidates = (*_split_equations(old), *equations, *self._list_type_bounds(node))
        kept = [c for c in candidates if c.form[-1][0] < count and self._implies(new, c)]
        blanks = tuple(map(name_unknown, range(count)))
        for region in self.regions.project(blanks, Condition(tuple(kept), count)):
            if not self.regions.is_covered(region, self.visited[node.shape]):
                super().keep(node._replace(region=region))

    def _implies(self, region: Region, constraint: Constraint) -> bool:
        if constraint in region.description:
            return True
        related = select_connected(region.description, constraint.form)
        return not self._solver.is_satisfiable((*related, constraint.negate()))

    def _list_type_bounds(self, node: Node) -> Iterator[Constraint]:
        for index, of in enumerate(self.shapes.list_blank_types(node.shape)):
            form = name_unknown(index).form
            yield from (Constraint(form, AT_LEAST, of.low), Constraint(form, AT_MOST, of.high))


def _split_equations(region: Region) -> Iterator[Constraint]:
    """Yield the constraints of a region, with two bounds for an equation, as one of them may last."""
    for one in region.description:
        relations = (AT_LEAST, AT_MOST) if one.relation is EQUAL else (one.relation,)
        yield from (one._replace(relation=relation) for relation in relations)
