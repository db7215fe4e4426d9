"""Lets the symbolic engine in Python follow a path that C has found, so that it builds the run as usual."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from dsmc.backends.symbolic.machine import Values
from dsmc.backends.symbolic.paths import Condition, Path
from dsmc.engine.outcome import Run
from dsmc.search.goal import Goal
from dsmc.search.space import LostTraceError
from dsmc.search.symbolic.properties import Judge
from dsmc.search.symbolic.runs import Hit
from dsmc.search.symbolic.space import SymbolicSpace
from dsmc.search.symbolic.store import Node


class SymbolicState(NamedTuple):
    """A state of C in the form of the engine in Python."""

    values: Values
    condition: Condition


class GuidedSpace(SymbolicSpace):
    """Keeps on each level only what it needs to include the state that a path has there.

    Its methods raise `LostTraceError`.
    """

    def find_hit(self, path: Sequence[SymbolicState], prop: int) -> Run:
        """Return the run to a hit in the last state of a path or in the next step, which may be the first."""
        judge = Judge(self.machine, Goal(frozenset({prop})))
        nodes = self._follow(path, judge)
        for node in nodes:
            judge.judge_state(node, self.states.load(node.shape, node.region))
        for node in () if prop in judge.hits else nodes:
            self._expand(self.states.open(node))
        if prop not in judge.hits:
            raise LostTraceError
        return self.find_run(prop)

    def find_path(self, path: Sequence[SymbolicState]) -> Run:
        """Return a run to a state with the shape of the last one of a path."""
        nodes = self._follow(path, Judge(self.machine, Goal(frozenset())))
        return self._runs.build([Hit(n, Path(None, n.region.condition, ())) for n in nodes], bool)

    def _follow(self, path: Sequence[SymbolicState], judge: Judge) -> list[Node]:
        """Return the states that include the last one of a path. The `judge` sees only what comes next."""
        self._judge = Judge(self.machine, Goal(frozenset())) if path else judge
        self._candidates: list[Node] = []
        for _ in self._store_each_initial():
            pass
        nodes: list[Node] = []
        for state in path:
            for node in nodes:
                self._expand(self.states.open(node))
            nodes, self._candidates = self._select(state), []
        self._judge = judge
        return nodes

    def _add(self, node: Node) -> None:
        self._candidates.append(node)

    def _select(self, state: SymbolicState) -> list[Node]:
        """Return one new state that covers a given one if there is any, and otherwise all with its shape."""
        store = self.states
        parts = list(store.make_nodes(None, 0, Path(None, state.condition, ()), state.values))
        alike = [node for node in self._candidates if node.shape == parts[0].shape]
        covering = (
            [node]
            for node in alike
            if all(store.regions.is_covered(part.region, [node.region]) for part in parts)
        )
        store.visited.clear()
        for node in alike if len(alike) == 1 else next(covering, alike):
            store.add(node)
        if not (nodes := store.end_level()):
            raise LostTraceError
        return nodes
