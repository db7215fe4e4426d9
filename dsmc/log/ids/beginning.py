"""Distinguishes the ids that began before the logs did from those that diverge.

The logs start late if a node's first line is not that of its start, or if ids at their very beginning lack
their first lines. Only then is an id skipped, and only if it appears early and fits after earlier lines.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Hashable, Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.ir import stmt as s
from dsmc.log.gaps import Gap, MissingLine, fits_with_gaps, insert_lines, make_line
from dsmc.log.ids.splitting import COMMON, Split
from dsmc.log.late import list_silent_starters
from dsmc.log.raw import list_emits
from dsmc.log.reading import Logs
from dsmc.log.timeline import Positions, Timeline
from dsmc.log.whole import SystemChecker


def add_start_lines(machine: PythonMachine, logs: Logs, nodes: Sequence[int]) -> Logs:
    """Return the logs with the events that some nodes emit at their start."""
    first_lines = {node: lines[0] for node, lines in logs.entries.items()}
    time = min((line.time for line in first_lines.values() if line.time is not None), default=None)
    _, start_marks = machine.raw_starts[0]
    missing = []
    for node in nodes:
        first_line = first_lines[node]
        for mark in list_emits(start_marks, node):
            missing.append(MissingLine(make_line(mark, first_line, time), first_line))
    return insert_lines(logs, missing)


class _RankedEvent(NamedTuple):
    rank: float
    lane: int
    event: str


class Beginning:
    """The beginning of some logs. The `fitting` ids conform, and the `late` nodes lack their start lines."""

    def __init__(
        self, checker: SystemChecker, split: Split, fitting: Collection[int], late: Sequence[int]
    ) -> None:
        self._checker = checker
        self._split = split
        self._is_late = bool(late)
        self._known: dict[Hashable, bool | None] = {}

        file_starts = _find_file_starts(split.whole)
        #: The rank at which the logs begin, and at which the log of each lane does.
        self._start = min(file_starts.values())
        self._starts = [
            file_starts[lines[0].file] if lines else self._start for lines in split.whole.lines
        ]
        self._open_nodes = self._list_open_nodes(late)
        #: Whether some log is known to begin at the start of its node.
        self._shows_start = any(
            split.whole.ends[lane] and lane not in self._open_nodes
            for lane in split.list_lanes([COMMON])
        )

        self._first_fitting = min((split.spans[id].first for id in fitting), default=math.inf)
        #: The *reach* of an event is twice the longest time that a conforming id took to get to it.
        self._reaches: dict[str, float] = {}
        for id in fitting:
            for line in self._list_lines(id):
                reach = 2 * (line.rank - split.spans[id].first)
                self._reaches[line.event] = max(reach, self._reaches.get(line.event, 0))
        self._longest_reach = max(self._reaches.values(), default=math.inf)

    def _list_open_nodes(self, late: Sequence[int]) -> list[int]:
        """Return the nodes that may have emitted events before their logs begin."""
        lanes = self._split.list_lanes([COMMON])
        nodes = {*list_silent_starters(self._checker.machine), *late, self._split.own_node}
        if late:
            # A line that looks like a start may then come from a later step, such as a restart.
            code = (st for action in self._checker.system.actions for st in s.walk(action.body))
            later_events = {statement.text for statement in code if s.is_emit(statement)}
            for lane in lanes:
                lines = self._split.whole.lines[lane]
                if not lines or lines[0].event in later_events:
                    nodes.add(lane)
        return [lane for lane in lanes if lane in nodes]

    def classify(self, failing: Sequence[int], faulty: Sequence[int]) -> tuple[set[int], set[int]]:
        """Return the ids to skip, and those that may have begun earlier although little suggests it.

        The `faulty` ids conform, but only with a crash that hides a line.
        """
        if not self._open_nodes or sum(self._split.whole.ends) < 2:
            return set(), set()
        if self._is_late or self._lacks_first_lines(failing):
            skipped = {id for id in (*failing, *faulty) if self._began_earlier(id)}
            doubtful = {id for id in failing if id not in skipped and self._may_fit(id)}
        else:
            skipped = set()
            doubtful = {
                id for id in failing if self._find_fitting_gaps(id, self._longest_reach, margin=0)
            }
        return skipped, doubtful

    def _began_earlier(self, id: int) -> bool:
        """Does the id appear soon after the logs begin, and fit once earlier lines are added?"""
        first_line = min(self._list_lines(id))
        reach = self._reaches.get(first_line.event, self._longest_reach)
        gaps = self._find_fitting_gaps(id, reach, margin=self._split.whole.margin)
        if not gaps:
            return False
        if not self._looks_new(id):
            return True
        # The logs show the id's beginning, so only lines after that can be missing.
        later_gaps = [gap._replace(after=max(gap.after, first_line.rank)) for gap in gaps]
        return bool(self._fits(id, later_gaps))

    def _list_lines(self, id: int) -> Iterator[_RankedEvent]:
        whole = self._split.whole
        for lane, positions in self._split.positions[id].items():
            for at in positions:
                yield _RankedEvent(whole.ranks[lane][at], lane, whole.lines[lane][at].event)

    def _lacks_first_lines(self, failing: Sequence[int]) -> bool:
        """Does the very first id lack its first lines, or do two early ones?"""
        if self._shows_start:
            return False
        count = 0
        for id in failing:
            first_rank = self._split.spans[id].first
            is_early = first_rank <= self._start + self._longest_reach
            # Ranks are nanoseconds or line numbers, or else fractions of a log.
            is_whole = isinstance(first_rank, int)
            just_before = first_rank - 1 if is_whole else math.nextafter(first_rank, -math.inf)
            gaps = [Gap(node, until=just_before) for node in self._open_nodes]
            if is_early and self._fits(id, gaps) and not self._looks_new(id):
                count += 1
                if count == 2 or first_rank <= self._first_fitting:
                    return True
        return False

    def _list_gaps(self, id: int, margin: float) -> list[Gap]:
        """Return a gap before each log that may start late. It lasts `margin` past the log's start."""
        lanes = self._split.list_lanes([id])
        return [Gap(node, until=self._starts[lanes[node]] + margin) for node in self._open_nodes]

    def _find_fitting_gaps(self, id: int, reach: float, margin: float) -> list[Gap]:
        """Return the gaps before the logs if the id fits with lines in them, or else an empty list.

        A gap that ends more than `reach` before the id's first line is closed to all steps.
        """
        gaps = []
        has_open_gap = False
        for gap in self._list_gaps(id, margin):
            if self._split.spans[id].first <= gap.until + reach:
                gaps.append(gap)
                has_open_gap = True
            else:
                gaps.append(gap._replace(after=math.inf))
        return gaps if has_open_gap and self._fits(id, gaps) else []

    def _may_fit(self, id: int) -> bool:
        """Could the id fit with any earlier lines? An early id gets the benefit of the doubt."""
        skew = self._split.whole.skew
        gaps = self._list_gaps(id, margin=self._split.whole.margin)
        fits = self._fits(id, gaps)
        if fits:
            return True
        latest_start = max(gap.until for gap in gaps)
        is_early = self._split.spans[id].first <= latest_start + self._longest_reach
        if not is_early:
            return False
        if fits is None:  # the search gave up
            return True
        # If the clocks are ignored, a log may have begun at any time.
        return skew is None and bool(self._fits(id, self._list_gaps(id, margin=math.inf)))

    def _looks_new(self, id: int) -> bool:
        """Is the id's first line one that a new id can emit? Then the logs show its beginning."""
        lane = min(self._list_lines(id)).lane
        first_position = self._split.positions[id][lane][0]
        after_first_line = tuple(
            part.positions.index(first_position) + 1 if part.node == lane else 0
            for part in self._split.select_lines(id)
        )
        # These gaps hide only the events of the initial state.
        gaps = [
            Gap(node, until=-math.inf, after=math.inf)
            for node in self._open_nodes
            if node != self._split.own_node
        ]
        return bool(self._fits(id, gaps, after_first_line))

    def _fits(self, id: int, gaps: Sequence[Gap], goal: Positions | None = None) -> bool | None:
        """Call `fits_with_gaps` for an id. Ids whose lines and gaps are alike share the answer."""
        timeline = self._split.select(id)
        ranks = [-math.inf, *chain.from_iterable(timeline.ranks)]
        ranks_in_gaps = [tuple(gap.after <= rank <= gap.until for rank in ranks) for gap in gaps]
        key = (self._checker.summarise(timeline), goal, *ranks_in_gaps)
        if key not in self._known:
            self._checker.offer_values(timeline)
            self._known[key] = fits_with_gaps(self._checker.machine, timeline, gaps, goal)
        return self._known[key]


def _find_file_starts(timeline: Timeline) -> dict[str, float]:
    """Return the lowest rank of a line in each file."""
    starts: dict[str, float] = {}
    for lines, ranks in zip(timeline.lines, timeline.ranks, strict=True):
        for line, rank in zip(lines, ranks, strict=False):
            starts[line.file] = min(rank, starts.get(line.file, rank))
    return starts
