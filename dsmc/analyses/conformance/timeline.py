"""What the logs demand of a run: each node's events in order, and the order that clocks impose.

A node's *position* is the number of its lines that a run has emitted. A step is dated by the first line
that it emits, because a real process may be suspended between two lines of one step.
"""

from __future__ import annotations

import copy
import math
from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import accumulate
from typing import Any, NamedTuple, TypeAlias

from dsmc.analyses.conformance.reading import Entry, Logs
from dsmc.backends.acting import nodes
from dsmc.backends.codec import decode, encode
from dsmc.ir.stmt import EMIT
from dsmc.ir.system import System
from dsmc.ir.types import Value

Positions: TypeAlias = tuple[int, ...]
#: A mark as generated code reports it: its kind, encoded arguments, their types, and its text.
RawMark: TypeAlias = tuple[str, tuple[Any, ...], tuple[Any, ...], str]
_LONG_AGO = math.nextafter(-math.inf, 0)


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
        self.logs, self.skew, self._allow_cuts = logs, skew, False
        self._set_lines(system, [logs.entries.get(n, ()) for n in range(count or nodes(system))])
        #: The last line of each node's log, also if only some lines are selected.
        self.lasts = [lines[-1] if lines else None for lines in self.lines]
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
            self.latest.append([time + (skew or 0) for time in latest])
        #: A guess at the real order of the lines, by node and position. No verdict depends on it.
        self.ranks = [self._rank(lines, len(logs.files) == 1) for lines in self.lines]

    def _set_lines(self, system: System, lines: list[Sequence[Entry]]) -> None:
        fields = {event.name: [of for _, of in event.fields] for event in system.events}
        self.lines = lines
        self.ends: Positions = tuple(map(len, lines))
        self._expected = [[_encode_line(line, fields[line.event]) for line in own] for own in lines]

    def select(self, system: System, parts: Sequence[Selection]) -> Timeline:
        """Return some lines for each node of a system. The other lines still bound their times."""
        made = copy.copy(self)
        made._set_lines(system, [part.lines for part in parts])
        made.lasts = [self.lasts[part.node] for part in parts]
        made.earliest, made.latest, made.ranks = (
            [[times[part.node][at] for at in (*part.positions, -1)] for part in parts]
            for times in (self.earliest, self.latest, self.ranks)
        )
        return made

    def allow_cuts(self) -> Timeline:
        """Return a copy in which a number at the very end of a file may have had more digits."""
        made = copy.copy(self)
        made._allow_cuts = True
        return made

    def ignore_clocks(self) -> Timeline:
        """Return a copy in which the times order nothing."""
        made = copy.copy(self)
        made.skew = None
        made.earliest = [[-math.inf] * (end + 1) for end in self.ends]
        made.latest = [[math.inf] * (end + 1) for end in self.ends]
        return made

    def constrain(self, first: int | None = None) -> Timeline:
        """Return a copy that admits only the guessed order, or only the orders that begin with one node."""
        made = copy.copy(self)
        if first is None:
            made.earliest = made.latest = self.ranks
        else:
            made.earliest = [[max(time, _LONG_AGO) for time in own] for own in self.earliest]
            made.latest = list(map(list, self.latest))
            made.earliest[first][0] = made.latest[first][0] = -math.inf
        return made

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
        lines = [line for own in self.lines for line in own]
        cuts = (e.values[e.cut] for e in lines if self._allow_cuts and e.cut is not None)
        longer = (int(f"{n}{digit * k}") for n in cuts for digit in "09" for k in range(1, 19))
        return [*(line.values for line in lines), *longer]

    def _rank(self, lines: Sequence[Entry], is_merged: bool) -> list[float]:
        guesses = (
            (line.time or 0) if self.has_times else line.line if is_merged else n / len(lines)
            for n, line in enumerate(lines)
        )
        return [*accumulate(guesses, max), math.inf]

    def matches(self, node: int, position: int, mark: RawMark) -> bool:
        """Does an `emit` produce this line?"""
        event, values, is_partial = self._expected[node][position]
        if mark[3] != event:
            return False
        if self._allow_cuts and (cut := (line := self.lines[node][position]).cut) is not None:
            emitted = decode(mark[2][cut + 1], mark[1][cut + 1])
            if str(emitted).startswith(str(line.values[cut])):
                values, is_partial = (*values[:cut], None, *values[cut + 1 :]), True
        if not is_partial:
            return mark[1][1:] == values
        return all(want in (None, got) for want, got in zip(values, mark[1][1:], strict=True))

    def advance(
        self, positions: Positions, marks: Sequence[RawMark], *, is_start: bool = False
    ) -> tuple[Positions, bool] | None:
        """Return the positions after a step, and whether it emits past the end of a log.

        Returns None if the step contradicts a line or the clocks. Nodes start independently of the clocks.
        """
        moved, overruns, date = None, False, math.inf
        for mark in marks:
            if mark[0] == EMIT:
                node = mark[2][0].first + mark[1][0]
                position = (moved or positions)[node]
                if position < self.ends[node] and not self.matches(node, position, mark):
                    return None
                moved = moved or list(positions)
                date = min(date, self.earliest[node][position])
                moved[node] += position < self.ends[node]
                overruns |= position == self.ends[node]
        if moved is None:
            return positions, False
        if not is_start and any(
            latest[position] < date for latest, position in zip(self.latest, positions, strict=True)
        ):
            return None
        return tuple(moved), overruns

    def count_matching(self, node: int, position: int, marks: Sequence[RawMark]) -> int:
        """Return how many of a node's next lines a step emits before it first differs."""
        emits = list_emits(marks, node)[: self.ends[node] - position]
        wrong = (n for n, mark in enumerate(emits) if not self.matches(node, position + n, mark))
        return next(wrong, len(emits))


def list_emits(marks: Iterable[RawMark], node: int, kind: str = EMIT) -> list[RawMark]:
    """Return the events of one node."""
    return [mark for mark in marks if mark[0] == kind and mark[2][0].first + mark[1][0] == node]


def _encode_line(line: Entry, types: Sequence[Any]) -> tuple[str, tuple[Any, ...], bool]:
    pairs = zip(types, line.values, strict=True)
    values = tuple(None if value is None else encode(of, value) for of, value in pairs)
    return line.event, values, None in values


def _bound_times(times: Sequence[float | None]) -> tuple[list[float], list[float]]:
    """Return two increasing bounds on a node's times, which may be missing or jump backwards."""
    lower = _accumulate_known(times[::-1], min)[::-1]
    upper = _accumulate_known(times, max)
    earliest = accumulate((-math.inf if time is None else time for time in (*lower, None)), max)
    latest = accumulate((math.inf if time is None else time for time in (None, *upper[::-1])), min)
    return list(earliest), list(latest)[::-1]


def _accumulate_known(times: Sequence[float | None], choose: Any) -> list[float | None]:
    known = accumulate((time for time in times if time is not None), choose)
    return [None if time is None else next(known) for time in times]


def _find_silence(logs: Logs, node: int) -> float:
    """Return until when a node's own file shows, by lines that were skipped, that it emitted no more."""
    ends = [file.end for file in logs.files if file.nodes == (node,) and file.end is not None]
    return max(ends, default=-math.inf)
