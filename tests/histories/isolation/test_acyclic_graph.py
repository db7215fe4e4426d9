"""A graph that gains edges until one would close a cycle, compared with looking at all ways."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from dsmc.histories.isolation.acyclic import Acyclic, Pair
from dsmc.histories.isolation.graph import Graph

SIZE = 6
EDGES = st.tuples(st.integers(0, SIZE - 1), st.integers(0, SIZE - 1)).filter(lambda e: e[0] != e[1])


def leads(edges: list[Pair], source: int, target: int) -> bool:
    """Is there a way?"""
    reached = {source}
    for _ in range(SIZE):
        reached |= {b for a, b in edges if a in reached}
    return target in reached


@given(st.lists(st.tuples(EDGES, st.booleans()), max_size=30))
def test_only_what_closes_a_cycle_is_refused(steps: list[tuple[Pair, bool]]) -> None:
    graph, there = Acyclic(Graph(SIZE), range(SIZE)), list[Pair]()
    for edge, adds in steps:
        source, target = edge
        if adds:
            way = graph.add(source, target)
            assert (way is not None) == leads(there, target, source)
            if way is None:
                there.append(edge)
            else:
                assert set(way) <= set(there)
                assert leads(way, target, source)
        elif edge in there:
            graph.remove(source, target)
            there.remove(edge)
