"""Finds the events that logs may lack: before a late start, or in a batch that a kill lost."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from dsmc.backends.codec import decode
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.frozen import replace
from dsmc.log.moves import Moves, Point
from dsmc.log.raw import RawMark, list_emits
from dsmc.log.reading import Entry, Logs
from dsmc.log.search import Search
from dsmc.log.timeline import Positions, Timeline

#: The states without progress after which a search gives up.
_PATIENCE = 1500
#: The kind of mark that replaces an `emit` in a gap.
_MISSING = "missing"


class Gap(NamedTuple):
    """A place at which a node may emit events that have no line.

    The latest rank emitted must be between `after` and `until`, and no line below `since` may be left.
    """

    node: int
    until: float
    after: float = -math.inf
    since: float = -math.inf
    position: int = 0


class LostBatch(NamedTuple):
    """A restart before which buffered lines may be lost, and the time of the node's previous line."""

    restart: Entry
    since: float


class MissingLine(NamedTuple):
    """A line that a log lacks, and the logged line that follows it."""

    line: Entry
    following: Entry


def fits_with_gaps(
    machine: PythonMachine, timeline: Timeline, gaps: Sequence[Gap], goal: Positions | None = None
) -> bool | None:
    """Return whether the lines up to a goal fit, or None if the search gives up."""
    search = _search(machine, timeline, gaps, goal)
    if search.found:
        return True
    return False if search.is_exhausted else None


def find_lost_batches(logs: Logs) -> list[LostBatch]:
    """Return the restarts in the files that are written in batches."""
    restarts = {file.name: file.restarts for file in logs.files}
    return [
        LostBatch(line, since=previous.time or 0)
        for lines in logs.entries.values()
        for previous, line in pairwise(lines)
        if line.event in restarts[line.file]
    ]


def find_lost_lines(
    machine: PythonMachine, timeline: Timeline, batches: Sequence[LostBatch]
) -> list[MissingLine]:
    """Search for a run that emits extra events in the lost batches, and return those as lines."""
    restarts: dict[Gap, Entry] = {}
    for restart, since in batches:
        for lines in timeline.lines:
            if restart in lines:
                gap = Gap(
                    restart.node,
                    until=restart.time or 0,
                    since=since,
                    position=lines.index(restart),
                )
                restarts[gap] = restart
    if not restarts or not timeline.has_times:
        return []
    last = _search(machine, timeline, list(restarts)).found
    if last is None:
        return []

    missing = []
    for before, point in pairwise(last.list_path()):
        for gap, restart in restarts.items():
            if before.positions[gap.node] == gap.position:
                time = max(_find_latest(timeline, before.positions), gap.since)
                for mark in list_emits(point.marks, gap.node, _MISSING):
                    missing.append(MissingLine(make_line(mark, restart, time), restart))
    return missing


def make_line(mark: RawMark, following: Entry, time: float | None) -> Entry:
    """Return the entry for an event that a file lacks. Its line is 0."""
    _, values, types, event = mark
    fields = tuple(map(decode, types[1:], values[1:]))
    return Entry(following.node, event, fields, time, following.file, line=0, text="")


def insert_lines(logs: Logs, missing: Iterable[MissingLine]) -> Logs:
    """Return the logs with the missing lines inserted in the order of their times."""
    entries = {node: list(lines) for node, lines in logs.entries.items()}
    for line, following in sorted(missing, key=lambda item: item.line.time or 0):
        lines = entries[line.node]
        lines.insert(lines.index(following), line)
    return replace(logs, entries={node: tuple(lines) for node, lines in entries.items()})


def _search(
    machine: PythonMachine, timeline: Timeline, gaps: Sequence[Gap], goal: Positions | None = None
) -> Search:
    search = Search(_GapMoves(machine, timeline, gaps, goal))
    search.resume(_PATIENCE, math.inf)
    return search


def _find_latest(timeline: Timeline, positions: Positions) -> float:
    """Return the highest rank among the lines that have been emitted."""
    ranks = (timeline.ranks[node][count - 1] for node, count in enumerate(positions) if count)
    return max(ranks, default=-math.inf)


class _GapMoves(Moves):
    """Adds the steps whose first events fall into a gap. So may a start, whatever the ranks."""

    def __init__(
        self,
        machine: PythonMachine,
        timeline: Timeline,
        gaps: Sequence[Gap],
        goal: Positions | None,
    ) -> None:
        self._gaps = gaps
        late_nodes = [gap.node for gap in gaps if gap.position == 0]
        starts = [
            (state, variant)
            for state, marks in machine.raw_starts
            for variant in _hide_first_events(marks, late_nodes)
        ]
        actions = enumerate(machine.system.actions)
        omitted = {number for number, action in actions if action.origin.is_interrupted}
        super().__init__(machine, timeline, copy_limit=2, goal=goal, omitted=omitted, starts=starts)

    def _list_steps(self, point: Point, actions: Sequence[Any]) -> list[RawStep]:
        ranks = self._timeline.ranks
        last_rank = _find_latest(self._timeline, point.positions)
        next_rank = min(ranks[node][position] for node, position in enumerate(point.positions))
        nodes_in_gaps = [
            gap.node
            for gap in self._gaps
            if point.positions[gap.node] == gap.position
            and gap.after <= last_rank <= gap.until
            and gap.since <= next_rank
        ]
        return [
            (number, labels, variant, target)
            for number, labels, marks, target in super()._list_steps(point, actions)
            for variant in _hide_first_events(marks, nodes_in_gaps)
        ]


def _hide_first_events(
    marks: tuple[RawMark, ...], nodes: Iterable[int]
) -> list[tuple[RawMark, ...]]:
    """Return the variants of a step's marks in which each node lacks its first 0, 1, 2, … events."""
    variants = [marks]
    for node in nodes:
        emits = list_emits(marks, node)
        for variant in variants.copy():
            for emit in emits:
                _, values, types, event = emit
                hidden = (_MISSING, values, types, event)
                variant = tuple(hidden if mark is emit else mark for mark in variant)
                variants.append(variant)
    return variants
