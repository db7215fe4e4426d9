"""Finds where a value came from: the step that wrote it, erased it or let it expire."""

from __future__ import annotations

import enum
from typing import NamedTuple

from dsmc.ir.system import Storage, Variable
from dsmc.traces.record.accesses import Location
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.locations import describe_location
from dsmc.traces.record.timers import counts_down


class Cause(enum.Enum):
    """How a step changes a value."""

    WRITE = enum.auto()
    CRASH = enum.auto()
    TIME = enum.auto()


class Origin(NamedTuple):
    """The last change of a location."""

    step: int
    cause: Cause


def find_origin(trace: TraceData, location: Location, before: int) -> Origin | None:
    """Return the last change of a location before a step; None if it has its initial value."""
    assert trace.execution is not None
    variable = next(v for v in trace.execution.system.variables if v.name == location.variable)
    for n in range(before - 1, 0, -1):
        old, new = trace.states[n - 1], trace.states[n]
        if old[variable.name] == new[variable.name]:
            continue
        change = describe_location(variable, location.keys, old, new)
        if change.was == change.now:
            continue
        if counts_down(trace.execution.steps[n - 1]):
            return Origin(n, Cause.TIME)
        is_lost = change.owner in trace.steps[n].crashed and _is_lost(variable, trace.steps[n])
        return Origin(n, Cause.CRASH if is_lost else Cause.WRITE)
    return None


def _is_lost(variable: Variable, crash: Step) -> bool:
    """Is a change in a crash due to that crash? A step that it interrupts may write durable state."""
    if variable.storage is Storage.BUFFERED:
        return not crash.is_interrupted
    return variable.storage is Storage.VOLATILE
