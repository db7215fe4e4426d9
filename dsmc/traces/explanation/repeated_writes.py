"""Finds the values that a step assigns and then replaces.

Example: `redo := some(entry); apply()` leaves `redo` empty if `apply` clears it. A comparison of states shows
no change, although the second write may be the bug.

A loop may assign hundreds of values. Of those, only the net change is shown. If there is none, the first and
the last value show that the step has undone its own writes.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import groupby

from dsmc.base.frozen import replace
from dsmc.ir.system import System
from dsmc.traces.explanation.unexecuted import is_stated_write
from dsmc.traces.record.accesses import Access, Location, Values
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.data import AnyTrace, RepeatedWrite
from dsmc.traces.record.locations import describe_location

#: With more values between the old and the new one, a line becomes hard to read.
_MOST_BETWEEN = 3


def add_repeated_writes(trace: AnyTrace, accesses: Sequence[Sequence[Access]]) -> AnyTrace:
    """Return the trace with the `repeated_writes` of its steps, given the accesses of each."""
    assert trace.execution is not None
    steps = []
    for step in trace.explained[1:]:
        if step.number == len(trace.states):
            continue  # it fails, and leads to no state
        before, after = trace.states[step.number - 1 : step.number + 1]
        writes = tuple(_list_repeated(trace.execution.system, accesses[step.number], before, after))
        if writes:
            steps.append(replace(step, repeated_writes=writes))
    return trace.with_steps(steps) if steps else trace


def _list_repeated(
    system: System, accesses: Sequence[Access], before: Values, after: Values
) -> Iterator[RepeatedWrite]:
    writes_by_target = defaultdict[Location, list[Access]](list)
    for access in accesses:
        if access.target and access.target.variable:
            writes_by_target[access.target].append(access)

    for target, writes in writes_by_target.items():
        stated = [write for write in writes if is_stated_write(system, target.variable, write.span)]
        if len(stated) < 2:
            continue
        variable = system.variable(target.variable)
        if variable.is_hidden or variable.storage in HIDDEN or (variable.owner and not target.keys):
            continue
        # A write is evaluated in the state that the earlier ones have left. One to a whole map also ends
        # the last value of its entry.
        overlapping = (a for a in accesses if a.target and a.target.overlaps(target))
        states = [before, *(a.evaluation.state for a in overlapping if a.evaluation), after]
        values = [describe_location(variable, target.keys, state, state).now for state in states]
        distinct = [value for value, _ in groupby(values)]
        between = distinct[1:-1]
        if len(between) > _MOST_BETWEEN:
            is_undone = distinct[0] == distinct[-1]
            between = [between[0], "…", between[-1]] if is_undone else []
        if between:
            change = describe_location(variable, target.keys, before, after)
            yield RepeatedWrite(change, tuple(between))
