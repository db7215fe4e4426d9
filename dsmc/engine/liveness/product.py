"""The synchronous product of a state graph and a Büchi automaton, and its emptiness check.

A run does not stutter between steps, so `next` refers to the next real step. It may end by
stuttering forever in a state that enables no fairness constraint.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from dsmc.engine.liveness.buchi import BuchiAutomaton
from dsmc.engine.liveness.fairness import AcceptanceSet, Fairness, find_fair_components
from dsmc.engine.liveness.lasso import CycleResult, Lasso, find_lasso
from dsmc.engine.liveness.paths import BreadthFirstTree, Path
from dsmc.engine.liveness.state_graph import UNFAIR, Edge, Graph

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
