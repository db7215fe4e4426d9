"""Breadth-first prefixes of a large graph, which are searched for a lasso before the full graph.

A violation usually shows near the initial states. A prefix can only refute a property, never prove
it. `runtime/liveness/prefix.c` builds the same prefixes with the same node numbers.
"""

from __future__ import annotations

import math
from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.engine.liveness.state_graph import Graph

#: Prefixes are tried in graphs of more than `LARGE` states, up to 1 / `MIN_RATIO` of their size.
LARGE = 100_000
MIN_RATIO = 4
#: The first prefix expands `FIRST_SIZE` states, and each further one `GROWTH` times as many.
FIRST_SIZE = 4096
GROWTH = 4
#: A prefix starts from one initial state for this many expanded states.
STATES_PER_ROOT = 64


def list_prefix_sizes(states: int) -> Iterator[int]:
    """Yield the number of states to expand for each prefix of a graph with `states` states."""
    size = FIRST_SIZE
    while states > LARGE and size * MIN_RATIO <= states:
        yield size
        size *= GROWTH


def choose_roots(initial: int, size: int) -> list[int]:
    """Return the positions, among `initial` initial states, from which a prefix of a size starts.

    They are spread evenly, because adjacent initial states tend to be similar.
    """
    count = min(initial, math.ceil(size / STATES_PER_ROOT))
    return [index * initial // count for index in range(count)]


def build_prefix(graph: Graph, size: int) -> Graph:
    """Return the subgraph in which only the first `size` nodes are expanded, numbered afresh."""
    nodes = [graph.initial[index] for index in choose_roots(len(graph.initial), size)]
    numbers = {node: number for number, node in enumerate(nodes)}
    initial = range(len(nodes))

    first = [0]
    targets = []
    labels = []
    unexpanded = set()
    for number, node in enumerate(nodes):  # the list grows as the queue of the search
        if number >= size or node in graph.unexpanded:
            unexpanded.add(number)
        edges = graph.list_edges(node) if number < size else ()
        for target, label in edges:
            if target not in numbers:
                numbers[target] = len(nodes)
                nodes.append(target)
            targets.append(numbers[target])
            labels.append(label)
        first.append(len(targets))
    return replace(
        graph,
        initial=initial,
        first=first,
        targets=targets,
        labels=labels,
        facts=[graph.facts[node] for node in nodes],
        unexpanded=unexpanded,
        get_state=lambda number: graph.get_state(nodes[number]),
    )
