"""Checks that steps which a replay moves to an earlier place are still the operations of the trace.

The same code may do something else there. If a thread scans a table and then updates the row that it
has found, an earlier scan may find another row, and the update is then not the one in the trace.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.ir.system import Purpose, Storage, Variable
from dsmc.traces.explanation.conflicts import Conflict
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.record.accesses import Location, Tracer
from dsmc.traces.record.changes import Values
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.following import Path
from dsmc.traces.record.locations import read_entry


class MovedStep(NamedTuple):
    """The locations that a moved step `uses` and `writes`, and the variables that it finds `changed`."""

    uses: set[Location]
    writes: set[Location]
    changed: set[str]

    def has_conflict(self, conflict: Conflict, written: set[str]) -> bool:
        """Does it still conflict with the step that it has passed, which has `written` some variables?

        If it no longer writes the location, the reason must be what it finds there and in those variables.
        """
        location = conflict.location
        if conflict.late_reads or any(map(location.overlaps, self.writes)):
            return any(map(location.overlaps, self.uses))
        is_explained = location.variable in self.changed and self.changed <= written
        return is_explained and any(map(location.overlaps, self.uses))


def follow_moved_step(
    trace: TraceData, replays: Replays, moved: list[int], path: Path
) -> MovedStep | None:
    """Return what the last of the `moved` steps does in a run that begins with them.

    Return None if it has become another operation, because it reads other values of local names. The
    same goes for each earlier step with an effect outside its thread.
    """
    assert trace.execution is not None
    system = trace.execution.system
    late = moved[-1]
    states = list(map(replays.decode, path.list_states()[: len(moved) + 1]))
    for number, before in zip(moved, states, strict=False):
        is_operation = number == late or _has_outside_effect(trace.steps[number])
        changed = _list_changed_inputs(trace, number, before)
        if is_operation and any(variable.storage is Storage.LOCAL for variable in changed):
            return None

    before, after = states[-2:]
    accesses = Tracer(system).list_accesses(path.list_steps()[len(moved) - 1], before, after)
    writes = {access.target for access in accesses if access.target}
    reads = {source for access in accesses for source in access.sources}
    uses = {location for location in reads | writes if location.variable}

    changed_inputs = list(_list_changed_inputs(trace, late, before))
    if any(map(_is_declared_by_user, changed_inputs)):
        # These may be the arguments of an operation, which is then about other rows of the component.
        uses = {used for used in uses if not system.variable(used.variable).is_in_component}
    return MovedStep(uses, writes, {v.name for v in changed_inputs if _is_visible(v)})


def _is_visible(variable: Variable) -> bool:
    return _is_declared_by_user(variable) or (variable.is_in_component and not variable.is_hidden)


def _has_outside_effect(step: Step) -> bool:
    """Does a step send, use a component, or change a variable other than its thread's own?"""
    return bool(step.sent or step.operations or any(change.place for change in step.changes))


def _is_declared_by_user(variable: Variable) -> bool:
    is_internal = (
        variable.is_in_component or variable.is_hidden or variable.storage is Storage.GHOST
    )
    return variable.purpose is Purpose.DECLARED and not is_internal


def _list_changed_inputs(trace: TraceData, number: int, before: Values) -> Iterator[Variable]:
    """Yield the variables in which a step of the trace would read other values in another state."""
    assert trace.execution is not None
    system = trace.execution.system
    original = trace.states[number - 1]
    written: list[Location] = []
    for access in trace.execution.accesses[number]:
        for source in access.sources:
            if source.variable and not any(target.contains(source) for target in written):
                variable = system.variable(source.variable)
                keys = source.keys
                if read_entry(variable, keys, original) != read_entry(variable, keys, before):
                    yield variable
        if access.target and access.replaces:
            written.append(access.target)
