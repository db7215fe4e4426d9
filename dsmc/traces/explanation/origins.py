"""Finds where a value came from: the step that wrote it, erased it or let it expire."""

from __future__ import annotations

import enum
from bisect import bisect_left
from collections.abc import Iterator
from typing import NamedTuple

from dsmc.ir.system import Storage, Variable
from dsmc.traces.record.accesses import Location
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.locations import describe_location, read_entry
from dsmc.traces.record.timers import counts_down


class Cause(enum.Enum):
    """How a step changes a value."""

    WRITE = enum.auto()
    CRASH = enum.auto()
    TIME = enum.auto()


class Origin(NamedTuple):
    """A change of a location."""

    step: int
    cause: Cause


def find_origin(trace: TraceData, location: Location, before: int) -> Origin | None:
    """Return the last change of a location before a step; None if it has its initial value."""
    return next(list_origins(trace, location, before), None)


def list_origins(trace: TraceData, location: Location, before: int) -> Iterator[Origin]:
    """Yield the changes of a location before a step, the latest first. A stretch of ticks is one."""
    assert trace.execution is not None
    variable = trace.execution.system.variable(location.variable)
    end = bisect_left(trace.recorded, before, key=lambda step: step.number)
    for step in reversed(trace.recorded[1:end]):
        old, new = trace.states[step.number - 1 : step.number + 1]
        if old[variable.name] == new[variable.name]:
            continue
        if read_entry(variable, location.keys, old) == read_entry(variable, location.keys, new):
            continue
        if counts_down(trace.execution.steps[step.number - 1]):
            yield Origin(step.number, Cause.TIME)
        elif not step.crashed:
            yield Origin(step.number, Cause.WRITE)
        else:
            change = describe_location(variable, location.keys, old, new)
            is_lost = change.owner in step.crashed and _is_lost(variable, step)
            yield Origin(step.number, Cause.CRASH if is_lost else Cause.WRITE)


def _is_lost(variable: Variable, crash: Step) -> bool:
    """Is a change in a crash due to that crash? A step that it interrupts may write durable state."""
    if variable.storage is Storage.BUFFERED:
        return not crash.is_interrupted
    return variable.storage is Storage.VOLATILE
