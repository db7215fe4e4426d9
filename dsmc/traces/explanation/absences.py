"""Adds to the dependence graph the writes that did not happen.

If the violation depends on a value, it also depends on the write that would have replaced that value. In

    on Yes { broadcast Commit to Shard; logged := true }
    on restart { broadcast Decision(logged) to Shard }

a crash after the first broadcast leaves `logged` false, and the restart reads that. The run has no
`logged := true`, yet that is the line to look at. It gets a WOULD_REPLACE edge from the reader.

`unexecuted` finds what a node was about to do. This module finds who would have noticed.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.backends.python.events import Described
from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.ir import system as y
from dsmc.traces.explanation.relevance import Criterion
from dsmc.traces.explanation.unexecuted import (
    Effect,
    ThreadAhead,
    list_effects,
    list_interrupted,
    list_threads_ahead,
)
from dsmc.traces.record.accesses import Location, Values
from dsmc.traces.record.components import describe_operations, list_operations
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.findings import Absence, Obstacle
from dsmc.traces.record.graph import NEAR, Dependence, Edge, Graph, Vertex
from dsmc.traces.record.locations import locate


class Absences:
    """Adds what crashes and slow threads leave undone in one run."""

    def __init__(self, trace: TraceData, criterion: Criterion, graph: Graph) -> None:
        assert trace.execution is not None
        self._trace = trace
        self._system = trace.execution.system
        self._criterion = criterion
        self._graph = graph
        #: The threads that have not stopped by the end, and have no absence yet.
        self._threads: list[ThreadAhead] = []
        # The explanation of a deadlock or a lasso already says where each thread waits.
        lists_waits = trace.loop is not None or isinstance(criterion.prop, y.NoDeadlock)
        if criterion.is_sliced and trace.verdict == "violated" and not lists_waits:
            self._threads = list_threads_ahead(self._system, trace.states[-1])

    def add_unreached_writes(self) -> list[tuple[Vertex, set[Location]]]:
        """Add for each thread the next write to a value that the graph so far reads.

        Return the new vertices, each with the state that keeps its thread waiting.
        """
        added = []
        for thread in list(self._threads):
            if vertex := self._add_unreached(thread):
                self._threads.remove(thread)
                added.append((vertex, thread.blockers))
        return added

    def _add_unreached(self, thread: ThreadAhead) -> Vertex | None:
        """Add the first write ahead of a thread that would replace a value near the violation."""
        trace = self._trace
        last_step = self._find_last_step(thread, trace.length)
        for write in thread.effects:
            if write.target is None:
                continue
            if last_step == 0 and not self._system.variable(write.target.variable).owner:
                continue  # a thread that has not even begun takes no part in the shared state
            if thread.lane == trace.steps[-1].lane and self._is_violating_write(write.target):
                continue  # undoing the violating write would only erase the evidence
            reader = self._graph.find_reader(write.target, after=last_step)
            if reader and reader.distance <= NEAR:
                step = min(reader.step, trace.length)
                absence = Absence(Obstacle.UNREACHED, step, thread.lane, write.code)
                return self._graph.add(step, absence, [reader.link(Dependence.WOULD_REPLACE)])
        return None

    def _is_violating_write(self, location: Location) -> bool:
        """Does the violating step change a location?"""
        if self._trace.decisive is None:
            return False
        changes = self._trace.steps[self._trace.decisive].changes
        return any(change.place and locate(change.place).overlaps(location) for change in changes)

    def _find_last_step(self, thread: ThreadAhead, until: int) -> int:
        """Return the step that has brought a thread to where it is after step `until`, or 0."""
        for step in reversed(self._trace.steps[: until + 1]):
            if thread.takes(step) or thread.lane in step.restarted:
                return step.number
        return 0

    def add_crash(self, crash: Step) -> None:
        """Add what the nodes of a crash were about to do: the rest of the step, or of their threads."""
        for lane, effect in self._list_prevented(crash):
            absence = Absence(Obstacle.CRASH, crash.number, lane, effect.code, unsent=effect.sent)
            if effect.operation:
                title = self._describe_operation(crash, effect.operation)
                if not title:
                    continue
                absence = replace(absence, operation=effect.operation, step_title=title)
            self._graph.add(crash.number, absence, self._list_edges(effect, crash))

    def _describe_operation(self, crash: Step, event: Described) -> str:
        """Return the title of an operation that a crash prevents, or nothing for mere bookkeeping."""
        assert self._trace.execution is not None
        interrupted = self._trace.execution.steps[crash.number - 1]
        whole = next(a for a in self._system.actions if a.name == interrupted.action.origin.whole)
        step = replace(interrupted, action=whole, events=(event,))
        operations = list_operations(self._system, step, self._trace.states[crash.number - 1], None)
        return describe_operations(op for op in operations if not op.is_bookkeeping)

    def _list_prevented(self, crash: Step) -> Iterator[tuple[int, Effect]]:
        """Yield the effects that a crash prevents, each with the lane of its node."""
        if crash.is_interrupted and crash.lane is not None:
            for effect in list_interrupted(self._trace, crash, self._graph.accesses[crash.number]):
                yield crash.lane, effect
            return
        for thread in list_threads_ahead(self._system, self._trace.states[crash.number - 1]):
            last_step = self._trace.steps[self._find_last_step(thread, crash.number - 1)]
            if thread.lane in crash.crashed and thread.takes(last_step):
                for effect in thread.effects:
                    yield thread.lane, effect

    def _list_edges(self, effect: Effect, crash: Step) -> list[Edge]:
        """Return the edges from whatever would have noticed an effect that a crash prevents."""
        root = self._graph.root
        if effect.sent or effect.operation:
            return [link_withheld(self._trace, self._graph)]
        if effect.target is None:  # an event of a history
            return [root.link(Dependence.WOULD_REPLACE)] if self._criterion.has_history else []

        storage = self._system.variable(effect.target.variable).storage
        if storage in y.LOST:
            return []  # the crash would have erased this write anyway
        # A `sync` writes the internal copy on the disk, which the crash itself reads back.
        since = crash.number - 1 if storage is y.Storage.INTERNAL else crash.number
        reader = self._graph.find_reader(effect.target, after=since)
        return [reader.link(Dependence.WOULD_REPLACE)] if reader else []


def link_withheld(trace: TraceData, graph: Graph) -> Edge:
    """Return the edge to something that keeps a message from being sent."""
    # If the violation is that something never happens, any message might have brought it about.
    is_awaited = trace.decisive is None
    return graph.root.link(Dependence.PREVENTS if is_awaited else Dependence.WITHHOLDS)


def add_delivery(
    trace: TraceData, absence: Absence, delivery: TracedStep, before: Values, after: Values
) -> Vertex:
    """Add a message that did not arrive in time, given the step that receives it in another run.

    The absence names the write of that step which the violation depends on most directly.
    """
    assert trace.execution is not None
    graph = trace.execution.get_graph()
    writes = list_effects(trace.execution.system, delivery, before, after)
    if absence.obstacle is Obstacle.LATE:
        executed = {access.span for access in graph.accesses[absence.step]}
        writes = [write for write in writes if write.code not in executed]

    nearest = graph.root.link(Dependence.POSSIBLE)
    for write in writes:
        reader = write.target and graph.find_reader(write.target, after=absence.step - 1)
        if not reader:
            continue
        edge = reader.link(Dependence.WOULD_REPLACE)
        if edge.distance < nearest.distance:
            nearest = edge
            absence = replace(absence, code=write.code)
    return graph.add(absence.step, absence, [nearest])
