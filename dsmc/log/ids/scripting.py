"""Finds a run for an id quickly, mostly by repeating that of a similar id. A failure proves nothing."""

from __future__ import annotations

import math
import operator
from bisect import bisect_left
from collections.abc import Container, Hashable, Sequence
from itertools import compress, pairwise
from typing import Any, NamedTuple

from dsmc.backends.python.machine import RawStep
from dsmc.engine.machine import State
from dsmc.ir.stmt import EMIT
from dsmc.ir.system import Kind
from dsmc.log.choices import is_wide
from dsmc.log.ids.finishing import Finisher
from dsmc.log.ids.ownership import Ownership, Slot
from dsmc.log.ids.splitting import COMMON, Split
from dsmc.log.moves import Moves, Point, Start
from dsmc.log.raw import (
    RawMark,
    find_emitter,
    get_action_number,
    get_kind,
    get_labels,
    get_marks,
    get_target,
)
from dsmc.log.replay import Replay, list_steps, replay
from dsmc.log.search import Search
from dsmc.log.timeline import Selection, Timeline, collect_field_types
from dsmc.log.whole import SystemChecker

#: The states without progress after which a search gives up.
_PATIENCE = 200


class Script(NamedTuple):
    """A run of the one-id system, and the lines of each node that it emits.

    Unless it `is_whole`, it begins where the common run is at the id's first line.
    """

    run: Replay
    parts: Sequence[Selection]
    is_whole: bool


class _Precedent(NamedTuple):
    """The run for an earlier id, or None if none was found, and the values in that id's lines."""

    run: Replay | None
    values: object


