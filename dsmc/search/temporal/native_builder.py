"""Builds state graphs in the C runtime, from the visited set of a search."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import NamedTuple

from dsmc.backends.fairness import decode_tag, find_strong_groups
from dsmc.base.frozen import Frozen
from dsmc.engine.liveness.check import LimitError
from dsmc.engine.liveness.prefixes import choose_roots
from dsmc.engine.liveness.state_graph import Constraint, Graph
from dsmc.engine.stop import states_limit
from dsmc.ir.system import System
from dsmc.reduce.interface import Hints
from dsmc.search.native import binding
from dsmc.search.result import Exhausted, Unfinished
from dsmc.search.temporal.limits import LimitMonitor

#: The seconds for which C runs between two checks of the limits.
SLICE = 0.1


class BuiltGraph(NamedTuple):
    """A graph in C, and a view of its arrays that is valid until it is closed."""

    native: binding.Graph
    view: Graph
    #: Whether a limit came before the edges of all its nodes were added.
    is_truncated: bool = False


class GraphBuilder(Frozen):
    """Builds graphs over the states of a search. Every method may raise `MemoryError`."""

    search: binding.Search
    system: System
    end: Exhausted | Unfinished
    has_range_error: bool
    #: Without this, no edge has a fairness constraint.
    fair: bool
    monitor: LimitMonitor
    #: What the reductions require of the graph, if the system is reduced.
    hints: Hints | None = None

    @property
    def has_all_successors(self) -> bool:
        """Whether the search has stored every successor of every state."""
        return isinstance(self.end, Exhausted) and not self.has_range_error

    def build_full(self) -> BuiltGraph:
        """Build the graph of all stored states. A limit truncates it, or raises if it is reduced."""
        return self._build(binding.Graph(self.search, fair=self.fair))

    def build_prefix(self, size: int) -> BuiltGraph:
        """Build the subgraph in which only the first `size` states, breadth-first, are expanded."""
        roots = len(choose_roots(self.search.counts().initial, size))
        prefix = binding.Graph(self.search, fair=self.fair, max_expanded=size, starts=roots)
        return self._build(prefix)

    def _build(self, native: binding.Graph) -> BuiltGraph:
        """Add the edges of a new graph, and close it on failure.

        If a reduced graph has cycles, symmetry is undone on them. The fairness constraints that a
        step removed by a reduction could satisfy (`relaxed`) are dropped there, which only adds runs.
        """
        with ExitStack() as cleanup:
            cleanup.enter_context(native)
            stopped = self.run_in_slices(native.grow)
            if is_truncated := bool(stopped):
                native.truncate()
            elif isinstance(self.end, Unfinished):
                stopped = self.end.reason
            if self.hints and stopped:  # reductions preserve only a complete graph
                raise LimitError(stopped)
            hints = self.hints or Hints()
            is_cyclic = bool(hints.symmetric or hints.relaxed) and native.has_cycle()
            if hints.symmetric and is_cyclic:
                self._unfold_symmetry(native)
            native.finish()
            view = self._view(native, stopped)
            if hints.relaxed and is_cyclic and native.has_cycle():
                native.drop_fairness([group in hints.relaxed for group, *_ in view.constraints])
            cleanup.pop_all()
        return BuiltGraph(native, view, is_truncated)

    def _unfold_symmetry(self, native: binding.Graph) -> None:
        """Replace the cycles of a quotient graph by concrete ones, on which fairness can be judged."""
        max_states = self.monitor.limits.states

        def grow(seconds: float) -> bool:
            is_complete = native.grow(seconds)
            if not is_complete and max_states and native.counts().nodes > max_states:
                raise LimitError(states_limit(max_states))
            return is_complete

        native.unfold_symmetry()
        if stopped := self.run_in_slices(grow):
            raise LimitError(stopped)

    def run_in_slices(self, advance: Callable[[float], bool]) -> str:
        """Call `advance(seconds)` until it returns True. Return the limit that came first, if any."""
        while not advance(SLICE):
            self.search.upgrade_code()
            if stopped := self.monitor.find_stop():
                return stopped
        return ""

    def decode_labels(self, native: binding.Graph) -> list[Constraint]:
        """Return the fairness constraint of each edge label, and flag the strong ones in C."""
        arrays, strong = native.view_arrays(), find_strong_groups(self.system)
        constraints = [decode_tag(self.system, tag) for tag in arrays.tags]
        for label, (group, *_) in enumerate(constraints):
            arrays.strong[label] = group in strong
        return constraints

    def _view(self, native: binding.Graph, stopped: str) -> Graph:
        """Present a finished graph to the algorithms in Python, without copying its arrays."""
        counts, arrays = native.counts(), native.view_arrays()
        constraints = self.decode_labels(native)
        return Graph(
            initial=range(counts.initial),
            first=arrays.first,
            targets=arrays.targets,
            labels=arrays.labels,
            strong=list(map(bool, arrays.strong)),
            facts=arrays.facts,
            unexpanded=_FlaggedNodes(arrays.unexpanded),
            get_state=lambda node: self.search.decode(native.get_key(node)),
            constraints=constraints,
            stopped=stopped,
            has_range_error=counts.has_cut_steps,
        )


class _FlaggedNodes(Frozen):
    """A set of nodes, stored as one flag for each node."""

    flags: Sequence[int]

    def __contains__(self, node: object) -> bool:
        return isinstance(node, int) and bool(self.flags[node])
