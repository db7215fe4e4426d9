"""Finds a run for an id quickly, mostly by repeating that of a similar id. A failure proves nothing."""

from __future__ import annotations

import math
import operator
from bisect import bisect_left
from collections.abc import Container, Hashable, Sequence
from itertools import compress
from typing import Any, NamedTuple

from dsmc.analyses.conformance.choices import is_wide
from dsmc.analyses.conformance.ids.finishing import Finisher
from dsmc.analyses.conformance.ids.ownership import Ownership, Slot
from dsmc.analyses.conformance.ids.splitting import COMMON, Split
from dsmc.analyses.conformance.moves import Moves, Point, Start
from dsmc.analyses.conformance.replay import Replay, list_steps, replay
from dsmc.analyses.conformance.search import Search
from dsmc.analyses.conformance.timeline import Selection, Timeline
from dsmc.analyses.conformance.whole import SystemChecker
from dsmc.engine.machine import State
from dsmc.ir.stmt import EMIT
from dsmc.ir.system import Kind

#: The states without progress after which a search gives up.
_PATIENCE = 200


class Script(NamedTuple):
    """A run of the one-id system, and the lines of each node that it emits.

    Unless it `is_whole`, it begins where the common run is at the id's first line.
    """

    run: Replay
    parts: Sequence[Selection]
    is_whole: bool


