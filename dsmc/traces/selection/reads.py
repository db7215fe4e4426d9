"""Selects the values that a step is shown to read, because no earlier row makes them evident."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator
from math import inf

from dsmc.ir import system as y
from dsmc.ir.names import split_qualified
from dsmc.traces.explanation.origins import Cause, Origin, list_origins
from dsmc.traces.explanation.relevance import Criterion
from dsmc.traces.explanation.steps import has_effects, is_sync
from dsmc.traces.record.accesses import Location
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.data import Change, Step, Thread, TraceData
from dsmc.traces.record.locations import describe_value, locate


def locate_change(system: y.System, change: Change) -> Location | None:
    """Return the location of a change; None for a local name."""
    place = change.place
    if place is None or system.variable(place.variable).storage in HIDDEN:
        return None
    return locate(place)


class Reads:
    """Selects the reads of steps. They must come last first, to show a stale value only at its last read."""

    def __init__(self, trace: TraceData, criterion: Criterion) -> None:
        assert trace.execution is not None
        self._trace = trace
        self._criterion = criterion
        self._system = trace.execution.system
        self._accesses = trace.execution.get_graph().accesses
        self._has_crashes = any(step.crashed for step in trace.steps)
        self._origins: dict[Location, list[Origin]] = {}
        self._stale: set[Location] = set()

        #: For each variable, the parts that threads or other code (None) write, apart from faults.
        self._writers = defaultdict[str, set[tuple[Location, Thread | None]]](set)
        for step in trace.explained[1:]:
            for access in self._accesses[step.number]:
                if access.target and not step.fault:
                    self._writers[access.target.variable].add((access.target, step.thread))

    def select(self, step: Step) -> Iterator[Change]:
        """Yield the reads that a step shows. Its incidental changes must be known."""
        if step.lane is None:
            return
        shown = [change for change in step.changes if change not in step.incidental]
        changed = [locate_change(self._system, change) for change in shown]
        only_answers = bool(step.received and step.sent and not shown)

        read = self._find_read(step)
        for location in sorted(read, key=repr):
            variable = self._system.variable(location.variable)
            is_part = any(other != location and other.contains(location) for other in read)
            if is_part or variable.is_hidden:
                continue
            if not self._is_erased(variable, location, step):
                is_answer = only_answers and self._is_changing(variable, location)
                is_news = self._may_be_outdated(variable, location, step) or is_answer
                if not is_news or any(map(location.overlaps, filter(None, changed))):
                    continue
            yield describe_value(self._trace, location, step.number - 1)

    def _find_read(self, step: Step) -> set[Location]:
        """Return the state from before a step that its part of the slice reads."""
        read: set[Location] = set()
        replaced: list[Location] = []
        for access in self._accesses[step.number]:
            if access.distance == inf or is_sync(access):
                continue
            for source in access.sources:
                if source.variable and not any(target.contains(source) for target in replaced):
                    read.add(source)
            if access.target and access.replaces:
                replaced.append(access.target)
        return read

    def _may_be_outdated(self, variable: y.Variable, location: Location, step: Step) -> bool:
        """Could a read be half of a race?"""
        is_shared = variable.storage is y.Storage.SHARED
        if self._criterion.has_transactions:
            # The bars show the reads of rows, but not when a timestamp is taken or a flag is checked.
            is_row = variable.name in self._criterion.value_sources
            is_control = is_shared and not is_row and not has_effects(step)
            return is_control and bool(self._list_origins(location))
        return is_shared or self._is_contended(location, step) or self._is_stale(location, step)

    def _is_erased(self, variable: y.Variable, location: Location, step: Step) -> bool:
        """Was the last change of a node's variable a crash?"""
        if not (self._has_crashes and location.keys) or variable.storage in HIDDEN:
            return False
        origins = self._list_origins(location)
        earlier = bisect_left(origins, step.number, key=lambda origin: origin.step)
        return earlier > 0 and origins[earlier - 1].cause is Cause.CRASH

    def _is_contended(self, location: Location, step: Step) -> bool:
        """Does a thread read a variable of its node that other code of the node writes in the run?"""
        variable = self._system.variable(location.variable)
        if step.thread is None or variable.storage in HIDDEN:
            return False
        # The title of a component's operation has the values, but not the variables that held them.
        component, _ = split_qualified(variable.short_name)
        is_argument = step.operations and variable.owner and not component
        if has_effects(step) and not is_argument:
            return False
        writes = self._writers[variable.name]
        return any(thread != step.thread and location.overlaps(one) for one, thread in writes)

    def _is_changing(self, variable: y.Variable, location: Location) -> bool:
        """Is it a declared part of a node's state that the run changes?"""
        is_declared = variable.storage not in (*HIDDEN, y.Storage.GHOST)
        return bool(
            is_declared and variable.owner and location.keys and self._list_origins(location)
        )

    def _is_stale(self, location: Location, step: Step) -> bool:
        """Does a node's variable still have its initial value, while another node's has changed?

        No row shows such a value. It is shown once, at its last read.
        """
        variable = self._system.variable(location.variable)
        own = Location(variable.name, location.keys[:1])
        if variable.storage in (*HIDDEN, y.Storage.GHOST) or not own.keys or own in self._stale:
            return False
        first = self._trace.states[0]
        before = self._trace.states[step.number - 1]
        if first[variable.name] == before[variable.name]:
            return False
        if any(origin.step <= step.number for origin in self._list_origins(own)[:1]):
            return False
        self._stale.add(own)
        return True

    def _list_origins(self, location: Location) -> list[Origin]:
        """Return all changes of a location, in the order of the run."""
        if location not in self._origins:
            latest_first = list_origins(self._trace, location, len(self._trace.states))
            self._origins[location] = [*latest_first][::-1]
        return self._origins[location]
