"""Lets the symbolic engine in Python follow a path that C has found, so that it builds the run as usual."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.symbolic.paths import Condition, Path
from dsmc.engine.outcome import Run
from dsmc.reduce.delays.step import find_delay
from dsmc.search.goal import Goal
from dsmc.search.handles.backward import Backtracker, SymbolicState
from dsmc.search.space import LostTraceError
from dsmc.search.symbolic.properties import Judge
from dsmc.search.symbolic.runs import Hit
from dsmc.search.symbolic.space import INIT, SymbolicSpace
from dsmc.search.symbolic.store import Node
from dsmc.smt.linear.constraints import Constraint
from dsmc.smt.linear.exclusions import Exclusion
from dsmc.smt.linear.solver import OpenQueryError

#: Z3 takes too long to find the smallest choices for a longer run with delay steps.
_MOST_MINIMISED = 100


class GuidedSpace(SymbolicSpace):
    """Keeps on each level only what it needs to include the state that a path has there.

    Its methods raise `LostTraceError`.
    """

    _trusts_intervals = True

    def find_hit(self, path: Sequence[SymbolicState], prop: int) -> Run:
        """Return the run to a hit in the last state of a path or in the next step, which may be the first."""
        if not path:
            self._begin(prop)
        elif find_delay(self._system):
            hits = self._judge_last(self._split(path[-1]), prop)
            self._judge_last(self._follow_with_delays(path, hits), prop)
        else:
            self._judge_last(self._follow(path), prop)
        if prop not in self.list_hits():
            raise LostTraceError
        return self.find_run(prop)

    def find_path(self, path: Sequence[SymbolicState]) -> Run:
        """Return a run to a state with the shape of the last one of a path."""
        if find_delay(self._system):
            nodes = self._follow_with_delays(path, _visit(self._split(path[-1])))
        else:
            nodes = self._follow(path)
        return self._runs.build(_visit(nodes), bool)

    def _begin(self, *properties: int) -> None:
        self._judge = Judge(self.machine, Goal(frozenset(properties)))
        self._candidates: list[Node] = []
        for _ in self._store_each_initial():
            pass

    def _add(self, node: Node) -> None:
        self._candidates.append(node)

    def _judge_last(self, nodes: Sequence[Node], prop: int) -> list[Hit]:
        """Return the hits of a property in some states, or else in the steps from them."""
        self._judge = judge = Judge(self.machine, Goal(frozenset({prop})))
        self._candidates = []
        for node in nodes:
            judge.judge_state(node, self.states.load(node.shape, node.region))
        for node in () if prop in judge.hits else nodes:
            self._expand(self.states.open(node))
        return judge.hits.get(prop, [])

    def _follow(self, path: Sequence[SymbolicState]) -> list[Node]:
        """Return states that together include the last one of a path."""
        self._begin()
        nodes: list[Node] = []
        for state in path:
            for node in nodes:
                self._expand(self.states.open(node))
            nodes, self._candidates = self._select(state), []
        return nodes

    def _follow_with_delays(self, path: Sequence[SymbolicState], hits: Sequence[Hit]) -> list[Node]:
        """Return states that include some values for one of the hits in the last state of a path."""
        if not hits:
            raise LostTraceError
        # A hit outside the state constraint is in a successor of the last state.
        hit, (start, *outside) = hits[0], hits[0].list_nodes()
        facts: list[Constraint | Exclusion] = [
            *(outside[0].path if outside else hit.path).condition.constraints,
            *hit.exclusions,
        ]
        backtracker = Backtracker(self.machine, self.states, self._unused)
        try:
            last = backtracker.pick_values(self.states.load(start.shape, start.region), facts)
            if last is None:
                raise LostTraceError
            nodes = backtracker.trace_back(path, last).list_ancestors()
        except OpenQueryError as error:
            raise LostTraceError from error
        if len(nodes) > _MOST_MINIMISED:
            return nodes[-1:]
        return self._follow([SymbolicState(self.states.open(n).state, Condition()) for n in nodes])

    def _split(self, state: SymbolicState) -> list[Node]:
        """Return states without parents that together are a given one."""
        return list(
            self.states.make_nodes(None, INIT, Path(None, state.condition, ()), state.values)
        )

    def _select(self, state: SymbolicState) -> list[Node]:
        """Return one new state that covers a given one if there is any, and otherwise all with its shape."""
        store, parts = self.states, self._split(state)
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


def _visit(nodes: Sequence[Node]) -> list[Hit]:
    """Return for each state a hit that any of its values satisfy."""
    return [Hit(node, Path(None, node.region.condition, ())) for node in nodes]