class Scripter:
    """Searches without interrupted steps, and only among the common lines between an id's own."""

    def __init__(self, checker: SystemChecker, ownership: Ownership, split: Split) -> None:
        self.checker, self._machine, self.split = checker, checker.machine, split
        self.ownership, self.type, self.states = ownership, ownership.type, 0
        system, actions = checker.system, list(enumerate(checker.system.actions))
        self._interrupted = {n for n, action in actions if action.origin.is_interrupted}
        self._faults = {n for n, action in actions if action.origin.kind is Kind.FAULT}
        self._faults |= ownership.failures
        self.finisher = Finisher(checker, ownership.actions - ownership.failures)
        self._is_narrow = {e.name: [not is_wide(f) for _, f in e.fields] for e in system.events}
        self._common: Replay | None = None
        #: By the shape of its lines, the run of the first id and its values.
        self._known: dict[Hashable, tuple[Replay | None, object]] = {}

    def _find_common(self) -> Script | None:
        """Return a run of common steps that emits the common lines. Later searches start within it."""
        parts = self.split.select_lines(COMMON)
        starts = [
            (state, tuple(m for m in marks if m[0] != EMIT or m[2][0] != self.type))
            for state, marks in self._machine.raw_starts
        ]
        timeline = self.split.whole.select(self.checker.system, parts)
        omitted = self.ownership.actions | self._interrupted
        self._common = self._search(timeline.constrain(), starts, omitted)
        self._common = self._common or self._search(timeline, starts, omitted)
        return self._common and Script(self._common, parts, is_whole=True)

    def find(self, id: int) -> Script | None:
        """Return a run that emits the lines of an id. The common lines must come first."""
        if id == COMMON:
            return self._find_common()
        if self._common is None:
            return None
        first, last = self.split.spans[id]
        before = tuple(map(max, self.split.count_common_before(first), self._common.positions[0]))
        state = self._find_start(before)
        parts = self.split.select_lines(id, before, last)
        timeline = self.split.whole.select(self.checker.system, parts)
        marks = next(m for at, m in self._machine.raw_starts if at == self._common.states[0])
        start = state, tuple(m for m in marks if m[0] == EMIT and m[2][0] == self.type)
        shape, values = (state, *self._list_shape(timeline)), timeline.list_values()
        known, same = self._known.get(shape, (None, None))
        if known and same == values and _fits_clocks(known, timeline):
            run: Replay | None = known
        else:
            run = known and self._imitate(known, timeline, start)
            if run is None and not (known is None and same == values):
                # Runs that keep to the order of the ranks are the easiest to interleave.
                run = self._search(timeline.constrain(), [start], self._interrupted)
                run = run or self._search(timeline, [start], self._interrupted)
                run = run and self.finish(run, timeline, [start], self._interrupted)
                self._known[shape] = run or known, values if run or not known else same
        return run and Script(run, parts, is_whole=False)

    def resume(
        self, id: int, state: State, positions: Sequence[int], lane: int, taken: Container[Slot]
    ) -> Script | None:
        """Return a run from a state for an id's lines after some positions. That of one lane comes first.

        It does not use the threads that are `taken`.
        """
        parts = []
        for node, own, lines in self.split.select_lines(id, last=self.split.spans[id][1]):
            done = bisect_left(own, positions[node])
            parts.append(Selection(node, own[done:], lines[done:]))
        timeline = self.split.whole.select(self.checker.system, parts)
        first = [part.node for part in parts].index(lane)
        run = self._search(
            timeline.constrain(first),
            [(state, ())],
            self._interrupted,
            allows=lambda step: self.ownership.find_slot(step) not in taken,
        )
        return run and Script(run, parts, is_whole=False)

    def finish(
        self, run: Replay, timeline: Timeline, starts: Sequence[Start] | None, omitted: set[int]
    ) -> Replay:
        """If a run leaves its id unfinished, prefer one that does not, and that has no more faults."""
        if not self.finisher.is_unfinished(run.states[-1]):
            return run
        most = sum(step[0] in self._faults for step in run.steps)

        def accepts(last: Point) -> bool:
            faults = sum(point.step[0] in self._faults for point in last.list_path())
            return faults <= most and not self.finisher.is_unfinished(last.state)

        omitted = omitted if most else self._faults
        return self._search(timeline, starts, omitted, accepts=accepts) or run

    def _find_start(self, before: tuple[int, ...]) -> State:
        """Return the state of the common run once it has emitted so many lines."""
        assert self._common is not None
        at = bisect_left(
            self._common.positions, True, key=lambda now: all(map(operator.ge, now, before))
        )
        return self._common.states[at]

    def _list_shape(self, timeline: Timeline) -> list[Hashable]:
        """Return the lines in the order of their ranks, without their wide values."""
        shape: list[Hashable] = []
        places = (
            (r, n, at) for n, own in enumerate(timeline.ranks) for at, r in enumerate(own[:-1])
        )
        for _, node, at in sorted(places):
            line = timeline.lines[node][at]
            shape.append((node, line.event, *compress(line.values, self._is_narrow[line.event])))
        return shape

    def _search(
        self,
        timeline: Timeline,
        starts: Sequence[Start] | None,
        omitted: set[int],
        **filters: Any,
    ) -> Replay | None:
        self.checker.offer(timeline)
        moves = Moves(self._machine, timeline, omitted=omitted, starts=starts, **filters)
        search = Search(moves)
        search.resume(_PATIENCE, math.inf)
        self.states += search.states
        return search.found and replay(self._machine, timeline, search.found)

    def _imitate(self, model: Replay, timeline: Timeline, start: Start) -> Replay | None:
        """Take the same actions as another run, with the values of these lines."""
        self.checker.offer(timeline)
        moved = timeline.advance((0,) * len(timeline.ends), start[1], is_start=True)
        if moved != (model.positions[0], False):
            return None
        run = Replay([start[0]], model.positions, [])
        for (number, labels, marks, _), old, new in zip(
            model.steps, model.positions, model.positions[1:], strict=False
        ):
            kinds = [mark[0] for mark in marks]
            steps = [
                step
                for step in list_steps(self._machine, number, run.states[-1])
                if timeline.advance(old, step[2]) == (new, False)
                and [m[0] for m in step[2]] == kinds
            ]
            if not steps:
                return None
            run.steps.append(next((step for step in steps if step[1] == labels), steps[0]))
            run.states.append(run.steps[-1][3])
        return run


def _fits_clocks(run: Replay, timeline: Timeline) -> bool:
    pairs = zip(run.positions, run.steps, strict=False)
    return timeline.skew is None or all(timeline.advance(at, step[2]) for at, step in pairs)
