"""Selects what a picture shows inside a loop, so that the reader sees why repeating it does not help.

Example: a client resends `Command(2)` forever. The arrows alone show only that the server does nothing.
The server's last test shows why: "`n == sequence + 1` is false: 2 != 2 + 1, so skips `submit(n)`".
"""

from __future__ import annotations

from math import inf

from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.data import Change, Step, TraceData
from dsmc.traces.record.locations import describe_location
from dsmc.traces.record.phrases import list_parts


def is_in_loop(trace: TraceData, number: int | None) -> bool:
    """Return whether the step with a number repeats forever."""
    return trace.loop is not None and number is not None and number > trace.loop


def find_last_test(trace: TraceData, step: Step) -> str:
    """Return the last test of a step in the loop, with its values. It selects what the step finally does.

    A guard does not count, since it only says that the step can happen.
    """
    if not is_in_loop(trace, step.number):
        return ""
    distances = dict(step.distances)
    tests = [line for line in step.branches if list_parts(line)[0] != "when "]
    relevant = [line for line in tests if distances.get(line, inf) < inf]
    return relevant[-1] if relevant else ""


def find_testing_step(trace: TraceData) -> Step | None:
    """Return the step whose test best explains a loop: the first that handles a message, if one does."""
    steps = [step for step in trace.explained if find_last_test(trace, step)]
    return min(steps, key=lambda step: not step.received, default=None)


def list_tested_messages(trace: TraceData) -> set[int]:
    """Return the messages that a node receives in the loop, if it also has a test there."""
    steps = [step for step in trace.explained if is_in_loop(trace, step.number)]
    testing = {step.lane for step in steps if find_last_test(trace, step)}
    return {number for step in steps if step.lane in testing for number in step.received}


def list_idle_writes(trace: TraceData, step: Step) -> list[Change]:
    """Return the assignments of a step in the loop that leave their variable as it is."""
    run = trace.execution
    if run is None or not run.accesses or not is_in_loop(trace, step.number):
        return []
    before, after = trace.states[step.number - 1 : step.number + 1]
    writes = []
    for access in run.accesses[step.number]:
        if access.target is None or not access.target.variable:
            continue
        variable = run.system.variable(access.target.variable)
        if variable.storage in HIDDEN or variable.is_hidden:
            continue
        write = describe_location(variable, access.target.keys, before, after)
        if write.was == write.now and write not in writes:
            writes.append(write)
    return writes
