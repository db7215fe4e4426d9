"""Lets the symbolic engine in Python follow a trace that C has found, so that it builds the run as usual.

A *trace* lists the stored states on the way to a hit, but not the steps between them. Python finds those
again: it searches from the initial states, and keeps on each level only what the trace has there.
No proof rests on this.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.symbolic.paths import Condition, Path
from dsmc.engine.outcome import Run
from dsmc.reduce.delays.step import find_delay
from dsmc.search.goal import Goal
from dsmc.search.handles.backward import Backtracker, SymbolicState
from dsmc.search.space import LostTraceError
from dsmc.search.symbolic.properties import Judge
from dsmc.search.symbolic.runs import Hit, make_unconditional_hit
from dsmc.search.symbolic.space import INIT, SymbolicSpace
from dsmc.search.symbolic.store import Node
from dsmc.smt.linear.constraints import Constraint
from dsmc.smt.linear.exclusions import Exclusion
from dsmc.smt.linear.solver import OpenQueryError

#: Z3 takes too long to find the smallest choices for a longer run with delay steps.
_MOST_MINIMISED = 100


class GuidedSpace(SymbolicSpace):
    """A symbolic search that is confined to a trace. Its methods raise `LostTraceError`."""

    _trusts_intervals = True
    #: The successors of the current level, from which the next level is selected.
    _candidates: list[Node]

    def find_hit(self, trace: Sequence[SymbolicState], prop: int) -> Run:
        """Return the run to a hit in the last state of a trace, or in a step from it.

        The trace is empty if the hit is in the initialisation.
        """
        if not trace:
            self._initialise(frozenset({prop}))
        elif find_delay(self._system):
            # Which delays the run needs depends on the values that give a hit, so find those first.
            hits = self._find_hits(self.make_roots(trace[-1]), prop)
            # Those hits have no predecessors. Replace them by hits at the end of a whole run.
            self._find_hits(self._follow_with_delays(trace, hits), prop)
        else:
            self._find_hits(self._follow(trace), prop)

        if prop not in self.list_hits():
            raise LostTraceError
        return self.find_run(prop)

    def find_path(self, trace: Sequence[SymbolicState]) -> Run:
        """Return a run to a state that has the shape of the last one of a trace."""
        if find_delay(self._system):
            hits = [make_unconditional_hit(node) for node in self.make_roots(trace[-1])]
            nodes = self._follow_with_delays(trace, hits)
        else:
            nodes = self._follow(trace)
        return self._runs.build_to_any(nodes)

    def _start_judging(self, properties: frozenset[int]) -> None:
        """Forget all hits and candidates, and evaluate these properties from now on."""
        self._judge = Judge(self.machine, Goal(properties))
        self._candidates = []

    def _initialise(self, properties: frozenset[int]) -> None:
        """Execute the initialisation, so that the initial states become the candidates."""
        self._start_judging(properties)
        for path in self._list_initial_paths():
            self._store_initial(path)

    def _add(self, node: Node) -> None:
        """Keep a successor as a candidate for the next level, instead of storing it."""
        self._candidates.append(node)

    def _find_hits(self, nodes: Sequence[Node], prop: int) -> list[Hit]:
        """Record and return the hits of a property in some states, or else in the steps from them."""
        self._start_judging(frozenset({prop}))
        for node in nodes:
            self._judge.judge_state(node, self.states.load(node.shape, node.region))
        if prop not in self._judge.hits:
            for node in nodes:
                self._expand(node)
        return self._judge.hits.get(prop, [])

    def _follow(self, trace: Sequence[SymbolicState]) -> list[Node]:
        """Search along a trace, and return states that together include its last one."""
        self._initialise(properties=frozenset())
        level: list[Node] = []
        for state in trace:
            # Expanding fills `_candidates`. In the first round, they are the initial states instead.
            for node in level:
                self._expand(node)
            level = self._drop_covered(self._select_candidates(state))
            if not level:
                raise LostTraceError
            self._candidates = []
        return level

    def _follow_with_delays(
        self, trace: Sequence[SymbolicState], hits: Sequence[Hit]
    ) -> list[Node]:
        """Search along a trace that omits delays. Return states that have values for the first hit."""
        if not hits:
            raise LostTraceError
        try:
            concrete_run = self._trace_back(trace, hits[0])
        except OpenQueryError as error:
            raise LostTraceError from error

        # A long run keeps the values that it has. Its last node leads to the others through its parents.
        if len(concrete_run) > _MOST_MINIMISED:
            return concrete_run[-1:]
        # The run now has its delays. Follow it again with unknowns, so that its choices can be minimised.
        states = [self.states.load(node.shape, node.region) for node in concrete_run]
        return self._follow([SymbolicState(state, Condition()) for state in states])

    def _trace_back(self, trace: Sequence[SymbolicState], hit: Hit) -> list[Node]:
        """Return a concrete run along a trace, to values of its last state that lead to a hit."""
        # A hit outside the state constraint is in a successor of the last state, which C has not stored.
        last, *successors = hit.list_nodes()
        path_from_last = successors[0].path if successors else hit.path
        facts: list[Constraint | Exclusion] = [*path_from_last.condition.constraints]
        facts += hit.exclusions

        backtracker = Backtracker(self.machine, self.states, self._unused)
        last_values = backtracker.pick_values(self.states.load(last.shape, last.region), facts)
        if last_values is None:
            raise LostTraceError
        return backtracker.trace_back(trace, last_values).list_ancestors()

    def make_roots(self, state: SymbolicState) -> list[Node]:
        """Return nodes without parents that together have the values of a state. They share one shape."""
        path = Path(result=None, condition=state.condition, chosen=())
        return list(self.states.make_nodes(None, INIT, path, state.values))

    def _select_candidates(self, state: SymbolicState) -> list[Node]:
        """Return one candidate that covers a state if there is any, and otherwise all with its shape.

        The candidates are the successors that Python has found, and `state` is the next one of C's trace.
        C may have united several regions into it, in which case no single candidate need cover it.
        """
        parts = self.make_roots(state)
        same_shape = [node for node in self._candidates if node.shape == parts[0].shape]
        if len(same_shape) > 1:
            regions = self.states.regions
            for node in same_shape:
                if all(regions.is_covered(part.region, [node.region]) for part in parts):
                    return [node]
        return same_shape

    def _drop_covered(self, nodes: Sequence[Node]) -> list[Node]:
        """Return those of some states that the others do not cover."""
        self.states.visited.clear()  # the trace must go on even if an earlier level covers them
        for node in nodes:
            self.states.add(node)
        return self.states.end_level()