class Scripter:
    """Searches without interrupted steps, and only among the common lines between an id's own."""

    def __init__(self, checker: SystemChecker, ownership: Ownership, split: Split) -> None:
        self.checker = checker
        self._machine = checker.machine
        self.split = split
        self.ownership = ownership
        self.type = ownership.type
        self.states = 0

        actions = list(enumerate(checker.system.actions))
        self._interrupted = {n for n, action in actions if action.origin.is_interrupted}
        self._faults = {n for n, action in actions if action.origin.kind is Kind.FAULT}
        self._faults |= ownership.failures
        self.finisher = Finisher(checker, ownership.actions - ownership.failures)
        #: By event, whether each field has few enough values to be part of a timeline's shape.
        self._is_narrow = {
            event: [not is_wide(field) for field in fields]
            for event, fields in collect_field_types(checker.system).items()
        }
        self._common: Replay | None = None
        #: The earlier searches, by their first state and the shape of their lines.
        self._precedents: dict[Hashable, _Precedent] = {}

    def _find_common(self) -> Script | None:
        """Return a run of common steps that emits the common lines. Later searches start within it."""
        parts = self.split.select_lines(COMMON)
        starts = [
            (state, tuple(mark for mark in marks if not self._is_emitted_by_id(mark)))
            for state, marks in self._machine.raw_starts
        ]
        timeline = self.split.whole.select(self.checker.system, parts)
        omitted = self.ownership.actions | self._interrupted
        self._common = self._search_in_any_order(timeline, starts, omitted)
        return Script(self._common, parts, is_whole=True) if self._common else None

    def _is_emitted_by_id(self, mark: RawMark) -> bool:
        """Is it an event of the id's own node? That exists only if the ids are a role."""
        return get_kind(mark) == EMIT and find_emitter(mark) == self.split.own_node

    def find(self, id: int) -> Script | None:
        """Return a run that emits the lines of an id. Call it for `COMMON` first."""
        if id == COMMON:
            return self._find_common()
        if self._common is None:
            return None

        # Skip the common lines that precede the id's first line, or that the initial state emits.
        span = self.split.spans[id]
        skipped = tuple(
            map(max, self.split.count_common_before(span.first), self._common.positions[0])
        )
        parts = self.split.select_lines(id, skipped, span.last)
        timeline = self.split.whole.select(self.checker.system, parts)

        initial_state = self._common.states[0]
        start_marks = next(
            marks for state, marks in self._machine.raw_starts if state == initial_state
        )
        start = (self._find_start(skipped), tuple(filter(self._is_emitted_by_id, start_marks)))
        run = self._reuse_or_search(timeline, start)
        return Script(run, parts, is_whole=False) if run else None

    def _reuse_or_search(self, timeline: Timeline, start: Start) -> Replay | None:
        """Return a run for some lines, if possible by following that of earlier lines of their shape."""
        state, _ = start
        shape = (state, *self._list_shape(timeline))
        values = timeline.list_values()
        precedent = self._precedents.get(shape) or _Precedent(run=None, values=None)
        if precedent.run:
            if precedent.values == values and _fits_clocks(precedent.run, timeline):
                return precedent.run
            if imitation := self._imitate(precedent.run, timeline, start):
                return imitation
        elif precedent.values == values:
            return None  # the search has failed for the same lines

        run = self._search_in_any_order(timeline, [start], self._interrupted)
        if run:
            run = self.finish(run, timeline, [start], self._interrupted)
        if run or not precedent.run:
            self._precedents[shape] = _Precedent(run, values)
        return run

    def resume(
        self, id: int, state: State, positions: Sequence[int], lane: int, taken: Container[Slot]
    ) -> Script | None:
        """Return a run from a state that emits an id's remaining lines, those from `positions` on.

        It begins with the next line of `lane`, and does not use the threads that are `taken`.
        """
        parts = []
        for part in self.split.select_lines(id, last=self.split.spans[id].last):
            done = bisect_left(part.positions, positions[part.node])
            parts.append(Selection(part.node, part.positions[done:], part.lines[done:]))
        timeline = self.split.whole.select(self.checker.system, parts)
        first = [part.node for part in parts].index(lane)
        run = self._search(
            timeline.force_first_node(first),
            starts=[(state, ())],
            omitted=self._interrupted,
            allows=lambda _, step: self.ownership.find_slot(step) not in taken,
        )
        return Script(run, parts, is_whole=False) if run else None

    def finish(
        self, run: Replay, timeline: Timeline, starts: Sequence[Start] | None, omitted: set[int]
    ) -> Replay:
        """If a run leaves its id unfinished, prefer one that does not, and that has no more faults."""
        if not self.finisher.is_unfinished(run.states[-1]):
            return run
        max_faults = sum(get_action_number(step) in self._faults for step in run.steps)

        def accepts(last: Point) -> bool:
            faults = last.count_steps(self._faults)
            return faults <= max_faults and not self.finisher.is_unfinished(last.state)

        if max_faults == 0:
            omitted = self._faults
        return self._search(timeline, starts, omitted, accepts=accepts) or run

    def _find_start(self, goal: tuple[int, ...]) -> State:
        """Return the first state of the common run in which each node has reached its position in `goal`."""
        assert self._common is not None

        def has_reached(positions: tuple[int, ...]) -> bool:
            return all(map(operator.ge, positions, goal))

        return self._common.states[bisect_left(self._common.positions, True, key=has_reached)]

    def _list_shape(self, timeline: Timeline) -> list[Hashable]:
        """Return the lines in the order of their ranks, without their wide values."""
        return [
            (line.node, line.event, *compress(line.values, self._is_narrow[line.event]))
            for line in timeline.sort_lines()
        ]

    def _search_in_any_order(
        self, timeline: Timeline, starts: Sequence[Start], omitted: set[int]
    ) -> Replay | None:
        """Try the order of the ranks first, because such runs are the easiest to interleave."""
        run = self._search(timeline.force_guessed_order(), starts, omitted)
        return run or self._search(timeline, starts, omitted)

    def _search(
        self,
        timeline: Timeline,
        starts: Sequence[Start] | None,
        omitted: set[int],
        **filters: Any,
    ) -> Replay | None:
        """Search briefly for a run, and replay it. The `filters` are further arguments of `Moves`."""
        self.checker.offer_values(timeline)
        moves = Moves(self._machine, timeline, omitted=omitted, starts=starts, **filters)
        search = Search(moves)
        search.resume(_PATIENCE, math.inf)
        self.states += search.states
        return replay(self._machine, timeline, search.found) if search.found else None

    def _imitate(self, model: Replay, timeline: Timeline, start: Start) -> Replay | None:
        """Take the same actions as another run, with the values of these lines."""
        self.checker.offer_values(timeline)
        state, start_marks = start
        # `advance` returns the new positions, and whether the marks go past the end of a log.
        progress = timeline.advance(timeline.beginning, start_marks, is_start=True)
        if progress != (model.positions[0], False):
            return None

        run = Replay(states=[state], positions=model.positions, steps=[])
        for model_step, (before, after) in zip(model.steps, pairwise(model.positions), strict=True):
            number, labels, _, _ = model_step
            kinds = _list_kinds(model_step)
            similar = [
                step
                for step in list_steps(self._machine, number, run.states[-1])
                if timeline.advance(before, get_marks(step)) == (after, False)
                and _list_kinds(step) == kinds
            ]
            if not similar:
                return None
            closest = next((step for step in similar if get_labels(step) == labels), similar[0])
            run.steps.append(closest)
            run.states.append(get_target(closest))
        return run


def _list_kinds(step: RawStep) -> list[str]:
    return list(map(get_kind, get_marks(step)))


def _fits_clocks(run: Replay, timeline: Timeline) -> bool:
    if timeline.skew is None:
        return True
    pairs = zip(run.positions, run.steps, strict=False)
    return all(timeline.advance(positions, get_marks(step)) for positions, step in pairs)
