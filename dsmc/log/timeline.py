"""What the logs demand of a run: each node's events in order, and the order that clocks impose.

A node's *position* is the number of its lines that a run has emitted. A step is dated by the first line
that it emits, because a real process may be suspended between two lines of one step.
"""

from __future__ import annotations

import copy
import math
from bisect import bisect_left
from collections.abc import Sequence
from itertools import accumulate
from typing import Any, NamedTuple, TypeAlias

from dsmc.backends.acting import nodes
from dsmc.backends.codec import decode, encode
from dsmc.ir.stmt import EMIT
from dsmc.ir.system import System
from dsmc.ir.types import Type, Value
from dsmc.log.raw import RawMark, find_emitter, get_kind, list_emits
from dsmc.log.reading import Entry, Logs

Positions: TypeAlias = tuple[int, ...]
#: The earliest time after minus infinity.
_LONG_AGO = math.nextafter(-math.inf, 0)
#: The most digits that a number at the end of a file may have lost.
_MOST_LOST_DIGITS = 18


class Selection(NamedTuple):
    """Some lines of a node, by position, and the entries that stand for them."""

    node: int
    positions: Sequence[int]
    lines: Sequence[Entry]


class Timeline:
    """The lines of every node. Clocks differ by at most `skew` seconds; None ignores them.

    `count` is the number of nodes, if it is not that of the system.
    """

    def __init__(self, system: System, logs: Logs, skew: float | None, count: int = 0) -> None:
        self.logs = logs
        self.skew = skew
        #: The skew in nanoseconds, like the times. They are integers, so no rounding orders two lines.
        self.margin = round((skew or 0) * 1e9)
        self._allow_cuts = False
        self._set_lines(system, [logs.entries.get(n, ()) for n in range(count or nodes(system))])
        #: The last line of each node's log, also if only some lines are selected.
        self.last_lines = [lines[-1] if lines else None for lines in self.lines]
        self.has_times = all(line.time is not None for lines in self.lines for line in lines)
        #: By node and position: the line is not before `earliest`, and precedes whatever is after `latest`.
        #: The last position stands for the events that would follow the log.
        self.earliest: list[list[float]] = []
        self.latest: list[list[float]] = []
        for node, lines in enumerate(self.lines):
            times = [None if skew is None else line.time for line in lines]
            earliest, latest = _bound_times(times)
            if skew is not None:
                earliest[-1] = max(earliest[-1], _find_silence(logs, node))
            self.earliest.append(earliest)
            self.latest.append([time + self.margin for time in latest])
        #: A guess at the real order of the lines, by node and position. No verdict depends on it.
        self.ranks = [self._rank(lines, is_one_file=len(logs.files) == 1) for lines in self.lines]

    def _set_lines(self, system: System, lines_by_node: list[Sequence[Entry]]) -> None:
        self.lines = lines_by_node
        #: The positions before any line, and after all lines.
        self.beginning: Positions = (0,) * len(lines_by_node)
        self.ends: Positions = tuple(map(len, lines_by_node))
        fields = collect_field_types(system)
        self._expected = [
            [_encode_line(line, fields[line.event]) for line in lines] for lines in lines_by_node
        ]

    def select(self, system: System, parts: Sequence[Selection]) -> Timeline:
        """Return some lines for each node of a system. The other lines still bound their times."""

        def select_times(times: list[list[float]]) -> list[list[float]]:
            # The last time is that of the events after the log.
            return [[times[part.node][at] for at in (*part.positions, -1)] for part in parts]

        timeline = copy.copy(self)
        timeline._set_lines(system, [part.lines for part in parts])
        timeline.last_lines = [self.last_lines[part.node] for part in parts]
        timeline.earliest = select_times(self.earliest)
        timeline.latest = select_times(self.latest)
        timeline.ranks = select_times(self.ranks)
        return timeline

    def allow_cuts(self) -> Timeline:
        """Return a copy in which a number at the very end of a file may have had more digits."""
        timeline = copy.copy(self)
        timeline._allow_cuts = True
        return timeline

    def ignore_clocks(self) -> Timeline:
        """Return a copy in which the times order nothing."""
        timeline = copy.copy(self)
        timeline.skew = None
        timeline.margin = 0
        timeline.earliest = [[-math.inf] * (end + 1) for end in self.ends]
        timeline.latest = [[math.inf] * (end + 1) for end in self.ends]
        return timeline

    def force_guessed_order(self) -> Timeline:
        """Return a copy that admits the lines only in the order of their ranks."""
        timeline = copy.copy(self)
        timeline.earliest = timeline.latest = self.ranks
        return timeline

    def force_first_node(self, node: int) -> Timeline:
        """Return a copy in which the first line of a node precedes all other lines."""
        timeline = copy.copy(self)
        timeline.earliest = [[max(time, _LONG_AGO) for time in times] for times in self.earliest]
        timeline.latest = [times.copy() for times in self.latest]
        timeline.earliest[node][0] = timeline.latest[node][0] = -math.inf
        return timeline

    def list_lines(self) -> list[Entry]:
        """Return all lines, node by node."""
        return [line for lines in self.lines for line in lines]

    def list_lines_between(self, before: Positions, after: Positions) -> list[Entry]:
        """Return the lines that lead from some positions to others, node by node."""
        return [
            line
            for node, lines in enumerate(self.lines)
            for line in lines[before[node] : after[node]]
        ]

    def list_precedences(self) -> tuple[int, ...]:
        """Return the order that the clocks impose: for each line, how many of each node precede it."""
        times = (time for earliest in self.earliest for time in earliest)
        return tuple(bisect_left(latest, time) for time in times for latest in self.latest)

    def sort_lines(self) -> list[Entry]:
        """Return all lines in the order of their ranks."""
        places = ((node, at) for node, end in enumerate(self.ends) for at in range(end))
        ranked = sorted((self.ranks[node][at], node, at) for node, at in places)
        return [self.lines[node][at] for _, node, at in ranked]

    def list_values(self) -> list[Value]:
        """Return the values in the lines. A cut number adds the bounds of its completions."""
        lines = self.list_lines()
        values: list[Value] = [line.values for line in lines]
        for line in lines:
            if self._allow_cuts and line.cut is not None:
                for digit in "09":
                    for count in range(1, _MOST_LOST_DIGITS + 1):
                        values.append(int(f"{line.values[line.cut]}{digit * count}"))
        return values

    def _rank(self, lines: Sequence[Entry], *, is_one_file: bool) -> list[float]:
        """Return increasing numbers that guess where a node's lines fall among those of the others."""
        if self.has_times:
            guesses: list[float] = [line.time or 0 for line in lines]
        elif is_one_file:
            guesses = [line.line for line in lines]
        else:
            guesses = [position / len(lines) for position in range(len(lines))]
        return [*accumulate(guesses, max), math.inf]

    def matches(self, node: int, position: int, mark: RawMark) -> bool:
        """Does an `emit` produce this line? A field that the line leaves open matches any value."""
        logged_event, logged, has_open_fields = self._expected[node][position]
        _, arguments, types, event = mark
        if event != logged_event:
            return False
        emitted = arguments[1:]  # without the node

        if self._allow_cuts:
            # A number that may have lost digits need only be a prefix of the emitted one.
            line = self.lines[node][position]
            if line.cut is not None:
                number = decode(types[1 + line.cut], emitted[line.cut])
                if str(number).startswith(str(line.values[line.cut])):
                    logged = (*logged[: line.cut], emitted[line.cut], *logged[line.cut + 1 :])
        if not has_open_fields:
            return emitted == logged
        return all(wanted in (None, value) for wanted, value in zip(logged, emitted, strict=True))

    def advance(
        self, positions: Positions, marks: Sequence[RawMark], *, is_start: bool = False
    ) -> tuple[Positions, bool] | None:
        """Return the positions after a step, and whether it emits past the end of a log.

        Returns None if the step contradicts a line or the clocks. Nodes start independently of the clocks.
        """
        moved = None  # most steps emit nothing, so the positions are copied on demand
        overruns = False
        step_time = math.inf
        for mark in marks:
            if get_kind(mark) != EMIT:
                continue
            moved = moved or list(positions)
            node = find_emitter(mark)
            position = moved[node]
            if position == self.ends[node]:
                overruns = True
            elif self.matches(node, position, mark):
                moved[node] += 1
            else:
                return None
            step_time = min(step_time, self.earliest[node][position])
        if moved is None:
            return positions, False

        if not is_start:
            for node, position in enumerate(positions):
                if self.latest[node][position] < step_time:
                    return None  # that node's next line must come first
        return tuple(moved), overruns

    def count_matching(self, node: int, position: int, marks: Sequence[RawMark]) -> int:
        """Return how many of a node's next lines a step emits before it first differs."""
        emits = list_emits(marks, node)[: self.ends[node] - position]
        wrong = (n for n, mark in enumerate(emits) if not self.matches(node, position + n, mark))
        return next(wrong, len(emits))


