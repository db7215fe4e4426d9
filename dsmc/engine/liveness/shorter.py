"""A lasso that goes round sooner.

An automaton goes round where it is itself where it was before, and that may be later than the run does what
it shall. So other ways back are tried; what a run does is read from the run.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from dsmc.engine.liveness.formula import Normal, is_done
from dsmc.engine.liveness.graph import Edge, Graph, Stuttering
from dsmc.engine.liveness.lasso import Lasso, Path, Tree, lacks

#: So many states are looked at on the ways back: more would be another search.
_MOST = 100_000


def shorter(graph: Graph, formula: Normal, found: Lasso) -> Lasso:
    """The shortest of a lasso that does what the formula says, and of those that go another way back."""
    whole, best = found.stem.then(found.cycle), found
    steps = _counted(graph)
    for end in range(len(whole.nodes)):
        ways = Tree([(whole.nodes[end], 0)], steps, best.length - end - 1)
        for one in _closed(whole, end, ways):
            if one.length < best.length and _is_such(graph, formula, one):
                best = one
    return best


def _counted(graph: Graph) -> Callable[[int], Iterable[Edge]]:
    """The steps from each state, as long as there were not too many that somebody asked for."""
    left = _MOST

    def steps(state: int) -> Iterable[Edge]:
        nonlocal left
        left -= 1
        return graph.steps(state) if left >= 0 else ()

    return steps


def _closed(whole: Path, end: int, ways: Tree) -> Iterator[Lasso]:
    """The way up to a place, and from there back to each place before."""
    for again in range(end + 1):
        node = whole.nodes[again]
        if node in ways:
            stem = Path(whole.nodes[: again + 1], whole.labels[:again])
            passed = Path(whole.nodes[again : end + 1], whole.labels[again:end])
            yield Lasso(stem, passed.then(ways.to(node)))


def _is_such(graph: Graph, formula: Normal, one: Lasso) -> bool:
    """Is it fair, and does it do what the formula says?"""
    if any(state in graph.unexpanded for state in one.cycle.nodes):
        return False  # the constraints that it would have to satisfy there are unknown
    if lacks(one.cycle, Stuttering(graph), ()):
        return False
    states = [*one.stem.nodes, *one.cycle.nodes[1:-1]]
    return is_done(formula, [graph.facts[state] for state in states], len(one.stem.labels))
