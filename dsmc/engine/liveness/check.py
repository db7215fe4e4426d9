"""Checks one temporal property: it holds if no fair run satisfies its negation.

The negation is split into disjuncts. One that matches a `ViolationPattern` needs only the fair
components of the state graph. Any other is translated into a Büchi automaton, and the fair
components of the product are searched. A fair component yields a `Lasso`.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, Protocol

from dsmc.base.frozen import replace
from dsmc.base.limits import polled
from dsmc.engine.liveness.buchi import BuchiAutomaton, build_automaton
from dsmc.engine.liveness.fairness import AcceptanceSet, Fairness, find_fair_components
from dsmc.engine.liveness.lasso import CycleResult, Lasso, find_lasso
from dsmc.engine.liveness.ltl import Normal, holds_on_lasso, split_disjuncts
from dsmc.engine.liveness.paths import BreadthFirstTree, Path
from dsmc.engine.liveness.patterns import ViolationPattern, match_pattern
from dsmc.engine.liveness.state_graph import UNFAIR, Edge, Graph, Successors


class LimitError(Exception):
    """A limit stopped the check of one property. The argument is the reason."""


class LivenessGraph(Protocol):
    """The state graph of a system, which an implementation may build only as far as needed."""

    @property
    def full(self) -> Graph:
        """The graph of all explored states. Raises `LimitError` or `MemoryError`."""

    def search_pattern(self, pattern: ViolationPattern) -> CycleResult:
        """Look for a fair lasso that matches a pattern. Raises `LimitError` or `MemoryError`."""

    def describe_size(self) -> str:
        """Say how many states and steps were examined so far, or nothing if a limit allowed none."""


def find_violation(
    graph: LivenessGraph, negated: Normal, check_limits: Callable[[], None] = lambda: None
) -> CycleResult:
    """Look for a short fair lasso that satisfies a negated property. `check_limits` may raise."""
    disjuncts = dict.fromkeys(split_disjuncts(negated))
    results = [_search_disjunct(graph, disjunct, check_limits) for disjunct in disjuncts]
    lengths = {index: result.lasso.length for index, result in enumerate(results) if result.lasso}
    if lengths:
        return results[min(lengths, key=lengths.__getitem__)]
    return CycleResult(
        is_open=any(result.is_open for result in results),
        shortcuts=tuple(sorted({name for result in results for name in result.shortcuts})),
    )


def _search_disjunct(
    graph: LivenessGraph, disjunct: Normal, check_limits: Callable[[], None]
) -> CycleResult:
    """Look for a fair lasso that satisfies one disjunct, by its pattern or else by an automaton."""
    if pattern := match_pattern(disjunct):
        result = graph.search_pattern(pattern)
        return replace(result, lasso=result.lasso and result.lasso.normalise())
    product = Product(graph.full, build_automaton(disjunct, check_limits), check_limits)
    result = product.find_accepting_cycle()
    if result.lasso is None:
        return result
    return replace(result, lasso=shorten_lasso(graph.full, disjunct, result.lasso.normalise()))


# ---------------------------------------------------------------- product
# The synchronous product of a state graph and a Büchi automaton, and its emptiness check.
#
# A run does not stutter between steps, so `next` refers to the next real step. It may end by
# stuttering forever in a state that enables no fairness constraint.

#: The number of calls to `list_edges` between two checks of the limits.
_CHECK_INTERVAL = 1024


class _Pair(NamedTuple):
    """A node of the product. Once a run `has_ended`, the system stutters and the automaton moves."""

    state: int
    location: int
    has_ended: bool


class Product:
    """The product graph, built on demand. `check_limits` is called regularly and may raise."""

    def __init__(
        self,
        graph: Graph,
        automaton: BuchiAutomaton,
        check_limits: Callable[[], None] = lambda: None,
    ) -> None:
        self._graph = graph
        self._automaton = automaton
        self._check_limits = check_limits
        self._calls = itertools.count(1)
        self._guards = [location.guard for location in automaton.locations]
        self._pairs: list[_Pair] = []
        self._numbers: dict[_Pair, int] = {}
        self._edges: dict[int, list[Edge]] = {}

    def find_accepting_cycle(self) -> CycleResult:
        """Look for a fair lasso of the state graph that the automaton accepts."""
        graph, automaton = self._graph, self._automaton
        roots = [(n, 0) for state in graph.initial for n in self._pair(state, automaton.initial)]
        tree = BreadthFirstTree(roots, self._list_edges)
        expanded = [n for n in tree.nodes if self._pairs[n].state not in graph.unexpanded]
        acceptance = [self._lift_acceptance(locations) for locations in automaton.acceptance]
        fairness = Fairness(self._find_enabled, graph.strong, acceptance, graph.flows)
        components = find_fair_components(expanded, self._list_edges, fairness)
        found = find_lasso(tree.nodes, tree.get_path, components)
        lasso = found and Lasso(self._project(found.stem), self._project(found.cycle))
        return CycleResult(lasso, is_open=len(expanded) < len(tree.nodes), graph=graph)

    def _lift_acceptance(self, locations: frozenset[int]) -> AcceptanceSet:
        """Return the acceptance set of the product nodes that are at some locations."""
        return lambda node: self._pairs[node].location in locations

    def _find_enabled(self, node: int) -> set[int]:
        """Return the fairness constraints that the state of a product node enables."""
        return self._graph.find_enabled(self._pairs[node].state)

    def _project(self, path: Path) -> Path:
        """Project a path onto the state graph, omitting the final stuttering steps."""
        steps = [step for step in path.steps if not self._pairs[step.target].has_ended]
        nodes = [path.nodes[0], *(step.target for step in steps)]
        states = tuple(self._pairs[node].state for node in nodes)
        return Path(states, tuple(step.label for step in steps))

    def _list_edges(self, node: int) -> list[Edge]:
        """Return the edges that leave a product node, generating them on first use."""
        if next(self._calls) % _CHECK_INTERVAL == 0:
            self._check_limits()
        if node not in self._edges:
            self._edges[node] = list(self._generate_edges(self._pairs[node]))
        return self._edges[node]

    def _generate_edges(self, source: _Pair) -> Iterator[Edge]:
        """Yield the joint steps of the system and the automaton, then those of stuttering forever."""
        locations = self._automaton.successors[source.location]
        if not source.has_ended:
            for state, label in self._graph.list_edges(source.state):
                yield from ((node, label) for node in self._pair(state, locations))
        if source.has_ended or not self._graph.find_enabled(source.state):
            ended = self._pair(source.state, locations, has_ended=True)
            yield from ((node, UNFAIR) for node in ended)

    def _pair(
        self, state: int, locations: Sequence[int], *, has_ended: bool = False
    ) -> Iterator[int]:
        """Yield the product nodes of a state with those locations whose guards it satisfies."""
        facts = self._graph.facts[state]
        for location in locations:
            if all(facts & bits for bits in self._guards[location]):
                pair = _Pair(state, location, has_ended)
                if pair not in self._numbers:
                    self._numbers[pair] = len(self._pairs)
                    self._pairs.append(pair)
                yield self._numbers[pair]


# ---------------------------------------------------------------- shortening
# Shortens a lasso that was found in a product with a Büchi automaton.
#
# A cycle of the product closes only when the automaton repeats too, which may be later than the
# violation needs. So earlier cycles of the state graph are tried, and evaluated against the formula.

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
