"""The `LivenessGraph` of the Python engine, which expands the states again to label their steps.

A *node* is the number of a state, and an edge is labelled with the fairness constraint that its step
satisfies. A proof relies on the graph to mark as *unexpanded* every node that may lack edges:

1. a state outside `explore while`, or outside the caller's selection (`_may_expand`);
2. a state in which a step has a range error (`_add_edges`);
3. a state that was still in the queue when the search stopped (`build_graph`).

Self-loops are left out, since a step that changes nothing neither enables nor satisfies a constraint.
Those that drain or feed a backlog are kept, because they change a count that the state does not show.
"""

from __future__ import annotations

import time
from array import array
from collections.abc import Container
from typing import Any

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.caching import cached_property
from dsmc.base.limits import poll
from dsmc.engine import stop
from dsmc.engine.growing import Growing
from dsmc.engine.liveness.lasso import CycleResult
from dsmc.engine.liveness.paths import BreadthFirstTree
from dsmc.engine.liveness.patterns import ViolationPattern, search_pattern
from dsmc.engine.liveness.prefixes import build_prefix, list_prefix_sizes
from dsmc.engine.liveness.properties import list_predicates
from dsmc.engine.liveness.state_graph import UNFAIR, Graph
from dsmc.engine.machine import State
from dsmc.engine.outcome import Limits, Pump, Run, Statistics
from dsmc.engine.progress import Watcher
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.result import Exhausted, Unfinished
from dsmc.search.space import Control, Counts, Event, LostTraceError, StateSpace
from dsmc.search.temporal.labels import Label, read_log, tabulate_labels

#: The number of states that are expanded between two checks of the limits.
_BATCH = 512
_BLANK = Label(constraint=None)
_PROGRESS_NOTE = "checking liveness"
#: A graph whose search ended like this is still searched for lassos.
_INTERRUPTS = (stop.Cause.INTERRUPTED, stop.Cause.ABANDONED)


class PythonGraph:
    """A `LivenessGraph` that is built already. It has no shortcuts."""

    def __init__(self, full: Graph) -> None:
        self.full = full

    def search_pattern(self, pattern: ViolationPattern) -> CycleResult:
        """Look for a fair lasso that matches a pattern: in growing prefixes, then in the full graph."""
        for prefix, reachable in self._prefixes:
            result = search_pattern(prefix, reachable, pattern)
            if result.lasso is not None:
                return result
        return search_pattern(self.full, self._reachable, pattern)

    def describe_size(self) -> str:
        """Say how many states and steps the graph has."""
        return self.full.describe_size()

    @cached_property
    def _prefixes(self) -> list[tuple[Graph, BreadthFirstTree]]:
        """The prefixes of a large graph, each with the tree of its reachable nodes."""
        prefixes = (build_prefix(self.full, size) for size in list_prefix_sizes(self.full.size))
        return [(prefix, BreadthFirstTree.from_initial(prefix)) for prefix in prefixes]

    @cached_property
    def _reachable(self) -> BreadthFirstTree:
        """The tree of the reachable nodes of the full graph."""
        return BreadthFirstTree.from_initial(self.full)


def explore_graph(
    machine: PythonMachine,
    limits: Limits,
    watch: Watcher | None = None,
    *,
    fair: bool = True,
    only: Container[State] | None = None,
) -> tuple[Graph, Exhausted | Unfinished]:
    """Build the graph of all states, or expand `only` some. Return it with the end of its search.

    Without `fair`, no edge has a label. A limit or Ctrl-C leaves a partial graph, but this raises if
    no time or memory is left to analyse one.
    """
    space = _GraphSpace(machine, fair, only)
    goal = Goal(properties=frozenset(), exhaustive=True)
    end = explore(space, goal, limits, watch).end
    if isinstance(end, Exhausted):
        return space.build_graph(stopped=""), end

    reason = end.reason
    if end.is_aborted and isinstance(reason, stop.Stop) and reason.cause not in _INTERRUPTS:
        raise stop.Stopped(reason)
    return space.build_graph(stopped=reason), end


