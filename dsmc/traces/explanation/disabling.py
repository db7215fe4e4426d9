"""Finds the write that keeps the needed work of a stuck run disabled.

Example: a scanner moves its cursor past an event that becomes due only later. The property reads neither the
cursor nor anything that the scanner writes, so the slice ranks that write as remote. But with the earlier
cursor, the last state would enable the scan, and work would then reach the goal.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.ir import system as y
from dsmc.ir.access import head_of, looked_at, of_property
from dsmc.ir.types import Value
from dsmc.traces.record.accesses import Location
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.data import AnyTrace, Change, Step, TraceData
from dsmc.traces.record.locations import locate
from dsmc.traces.runs.stuck import get_work_explorer

#: The most states that the search for a way out may expand after one write is undone.
_MOST_STATES = 1_000


class _Write(NamedTuple):
    """The last change of a shared variable, or of one node's part of a variable."""

    step: Step
    change: Change
    part: Location


def mark_disabling_write(trace: AnyTrace, machine: PythonMachine, prop: y.Property) -> AnyTrace:
    """Return the trace of a stuck run, in which the latest such write counts as deciding."""
    explorer = get_work_explorer(machine, prop)
    for write in _list_last_writes(trace, _list_guard_variables(machine.system, prop)):
        with explorer.limit_states(_MOST_STATES):
            is_disabling = explorer.has_way_out(machine.encode(_undo(trace, write)))
        if is_disabling:
            step = write.step
            incidental = tuple(change for change in step.incidental if change != write.change)
            deciding = (*step.deciding, write.change)
            shown = replace(step, deciding=deciding, incidental=incidental, silent=False)
            return trace.with_steps([shown])
    return trace


def _list_guard_variables(system: y.System, prop: y.Property) -> set[str]:
    """Return the declared variables that a guard of work reads. Those of the property are shown anyway."""
    functions = system.functions_by_name
    read: set[str] = set()
    for action in system.actions:
        if action.origin.kind.is_work:
            read.update(looked_at(head_of(action), functions))
    read.difference_update(looked_at(of_property(prop), functions))
    variables = map(system.variable, read)
    return {v.name for v in variables if v.storage not in HIDDEN and not v.is_hidden}


def _list_last_writes(trace: TraceData, names: set[str]) -> Iterator[_Write]:
    """Yield the last write to each part of some variables, the latest first. A loop's own are left out."""
    assert trace.execution is not None
    system = trace.execution.system
    seen: set[Location] = set()
    for step in reversed(trace.explained[1:]):
        for change in step.changes:
            if (
                change.place is None
                or change.place.variable not in names
                or change.was == change.now
            ):
                continue
            location = locate(change.place)
            is_shared = system.variable(location.variable).owner is None
            part = Location(location.variable, () if is_shared else location.keys[:1])
            is_in_loop = trace.loop is not None and step.number > trace.loop
            if part not in seen and not is_in_loop:
                yield _Write(step, change, part)
            seen.add(part)


def _undo(trace: TraceData, write: _Write) -> dict[str, Value]:
    """Return the last state of a run, but with the value from before a write."""
    name = write.part.variable
    last = dict(trace.states[-1])
    earlier = trace.states[write.step.number - 1][name]
    if write.part.keys:
        (node,) = write.part.keys
        by_node = list(last[name])
        by_node[node] = earlier[node]
        last[name] = tuple(by_node)
    else:
        last[name] = earlier
    return last
