"""Says if a violation may come from how the spec records its events, and not from the design.

Such a report shows the code to write. It offers no excuse, which would switch off a check that is needed.
"""

from __future__ import annotations

from dsmc.frontend.syntax.spans import join_lines
from dsmc.traces.explanation.split_events import find_split_event
from dsmc.traces.record.data import TraceData


def describe_split_event(trace: TraceData) -> str:
    """Return a sentence if the violation needs a crash between a write and its event."""
    split = find_split_event(trace)
    if split is None:
        return ""
    node = trace.lanes[split.crash.lane].name
    return (
        f"This run needs {node} to crash between `{join_lines(split.done)}`"
        f" and `{join_lines(split.prevented)}` (step {split.crash.step})."
    )


def advise_on_recording(trace: TraceData) -> str:
    """Return what to write so that the events say what the design does, or nothing."""
    if split := find_split_event(trace):
        return (
            f"if `{join_lines(split.event)}` only records the write beside it,"
            f" write `atomic {{ {join_lines(split.group)} }}`"
        )
    return trace.diagnosis.advice if trace.diagnosis else ""
