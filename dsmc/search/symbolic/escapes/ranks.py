"""Counts a value as good if work leads from it to a lower *rank*.

Example: each round pays 1 of a debt of up to a billion. Going backwards from a debt of 0 would give one piece
for each amount. But every state with a debt leads to one with a lower debt, and that cannot go on forever.

If every state leads to a good value or to a lower rank, then every state is good. This needs that:

1. *all* states do so, in a set that is closed under steps. For a part of them, a lower rank shows nothing;
2. the rank has a least value, which it has since there are finitely many shapes, and their blanks have types;
3. the rank is the same for symmetric states, since an edge may permute its target (`measure_rank`);
4. the way to the edge that lowers the rank does not raise it (`descend`).

A second rank may break the ties of the first. It is followed only along edges that keep the first as it is.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from dsmc.backends.symbolic.paths import Condition
from dsmc.search.symbolic.escapes.backward import GoodValues
from dsmc.search.symbolic.escapes.edges import Edge, Place, WorkEdges
from dsmc.search.symbolic.shapes import Shape, Shapes, Slots
from dsmc.smt.linear.constraints import AT_LEAST, AT_MOST, EQUAL, Linear, Relation, constrain


class Rank(NamedTuple):
    """The sum of the blanks in some variables, which are given by their indices."""

    variables: tuple[int, ...]
    #: With -1, a rising sum is a falling rank.
    sign: int


class Descent(NamedTuple):
    """The values that lead to a good one, or to a lower rank."""

    values: GoodValues
    #: Whether some edge raises the rank. Such an edge is lost to any rank that breaks the ties of this one.
    may_rise: bool


def list_ranks(work: WorkEdges, places: Iterable[Place]) -> list[Rank]:
    """Return each variable with blanks in some states, and then all together: first falling, then rising."""
    variable_count = len(work.machine.system.variables)
    wide = set()
    for shape, region in places:
        pieces = work.store.shapes.cut(shape, region.slots)
        wide |= {variable for variable in range(variable_count) if pieces[variable].slots}

    groups: list[tuple[int, ...]] = [(variable,) for variable in sorted(wide)]
    if len(wide) > 1:
        groups.append(tuple(sorted(wide)))
    return [Rank(group, sign) for sign in (1, -1) for group in groups]


def measure_rank(rank: Rank, shapes: Shapes, shape: Shape, slots: Slots) -> Linear:
    """Return the rank of a state. A symmetry only moves blanks within a variable, so it keeps that sum."""
    pieces = shapes.cut(shape, slots)
    total = Linear(())
    for variable in rank.variables:
        for slot in pieces[variable].slots:
            total = total.plus(slot, rank.sign)
    return total


def descend(work: WorkEdges, known: GoodValues, rank: Rank) -> Descent | None:
    """Add to a copy of some values those that lead to a lower rank. Return None if no edge lowers it."""
    lowering: list[tuple[Place, Condition]] = []
    keeping: list[Edge] = []
    may_rise = False
    for edge in known.list_open_edges():
        change = _measure_change(rank, work.store.shapes, edge)
        if lower := _require(work, edge, change, AT_MOST, -1):
            lowering.append((edge.source, lower))
        if same := _require(work, edge, change, EQUAL, 0):
            keeping.append(edge._replace(condition=same))
        if not may_rise and _require(work, edge, change, AT_LEAST, 1):
            may_rise = True
    if not lowering:
        return None

    values = known.copy_with(keeping)
    for place, condition in lowering:
        if place in values.open:
            values.add(place, condition)
    values.spread()
    return Descent(values, may_rise)


def _measure_change(rank: Rank, shapes: Shapes, edge: Edge) -> Linear:
    before = measure_rank(rank, shapes, edge.source.shape, edge.source.region.slots)
    after = measure_rank(rank, shapes, edge.shape, edge.slots)
    return after.plus(before, -1)


def _require(
    work: WorkEdges, edge: Edge, change: Linear, relation: Relation, bound: int
) -> Condition | None:
    """Return the condition under which an edge changes a rank by at most, at least or exactly a bound."""
    fact = constrain(change.plus(Linear((), -bound)), relation)
    return work.sets.narrow(edge.condition, [fact])