class _GraphSpace(StateSpace):
    """A breadth-first state space that records every labelled edge and evaluates no property."""

    def __init__(self, machine: PythonMachine, fair: bool, only: Container[State] | None) -> None:
        self._machine = machine
        self._fair = fair
        self._only = only
        self._actions = machine.labelled()
        self._evaluate_facts = machine.facts(list_predicates(machine.system))
        self.error = machine.error
        self.is_bounded = machine.is_within is not None or only is not None
        self.requested = time.perf_counter()

        initial, violated = machine.initial()
        self._violated = set(violated)
        self._initial_count = len(initial)
        #: The state of each node, in the order of discovery. This is also the queue.
        self._states = list(initial)
        self._nodes = {state: node for node, state in enumerate(self._states)}
        #: The number of each label that has occurred.
        self._label_numbers: dict[Label, int] = {}

        # The edges of node `n` have the indices from `_first[n]` up to `_first[n + 1]` in the other arrays.
        self._first = array("q", [0])
        self._targets = array("q")
        self._labels = array("q")
        self._unexpanded: set[int] = set()
        self._has_range_error = False

    @property
    def _dequeued(self) -> int:
        """The number of states whose edges are recorded."""
        return len(self._first) - 1

    def begin(self, control: Control) -> Event:
        """Start from the initial states, which are stored already."""
        return Event.PAUSED if self._states else Event.EXHAUSTED

    def advance(self, control: Control) -> Event:
        """Record the edges of the next batch of states."""
        control.end_batch(self.counts(), _PROGRESS_NOTE)
        for _ in range(_BATCH):
            poll()
            self._expand(self._dequeued, control)
            if self._dequeued == len(self._states):
                return Event.EXHAUSTED
        return Event.PAUSED

    def _expand(self, node: int, control: Control) -> None:
        """Record the edges of the next node in the queue, or mark it as unexpanded."""
        if self._may_expand(self._states[node]):
            self._add_edges(node, control)
        else:
            self._unexpanded.add(node)
        self._first.append(len(self._targets))

    def _may_expand(self, state: State) -> bool:
        """Return whether the caller has selected a state, and it satisfies `explore while`."""
        if self._only is not None and state not in self._only:
            return False
        is_within = self._machine.is_within
        return is_within is None or is_within(state)

    def _add_edges(self, node: int, control: Control) -> None:
        """Append the distinct edges of a node, without self-loops, and queue their new targets."""
        state = self._states[node]
        steps, has_range_error = self._list_steps(state, control)
        if has_range_error:
            self._has_range_error = True
            self._unexpanded.add(node)  # the failed step may have hidden successors

        edges = [
            (self._number_label(label), target)
            for description, target in steps
            for label in self._list_labels(description)
            if target != state or label.drained or label.fed
        ]
        for label, target in dict.fromkeys(edges):
            self._labels.append(label)
            self._targets.append(self._store(target))

    def _list_steps(self, state: State, control: Control) -> tuple[list[tuple[Any, State]], bool]:
        """Return each step's description and target, and whether a range error occurred."""

        def check_limits(steps: list[object]) -> None:
            # One state may have very many steps. Counting the distinct ones is slow, so it is done only
            # each time the list has doubled.
            is_power_of_two = len(steps).bit_count() == 1
            distinct = len(set(steps)) if is_power_of_two else 0
            estimated_new_states = max(0, distinct - len(self._states))
            control.end_batch(self.counts(), _PROGRESS_NOTE, unstored=estimated_new_states)

        steps = Growing(check_limits)
        violated: list[int] = []
        for append_steps in self._actions:
            append_steps(state, steps, violated)
        self._violated.update(violated)
        return steps, self.error in violated

    def _list_labels(self, description: Any) -> list[Label]:
        """Return the labels of a step, given what `PythonMachine.labelled` says about it."""
        if self._machine.system.has_backlogs:
            return read_log(*description)
        return [Label(description)]

    def _number_label(self, label: Label) -> int:
        """Return the number of a label, giving it one if it is new."""
        if label == _BLANK or not self._fair:
            return UNFAIR
        return self._label_numbers.setdefault(label, len(self._label_numbers))

    def _store(self, state: State) -> int:
        """Return the node of a state, adding it to the queue if it is new."""
        node = self._nodes.setdefault(state, len(self._states))
        if node == len(self._states):
            self._states.append(state)
        return node

    def counts(self) -> Counts:
        """Return the size of the graph so far. Levels are not counted."""
        waiting = len(self._states) - self._dequeued
        return Counts(len(self._states), len(self._targets), levels=0, frontier=waiting)

    def measure(self, *, is_exhausted: bool) -> Statistics:
        """Return the final size of the graph."""
        return Statistics(
            states=len(self._states),
            transitions=len(self._targets),
            initial=self._initial_count,
            depth=0,
            complete_depth=0,
        )

    def list_hits(self) -> list[int]:
        """Return no hits, because the earlier search has evaluated the safety properties."""
        return []

    def find_run(self, prop: int) -> Run:
        """Fail, because there are no hits."""
        raise LostTraceError

    def find_pump(self, seconds: float) -> Pump | None:
        """Find no growth of channels, because the earlier search has looked for it."""
        return None

    def build_graph(self, stopped: str) -> Graph:
        """Return the graph so far. The states that are still in the queue become unexpanded nodes."""
        # An interrupted expansion may have left some edges beyond those of the last finished node.
        edge_count = self._first[-1]
        del self._targets[edge_count:]
        del self._labels[edge_count:]

        waiting = range(self._dequeued, len(self._states))
        # A waiting node has no edges, so its range in the arrays of edges begins and ends at their end.
        empty_rows = array("q", [edge_count] * len(waiting))
        table = tabulate_labels(self._machine.system, list(self._label_numbers))
        return Graph(
            initial=range(self._initial_count),
            first=self._first + empty_rows,
            targets=self._targets,
            labels=self._labels,
            strong=table.strong,
            facts=[self._evaluate_facts(state) for state in self._states],
            unexpanded=self._unexpanded.union(waiting),
            get_state=self._states.__getitem__,
            constraints=table.constraints,
            flows=table.flows,
            stopped=stopped,
            has_range_error=self._has_range_error,
            violated=frozenset(self._violated),
        )
