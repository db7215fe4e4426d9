"""The lines of a text trace that give the values of `--show`."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from operator import attrgetter

from dsmc.traces.record.data import ShownValue, TraceData

#: A line lists so many changes, counts the rest, and gives the last.
_LISTED_CHANGES = 10
_get_step = attrgetter("step")


def list_shown_lines(trace: TraceData, steps: range) -> Iterator[str]:
    """Yield a line for each expression that changes in some steps, which share one entry of the text."""
    for expression in trace.shown:
        start = bisect_left(expression.values, steps.start, key=_get_step)
        stop = bisect_left(expression.values, steps.stop, key=_get_step)
        changes = expression.values[start:stop]
        if changes:
            values = changes[0].value if len(steps) == 1 else _describe_changes(changes)
            yield f"show: {expression.text} = {values}"


def _describe_changes(changes: tuple[ShownValue, ...]) -> str:
    texts = [f"{change.value} at step {change.step}" for change in changes]
    omitted = len(texts) - _LISTED_CHANGES - 1
    if omitted > 1:
        texts[_LISTED_CHANGES:-1] = [f"{omitted:,} more changes (see --detail full)"]
    return "; ".join(texts)
