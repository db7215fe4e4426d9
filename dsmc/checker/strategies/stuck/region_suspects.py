"""Turns the values without a known way out into concrete runs, which the driver can try to confirm.

The graph of a proof may be widened, and may have copies of messages that no real run has. A state that such a
copy reaches first would also hide the real run to it. So the suspects come from a second graph without
either.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.strategies.stuck.region_graphs import (
    GraphRequest,
    SymbolicGraph,
    build_graph,
    get_label,
)
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.engine.progress import SYMBOLIC_TRANSITION
from dsmc.search.space import LostTraceError
from dsmc.search.symbolic.escapes.solving import Solution
from dsmc.search.symbolic.runs import Hit

#: The second graph gets this many times the work for the transitions of the first, or at least one unit.
_WORK_FACTOR = 8
_LEAST_WORK = 1.0
#: The suspects of each kind, for each attempt at a proof.
_SUSPECTS = 3


class SuspectFinder:
    """Finds real runs into the open values of a graph. The `labelled` machine has no reductions."""

    def __init__(
        self, request: GraphRequest, labelled: PythonMachine, first: SymbolicGraph, work: float
    ) -> None:
        self._request = request
        self._labelled = labelled
        self._first = first
        self.graph = self._build_real_graph(work)

    def _build_real_graph(self, work: float) -> SymbolicGraph:
        actions = self._labelled.system.actions
        invented = {action.name for action in actions if action.origin.copy_of is not None}
        system = self._request.machine.system
        real = tuple(action for action in system.actions if get_label(action) not in invented)
        if len(real) == len(system.actions) and not self._first.space.is_widened:
            return self._first

        machine = self._request.machine.for_system(replace(system, actions=real))
        share = _WORK_FACTOR * SYMBOLIC_TRANSITION * self._first.statistics.transitions
        work = min(work, max(_LEAST_WORK, share))
        return build_graph(self._request._replace(machine=machine), work, may_widen=False)

    def list_hits(self, solutions: Sequence[Solution]) -> list[Hit]:
        """Return some values that the solutions for the first graph have left open, the nearest first."""
        failed = [solution for solution in solutions if not solution.is_proof]
        if self.graph is not self._first:
            failed = self.graph.solve(solution.question for solution in failed)

        hits = []
        for solution in failed:
            if solution.is_proof:
                continue
            for values, _ in solution.attempts:
                for place in values.list_suspects(_SUSPECTS):
                    hits.append(values.make_hit(self.graph.space.expanded[place]))
        return sorted(hits, key=lambda hit: len(hit.list_nodes()))

    def build_runs(self, hits: Iterable[Hit], name: str) -> Iterator[Sequence[State]]:
        """Yield the runs of the unreduced system to some hits, for the property of a name."""
        from dsmc.traces.lifting.lifter import Lifter

        part = self._request.part
        for hit in hits:
            try:
                run = self.graph.space.build_run(hit)
            except LostTraceError:
                continue
            if not part.applied:
                yield run.states
                continue
            lifted = Lifter(self._labelled, part, self._request.machine).lift_path(run, name)
            if isinstance(lifted, Run):
                yield lifted.states
