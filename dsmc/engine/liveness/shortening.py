"""Shortens a lasso that was found in a product with a Büchi automaton.

A cycle of the product closes only when the automaton repeats too, which may be later than the
violation needs. So earlier cycles of the state graph are tried, and evaluated against the formula.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from dsmc.base.limits import polled
from dsmc.engine.liveness.fairness import Fairness
from dsmc.engine.liveness.lasso import Lasso
from dsmc.engine.liveness.ltl import Normal, holds_on_lasso
from dsmc.engine.liveness.paths import BreadthFirstTree, Path
from dsmc.engine.liveness.state_graph import Graph, Successors

#: The most nodes that are expanded in all. After that, the best lasso so far is kept.
_MAX_EXPANDED = 100_000


def shorten_lasso(graph: Graph, negated: Normal, lasso: Lasso) -> Lasso:
    """Return the shortest counterexample that follows a part of a lasso and then loops back."""
    path = lasso.stem.join(lasso.cycle)
    best = lasso
    successors = _limit_expansions(graph)
    for end, node in enumerate(path.nodes):
        returns = BreadthFirstTree([(node, 0)], successors, max_depth=best.length - end - 1)
        for candidate in polled(_loop_back(path, end, returns)):
            if candidate.length < best.length and _is_counterexample(graph, negated, candidate):
                best = candidate
    return best


def _limit_expansions(graph: Graph) -> Successors:
    """Return the graph's successor function, which finds no edges after `_MAX_EXPANDED` calls."""
    calls = itertools.count()
    return lambda node: graph.list_edges(node) if next(calls) < _MAX_EXPANDED else ()


def _loop_back(path: Path, end: int, returns: BreadthFirstTree) -> Iterator[Lasso]:
    """Yield the lassos that follow a path to position `end`, then `returns` to an earlier node."""
    for start, node in enumerate(path.nodes[: end + 1]):
        if node in returns:
            stem = Path(path.nodes[: start + 1], path.labels[:start])
            onward = Path(path.nodes[start : end + 1], path.labels[start:end])
            yield Lasso(stem, onward.join(returns.get_path(node)))


def _is_counterexample(graph: Graph, negated: Normal, lasso: Lasso) -> bool:
    """Return whether a lasso is fair and satisfies the negated property."""
    if any(node in graph.unexpanded for node in lasso.cycle.nodes):
        return False  # the constraints that are enabled there are unknown
    if Fairness.from_graph(graph).list_unmet(lasso.cycle):
        return False
    nodes = [*lasso.stem.nodes, *lasso.cycle.nodes[1:-1]]
    return holds_on_lasso(negated, [graph.facts[node] for node in nodes], len(lasso.stem.labels))
