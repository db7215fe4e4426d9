"""Long fork: two readers, each of which saw what the other did not (Sovran et al., SOSP 2011)."""

from __future__ import annotations

from dsmc.base.bit_sets import list_bits
from dsmc.histories.budget import Budget
from dsmc.histories.isolation import graph as edges
from dsmc.histories.isolation.certain import DATA, ITEMS, against, certain
from dsmc.histories.isolation.dependencies import NONE, SNAPSHOT, WHOLE, add_open, known_edges
from dsmc.histories.isolation.explain import violated
from dsmc.histories.isolation.facts import Facts
from dsmc.histories.isolation.graph import (
    Graph,
    Step,
    components,
    path,
    ranks,
    reach,
    returning,
    topological,
)
from dsmc.histories.verdict import Violated


def long_fork(facts: Facts, budget: Budget, *, updates: bool) -> Violated | None:
    """Two readers, each of which saw what the other did not, of different keys.

    Who also saw something that came after what it did not see, has a read skew by itself, and is none.
    """
    snapshots = known_edges(facts, SNAPSHOT, NONE)
    add_open(facts, SNAPSHOT, snapshots)
    if len(topological(snapshots)) == len(snapshots.out):
        return None  # snapshots have none, and this is soon seen
    graph = certain(facts, updates=updates)
    found = fork(graph, budget)
    return None if found is None else violated(facts, WHOLE, graph, found, "long fork")


def fork(graph: Graph, budget: Budget) -> list[Step] | None:
    """The cycle of a long fork."""
    ways = _Ways(graph.only(DATA))
    for members in components(graph.only(ITEMS)):
        inside = set(members)
        steps = [(n, *e) for n, e in against(graph) if n in inside and e[0] in inside]
        skewed = {step[0] for step in returning(ways.there, members, steps, ways.rank_there)}
        steps = [step for step in steps if step[0] not in skewed]
        found = _fork(ways, members, steps, budget)
        if found is not None:
            return found
    return None


class _Ways:
    """A graph and the same turned round, each with the ranks of its nodes."""

    def __init__(self, graph: Graph) -> None:
        self.there, self.back = graph, graph.reversed()
        self.rank_there, self.rank_back = ranks(self.there), ranks(self.back)


def _fork(ways: _Ways, members: list[int], steps: list[Step], budget: Budget) -> list[Step] | None:
    """Two of the steps, with a way that ends with a read from each to the other."""
    for start in range(0, len(steps), edges.BLOCK):
        budget.spend()
        block = steps[start : start + edges.BLOCK]
        there = _reached(ways, members, block)
        origins = reach(ways.back, members, _bits_at(block, 1), ways.rank_back)
        for one in steps:
            here = _join_over_reads(ways.back, one[0], origins)
            for number in list_bits(there[one[1]] & here):
                if block[number][3] != one[3]:
                    return _joined(ways.there, members, one, block[number])
    return None


def _reached(ways: _Ways, members: list[int], steps: list[Step]) -> dict[int, int]:
    """Of each member, to the source of which steps a way leads that ends with a read."""
    bit = _bits_at(steps, 0)
    readers = {node: _join_over_reads(ways.there, node, bit) for node in members}
    return reach(ways.there, members, readers, ways.rank_there)


def _bits_at(steps: list[Step], end: int) -> dict[int, int]:
    """A bit for each step, at its source (0) or its target (1)."""
    found: dict[int, int] = {}
    for number, step in enumerate(steps):
        node = step[1] if end else step[0]
        found[node] = found.get(node, 0) | 1 << number
    return found


def _join_over_reads(graph: Graph, node: int, bits_by_node: dict[int, int]) -> int:
    """Return the union of the bits of those nodes to which a write-read edge leads from a node."""
    found = 0
    for other, kind, _ in graph.out[node]:
        if kind == edges.WR:
            found |= bits_by_node.get(other, 0)
    return found


def _joined(way: Graph, members: list[int], one: Step, other: Step) -> list[Step]:
    within = set(members).__contains__
    there = path(way, one[1], other[0], within, float("inf"))
    back = path(way, other[1], one[0], within, float("inf"))
    assert there is not None
    assert back is not None
    return [one, *there, other, *back]
