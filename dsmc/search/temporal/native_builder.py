"""Build state graphs in the C runtime, from the visited set of a search.

A search stores no edges, so its states are expanded again. Each edge is labelled with the fairness constraint
that its step satisfies. The graph of a reduced system has all fair cycles of the original only if:

1. it is complete (`_require_complete`);
2. symmetry is undone on its cycles (`_unfold_symmetry`). For example, two nodes that act in turn can look
   like one node that acts forever, which would seem unfair to the other;
3. no cycle has to satisfy a constraint whose steps a reduction may have removed (`_relax_fairness`);
4. it keeps the self-loops that may stand for a real change (`keep_hidden_changes`).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import NamedTuple

from dsmc.base.frozen import Frozen
from dsmc.base.work import add_work
from dsmc.engine.liveness.check import LimitError
from dsmc.engine.liveness.prefixes import choose_roots
from dsmc.engine.liveness.state_graph import Constraint, Graph
from dsmc.engine.machine import State
from dsmc.engine.stop import states_limit
from dsmc.ir.system import System
from dsmc.reduce.interface import Hints
from dsmc.search.native import binding
from dsmc.search.result import Exhausted, Unfinished
from dsmc.search.temporal.labels import Label, LabelTable, read_tag, tabulate_labels
from dsmc.search.temporal.limits import LimitMonitor

#: The seconds for which C runs between two checks of the limits.
SLICE = 0.1
#: The work of adding an edge to a graph and searching it, and of decoding a state of a lasso.
_EDGE_WORK = 4e-7
_DECODING_WORK = 1e-5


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

    def keep_hidden_changes(self) -> None:
        """Make later graphs keep their self-loops, if a reduction may have hidden what such a step changes.

        Otherwise a self-loop is stuttering, which satisfies no fairness constraint.
        """
        if self.hints and self.hints.hides_changes:
            binding.Graph.keep_self_loops(self.search)

    def build_full(self) -> BuiltGraph:
        """Build the graph of all stored states. A limit truncates it, or raises if it is reduced."""
        return self._build(binding.Graph(self.search, fair=self.fair))

    def build_prefix(self, size: int) -> BuiltGraph:
        """Build the subgraph in which only the first `size` states, breadth-first, are expanded."""
        roots = choose_roots(self.search.counts().initial, size)
        prefix = binding.Graph(self.search, fair=self.fair, max_expanded=size, starts=len(roots))
        return self._build(prefix)

    def _build(self, native: binding.Graph) -> BuiltGraph:
        """Add the edges of a new graph, and adapt it to the reductions. Close it if that fails."""
        with ExitStack() as cleanup:
            cleanup.enter_context(native)
            stopped = self.run_in_slices(native.grow)
            is_truncated = bool(stopped)
            if is_truncated:
                native.truncate()
            elif isinstance(self.end, Unfinished):
                stopped = self.end.reason  # all edges are there, but not all states
            self._require_complete(stopped)

            # Both adaptations concern only cycles.
            hints = self.hints or Hints()
            must_adapt = bool(hints.symmetric or hints.relaxed) and native.has_cycle()
            if must_adapt and hints.symmetric:
                self._unfold_symmetry(native)
            native.finish()
            view = self._view(native, stopped)
            add_work(_EDGE_WORK * len(view.targets))
            if must_adapt and hints.relaxed:
                _relax_fairness(native, view.constraints, hints.relaxed)

            cleanup.pop_all()  # from here on, the caller closes the graph
        return BuiltGraph(native, view, is_truncated)

    def _require_complete(self, stopped: str) -> None:
        """Raise `LimitError` if a limit has cut a reduced graph short, which then proves nothing."""
        if self.hints and stopped:
            raise LimitError(stopped)

    def _unfold_symmetry(self, native: binding.Graph) -> None:
        """Replace the cycles of a quotient graph by concrete ones, on which fairness can be judged."""
        max_states = self.monitor.limits.states

        def grow_within_limit(seconds: float) -> bool:
            is_complete = native.grow(seconds)
            if not is_complete and max_states and native.counts().nodes > max_states:
                raise LimitError(states_limit(max_states))
            return is_complete

        native.unfold_symmetry()
        if stopped := self.run_in_slices(grow_within_limit):
            raise LimitError(stopped)

    def run_in_slices(self, advance: Callable[[float], bool]) -> str:
        """Call `advance(seconds)` until it returns True. Return the limit that came first, if any."""
        while not advance(SLICE):
            self.search.upgrade_code()  # optimised code may have been compiled meanwhile
            if stopped := self.monitor.find_stop():
                return stopped
        return ""

    def decode_labels(self, native: binding.Graph) -> LabelTable:
        """Return the meaning of each edge label, and pass it on to C."""
        arrays = native.view_arrays()
        labels = [read_tag(self.system, tag) for tag in arrays.tags]
        if self.hints and self.hints.relaxed:
            # `_relax_fairness` erases whole labels, so a backlog could wrongly seem to be unfed.
            labels = [Label(label.constraint) for label in labels]

        table = tabulate_labels(self.system, labels)
        arrays.strong[:] = bytes(table.strong)
        if table.flows:
            native.set_flows(table.flows)
        return table

    def _view(self, native: binding.Graph, stopped: str) -> Graph:
        """Present a finished graph to the algorithms in Python, without copying its arrays."""
        counts = native.counts()
        arrays = native.view_arrays()
        table = self.decode_labels(native)

        def get_state(node: int) -> State:
            add_work(_DECODING_WORK)
            return self.search.decode(native.get_key(node))

        return Graph(
            initial=range(counts.initial),
            first=arrays.first,
            targets=arrays.targets,
            labels=arrays.labels,
            strong=table.strong,
            facts=arrays.facts,
            unexpanded=_FlaggedNodes(arrays.unexpanded),
            get_state=get_state,
            constraints=table.constraints,
            flows=table.flows,
            stopped=stopped,
            has_range_error=counts.has_cut_steps,
        )


def _relax_fairness(
    native: binding.Graph, constraints: Sequence[Constraint | None], relaxed_groups: frozenset[str]
) -> None:
    """Drop the fairness constraints of some groups of actions on the cycles of a graph. This only adds runs.

    The original could satisfy these constraints by delivering a message that a reduction has discarded.
    """
    if native.has_cycle():  # this computes the components again, since unfolding replaces the graph
        groups = (constraint and constraint[0] for constraint in constraints)
        native.drop_fairness([group in relaxed_groups for group in groups])


class _FlaggedNodes(Frozen):
    """A set of nodes, stored as one flag for each node."""

    flags: Sequence[int]

    def __contains__(self, node: object) -> bool:
        return isinstance(node, int) and bool(self.flags[node])
