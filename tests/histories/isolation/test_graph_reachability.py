"""What is known of the ways of a growing graph is what its edges say."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from dsmc.histories.isolation.graph import Graph, topological
from dsmc.histories.isolation.polygraph import Reach
from tests.support.isolation_oracle import closure

NODES = 7
EDGES = st.lists(
    st.tuples(st.integers(0, NODES - 1), st.integers(0, NODES - 1)).filter(lambda e: e[0] != e[1]),
    max_size=14,
)


@given(EDGES, st.lists(EDGES, max_size=3), st.sets(st.integers(0, NODES - 1)))
def test_ways_are_known_while_edges_are_added(
    first: list[tuple[int, int]], later: list[list[tuple[int, int]]], marked: set[int]
) -> None:
    edges = {(min(edge), max(edge)) for edge in first}
    graph = Graph(NODES)
    for edge in edges:
        graph.add(*edge, "ww")
    reach = Reach(graph, topological(graph), {node: 1 << node for node in marked})
    for more in ([], *later):
        for edge in more:
            reach.add(*edge)
        edges.update(more)
        reach.update()
        ways = closure(edges)
        for node in range(NODES):
            before = {a for a, b in ways if b == node} & marked
            after = {b for a, b in ways if a == node} & marked
            assert reach.before[node] == sum(1 << one for one in before)
            assert reach.after[node] == sum(1 << one for one in after)
        assert reach.on_cycle(range(NODES)) == any((node, node) in ways for node in marked)
