"""Tells a log whose clock steps back from several logs that were joined.

In both, a line is stamped earlier than the one before it. In a single log the lines have the right
order, and in joined logs the timestamps do. Logs can have been joined only at a *seam*: a step back
such that no process or thread has lines on both sides of it.
"""

from __future__ import annotations

import enum
from collections.abc import Hashable, Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from dsmc.base.limits import polled
from dsmc.base.source import Source
from dsmc.histories.formats import edn, jepsen


class LinesDecide(enum.Enum):
    """Which verdicts in the order of the lines stand, even if the timestamps give another one."""

    NOTHING = enum.auto()
    VIOLATIONS = enum.auto()
    EVERYTHING = enum.auto()


class ClockStep(NamedTuple):
    """A line by which the logger's clock seems to have been set back."""

    offset: int
    lines_decide: LinesDecide
    #: Whether the timestamps contradict the order of a single process or thread.
    is_certain: bool = False


class _Line(NamedTuple):
    offset: int
    time: float
    #: Its process and its thread. A thread gets a new process number after each :info.
    writers: list[Hashable]


def find_clock_step(source: Source, rows: Sequence[edn.Map]) -> ClockStep | None:
    """Return where the clock steps back, or None if it does not, or if logs seem to be joined."""
    lines = list(_list_stamped(source, rows))
    steps = [i for i in range(1, len(lines)) if lines[i].time < lines[i - 1].time]
    if not steps:
        return None
    if own := _find_step_of_one_writer(lines):
        return ClockStep(own.offset, LinesDecide.EVERYTHING, is_certain=True)

    offset = lines[steps[0]].offset
    seams = _select_seams(lines, steps)
    if not seams:
        return ClockStep(offset, LinesDecide.EVERYTHING)

    times = [line.time for line in lines]
    earliest_until = list(accumulate(times, min))
    latest_from = list(accumulate(reversed(times), max))[::-1]
    if any(earliest_until[seam - 1] <= latest_from[seam] for seam in seams):
        return None  # the parts overlap in time, as the logs of concurrent clients do
    return ClockStep(offset, LinesDecide.VIOLATIONS)


def _list_stamped(source: Source, rows: Sequence[edn.Map]) -> Iterator[_Line]:
    for row in polled(rows):
        time = jepsen.read_stamp(source, row.at, row, "time")
        if time is not None:
            fields = [field for field in ("process", "thread") if field in row]
            yield _Line(row.at, time, [(field, row[field]) for field in fields])


def _find_step_of_one_writer(lines: Sequence[_Line]) -> _Line | None:
    """Return the first line that is stamped earlier than the previous one of its process or thread."""
    latest: dict[Hashable, float] = {}
    for line in polled(lines):
        for writer in line.writers:
            if line.time < latest.get(writer, line.time):
                return line
            latest[writer] = line.time
    return None


def _select_seams(lines: Sequence[_Line], steps: Sequence[int]) -> list[int]:
    """Return those of some positions at which all earlier writers have written their last line."""
    last = {writer: i for i, line in enumerate(polled(lines)) for writer in line.writers}
    ends = (max(last[writer] for writer in line.writers) for line in polled(lines))
    busy_until = list(accumulate(ends, max))
    return [step for step in steps if busy_until[step - 1] < step]