def collect_field_types(system: System) -> dict[str, list[Type]]:
    """Return the types of each event's fields, by the name of the event."""
    return {event.name: [field for _, field in event.fields] for event in system.events}


def _encode_line(line: Entry, types: Sequence[Any]) -> tuple[str, tuple[Any, ...], bool]:
    """Return the event of a line, its encoded values, and whether it leaves any open."""
    pairs = zip(types, line.values, strict=True)
    values = tuple(None if value is None else encode(of, value) for of, value in pairs)
    return line.event, values, None in values


def _bound_times(times: Sequence[float | None]) -> tuple[list[float], list[float]]:
    """Return two increasing bounds on a node's times, which may be missing or jump backwards."""
    lower = _accumulate_known(times[::-1], min)[::-1]
    upper = _accumulate_known(times, max)
    # A line without a time takes the bounds of its neighbours. So does the position after the log.
    earliest = accumulate((-math.inf if time is None else time for time in (*lower, None)), max)
    latest = accumulate((math.inf if time is None else time for time in (None, *upper[::-1])), min)
    return list(earliest), list(latest)[::-1]


def _accumulate_known(times: Sequence[float | None], choose: Any) -> list[float | None]:
    """Return the running minimum or maximum of some times. Missing ones stay None."""
    known = accumulate((time for time in times if time is not None), choose)
    return [None if time is None else next(known) for time in times]


def _find_silence(logs: Logs, node: int) -> float:
    """Return until when a node's own file shows, by lines that were skipped, that it emitted no more."""
    ends = [file.end for file in logs.files if file.nodes == (node,) and file.end is not None]
    return max(ends, default=-math.inf)
