"""Selects the writes behind the conditions that decide a violation.

Example: a transaction commits in the last step because `conflicts` is empty. Another thread has emptied
it, because `users == 0`, and the transaction has run `users += 1` only after that. A picture needs:

* the last write to what a deciding condition reads (`conflicts := {}`);
* the conditions of that write, if threads contend for its variable (`users == 0`), and so on;
* all other writes to such contended state, since the error is their order (`users += 1`).

The conditions of the last step decide. So do all in the slice of a history of transactions, because
they are its concurrency control. A guard or loop that tests its own thread's state only says how far
that thread has come, and does not count.
"""

from __future__ import annotations

from collections import defaultdict
from typing import NamedTuple

from dsmc.ir.system import Storage
from dsmc.traces.explanation.relevance import Criterion
from dsmc.traces.record.accesses import Access, Location
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.data import Step, Thread, TraceData
from dsmc.traces.record.graph import UNRELATED


class _Actor(NamedTuple):
    lane: int | None
    thread: Thread | None


class DecidingWrites:
    """Follows the operands of deciding conditions back through a run."""

    def __init__(self, trace: TraceData, criterion: Criterion) -> None:
        assert trace.execution is not None
        self._system = trace.execution.system
        self._accesses = trace.execution.get_graph().accesses
        self._last_step = trace.length

        #: For each variable, the parts that the code of nodes writes, and who does.
        self._writers = defaultdict[str, set[tuple[Location, _Actor]]](set)
        for step in trace.explained[1:]:
            if step.lane is None or step.fault or step.restarted:
                continue
            for target in filter(None, (access.target for access in self._accesses[step.number])):
                self._writers[target.variable].add((target, _Actor(step.lane, step.thread)))

        #: The locations whose current value is tested later.
        self._tested: set[Location] = set()
        #: Those that one thread tests and another one writes.
        self._contended: set[Location] = set()
        self._last_writes = defaultdict[int, set[Location]](set)
        if trace.verdict == "violated" and trace.loop is None:
            for step in reversed(trace.explained[1:]):
                decides = criterion.has_transactions or step.number == trace.length
                self._follow_step(step, decides=decides)

    def includes(self, step: Step, location: Location) -> bool:
        """Does the change of a location in a step bear on a deciding condition?"""
        if step.number == self._last_step:
            return False
        return any(map(location.overlaps, self._last_writes[step.number] | self._contended))

    def _follow_step(self, step: Step, *, decides: bool) -> None:
        for access in reversed(self._accesses[step.number]):
            target = access.target
            if target is None:
                condition = access.evaluation
                if decides and condition and condition.controls and access.distance < UNRELATED:
                    is_guard = condition.statement is None and not step.is_branch
                    self._add_operands(step, access, only_contended=is_guard)
            elif any(map(target.overlaps, self._tested)):
                if access.replaces:
                    self._tested = {place for place in self._tested if not target.contains(place)}
                if self._is_local(target):
                    self._add_operands(step, access)
                else:
                    self._last_writes[step.number].add(target)
                    decides |= any(map(target.overlaps, self._contended))

        # The names that a step binds mean nothing in earlier steps.
        self._tested = {location for location in self._tested if location.variable}

    def _add_operands(self, step: Step, access: Access, *, only_contended: bool = False) -> None:
        for source in access.sources:
            if self._is_local(source):
                self._tested.add(source)
            elif self._is_declared(source):
                if self._has_other_writer(source, _Actor(step.lane, step.thread)):
                    self._contended.add(source)
                if source in self._contended or not only_contended:
                    self._tested.add(source)

    def _has_other_writer(self, location: Location, reader: _Actor) -> bool:
        writes = self._writers[location.variable]
        return any(writer != reader and location.overlaps(part) for part, writer in writes)

    def _is_local(self, location: Location) -> bool:
        if not location.variable:
            return True
        return self._system.variable(location.variable).storage is Storage.LOCAL

    def _is_declared(self, location: Location) -> bool:
        variable = self._system.variable(location.variable)
        is_internal = variable.is_hidden or variable.is_in_component
        return not is_internal and variable.storage not in (*HIDDEN, Storage.GHOST)
