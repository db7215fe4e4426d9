"""Finds the assignments that write the value which another step has already written.

Such an assignment changes nothing, but it may be the one that loses the other step's update.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from typing import NamedTuple

from dsmc.ir.system import Purpose, Storage
from dsmc.traces.record.accesses import Access, Location
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.data import Change, Step, Thread, TraceData
from dsmc.traces.record.locations import describe_location, locate
from dsmc.traces.record.phrases import find_value


class _Writer(NamedTuple):
    """The thread that makes a write, and the sender of the last message that it has received."""

    lane: int | None
    thread: Thread | None
    client: tuple[int, Thread | None] | None

    def continues(self, earlier: _Writer) -> bool:
        """Is it the same thread, and not now at work for another client?"""
        is_same = (
            self.thread is not None and self.thread == earlier.thread and self.lane == earlier.lane
        )
        return is_same and earlier.client in (None, self.client)


def _list_writers(trace: TraceData) -> Iterator[tuple[Step, _Writer]]:
    clients: dict[object, tuple[int, Thread | None]] = {}
    for step in trace.explained:
        for message in map(trace.message, step.received):
            clients[step.lane, step.thread] = message.source, trace.steps[message.sent].thread
        yield step, _Writer(step.lane, step.thread, clients.get((step.lane, step.thread)))


class Overwrites:
    """The writes of a run that follow an earlier write to the same location."""

    def __init__(self, trace: TraceData, accesses: Sequence[Sequence[Access]]) -> None:
        assert trace.execution is not None
        self._trace = trace
        self._run = trace.execution
        self._accesses = accesses
        #: The steps and locations in which code writes over what an earlier step has written.
        self._repeated: set[tuple[int, Location]] = set()
        #: Those of them in which one thread writes over the value of another.
        self._contended: set[tuple[int, Location]] = set()
        #: Those in which a thread writes over nothing but its own value.
        self._own: set[tuple[int, Location]] = set()

        last_writers = defaultdict[str, dict[Location, _Writer]](dict)
        for step, writer in _list_writers(trace):
            targets = {access.target for access in accesses[step.number] if access.target}
            for target in targets:
                self._classify(step, writer, target, last_writers[target.variable])
            for target in targets:
                last_writers[target.variable][target] = writer

    def _classify(
        self, step: Step, writer: _Writer, target: Location, last_writers: dict[Location, _Writer]
    ) -> None:
        """Record whose value a write replaces, given who last wrote each part of its variable."""
        write = step.number, target
        earlier = [other for place, other in last_writers.items() if place.overlaps(target)]
        if earlier and all(map(writer.continues, earlier)):
            self._own.add(write)
        elif earlier and not (step.fault or step.restarted):
            self._repeated.add(write)

        previous = last_writers.get(target)
        if step.thread and previous and previous.thread not in (None, step.thread):
            self._contended.add(write)

    def is_own(self, step: Step, change: Change) -> bool:
        """Return whether a thread only repeats its own last write, which can lose no update."""
        if change.place is None or find_value(change.was) != find_value(change.now):
            return False
        return change.was == change.now and (step.number, locate(change.place)) in self._own

    def list_unchanged(self, step: Step, watched: Container[str]) -> Iterator[Change]:
        """Yield the writes of a step that leave the value as it is, but may lose an update.

        `watched` has the variables that the property reads.
        """
        if step.error:
            return
        seen: set[Location] = set()
        for access in self._accesses[step.number]:
            target = access.target
            if target is None or not target.variable or target in seen:
                continue
            if self._may_lose_update(step, access, target, watched):
                seen.add(target)
                variable = self._run.system.variable(target.variable)
                before, after = self._trace.states[step.number - 1 : step.number + 1]
                change = describe_location(variable, target.keys, before, after)
                if change.was == change.now and change not in step.changes:
                    yield change

    def _may_lose_update(
        self, step: Step, access: Access, target: Location, watched: Container[str]
    ) -> bool:
        """Does a write replace another thread's value, or an earlier value that matters?"""
        variable = self._run.system.variable(target.variable)
        if variable.storage in HIDDEN or variable.is_hidden:
            return False
        if variable.owner and not target.keys:
            return False  # the access is only estimated, and does not name the node
        write = step.number, target
        if variable.owner and access.replaces and write in self._contended:
            return True

        is_data = variable.purpose is Purpose.DECLARED and variable.storage is not Storage.GHOST
        if not is_data or write not in self._repeated:
            return False
        if any(map(target.overlaps, access.sources)):
            return False  # an update such as `x := max(x, n)` loses nothing
        is_read_later = self._run.get_graph().is_read(Location(variable.name), after=step.number)
        is_constant = not access.sources
        return variable.name in watched or (is_read_later and not is_constant)
