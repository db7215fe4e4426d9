"""The one search loop. It decides when a search ends, and whether that end proves anything.

An engine only stores and expands states (`StateSpace`). The loop applies the limits and the early
exits of the goal, reports progress, collects the runs, and issues the `Exhausted` certificate.

A hit is a violation or a witness (see `Goal`). Milestones are fixed numbers of transitions at which
progress is recorded, so that the search plan sees the same counts on every machine.
"""

from __future__ import annotations

import math
import time
from collections.abc import Iterable
from contextlib import suppress

from dsmc.base.frozen import replace
from dsmc.base.limits import SHORT_OVERTIME, overtime
from dsmc.engine.outcome import NOT_TOLD, Limits, Precision, Pump, Run, is_full
from dsmc.engine.progress import (
    ObservedMilestone,
    Progress,
    SliceProgress,
    Watcher,
    WideProgress,
    find_next_milestone,
)
from dsmc.engine.stop import (
    FIRST_FOUND,
    GROWS,
    NO_TRACE,
    RESUMABLE,
    Cause,
    Stop,
    catch_stop,
    cause_of,
    memory_limit,
    states_limit,
    time_limit,
)
from dsmc.search.goal import Goal
from dsmc.search.result import Exhausted, SearchResult, Store, Unfinished
from dsmc.search.space import (
    Control,
    Counts,
    Event,
    LostTraceError,
    OpenRunError,
    Recovered,
    StateSpace,
)


def explore(
    space: StateSpace, goal: Goal, limits: Limits, watch: Watcher | None = None
) -> SearchResult:
    """Search until the space is exhausted, the goal is reached, or a limit or Ctrl-C stops it.

    The space must have been opened for the same goal and limits.
    """
    loop = _Loop(space, goal, limits, watch)
    with catch_stop() as caught:
        end = loop.search()
    if caught.reason:
        end = Unfinished(caught.reason, is_aborted=True)
    with overtime():
        return loop.build_result(end)


def restore_certificate(evaluated: Iterable[int], store: str, *, is_bounded: bool) -> Exhausted:
    """Rebuild a certificate that the cache or a checkpoint has stored."""
    return Exhausted(frozenset(evaluated), Store(store), is_bounded)


class _LimitError(Exception):
    """Unwinds an engine that has reached a limit in the middle of a level."""


class _Loop(Control):
    """The state of one search, apart from its state space."""

    def __init__(
        self, space: StateSpace, goal: Goal, limits: Limits, watch: Watcher | None
    ) -> None:
        self._space, self._goal, self._limits, self._watch = space, goal, limits, watch
        self._began = time.perf_counter()
        #: Why the search must stop. Once this is set, there is no certificate.
        self._stop = ""
        self._pump: Pump | None = None
        self._early_runs: dict[int, Run] = {}
        self.milestones: list[Progress] = []
        self._reported_milestones = 0

    # ------------------------------------------------------------ the end of a search

    def search(self) -> Exhausted | Unfinished:
        """Let the engine work until an event ends the search."""
        space = self._space
        try:
            event = space.begin(self)
            while (end := self._find_end(event)) is None:
                event = space.advance(self)
        except _LimitError:
            end = Unfinished(self._stop)
        if space.has_fixed_batches:
            self._report_batch(space.counts())
        return end

    def _find_end(self, event: Event) -> Exhausted | Unfinished | None:
        """Return how the search ends after an event, or None if it continues."""
        if event is Event.FULL:
            return Unfinished(states_limit(self._limits.states or 0))
        if self._stop:
            return Unfinished(self._stop)
        if self._is_too_coarse():
            return Unfinished()
        if event is Event.EXHAUSTED:
            return Unfinished() if self._space.precision is Precision.FEW_ZONES else self._certify()
        if event is Event.CROWDED:
            self._pump = self._space.find_pump(self.seconds_left)
            if self._pump is not None:
                return Unfinished(GROWS)
        if event is Event.PAUSED and self._goal.properties:
            return None  # nothing new was hit; a goal without properties may be reached anyway
        hit = frozenset(self._space.list_hits())
        if hit & self._goal.stop_at_any:
            return Unfinished(FIRST_FOUND)
        return Unfinished() if self._goal.is_reached(hit) else None

    def _is_too_coarse(self) -> bool:
        """Return whether a coarse search has hit a range error or an alarm, which would void its proofs."""
        space = self._space
        fatal = self._goal.stop_at_any | {space.error}
        return space.precision is Precision.COARSE and not fatal.isdisjoint(space.list_hits())

    def _certify(self) -> Exhausted:
        """Issue the certificate for a space that was exhausted without reaching a limit."""
        space = self._space
        evaluated = self._goal.properties.difference(space.list_refused()) | {space.error}
        return Exhausted(evaluated, space.store, space.is_bounded)

    # ------------------------------------------------------------ limits

    @property
    def _seconds(self) -> float:
        """The time since the search began, without compilation."""
        return time.perf_counter() - self._began

    @property
    def seconds_left(self) -> float:
        """The time until the limit, which may be infinite or negative."""
        limit = self._limits.seconds
        return math.inf if limit is None else self._space.requested + limit - time.perf_counter()

    def must_stop(self) -> bool:
        """Return whether time or memory is used up, and remember which."""
        if self.seconds_left <= 0:
            self._stop = time_limit(self._limits.all_seconds)
        elif self._space.is_local and is_full(self._limits):
            self._stop = memory_limit(self._limits.memory or 0)
        return bool(self._stop)

    def end_batch(self, counts: Counts, note: str = "", unstored: int = 0) -> None:
        """Report progress, and unwind the engine if the search has reached a limit.

        `unstored` new states, which are generated but not yet in `counts`, count towards the limit.
        """
        self._report_batch(counts, note)
        most = self._limits.states
        if most is not None and counts.states + unstored >= most:
            self._stop = states_limit(most)
        if self._stop or self.must_stop():
            raise _LimitError

    # ------------------------------------------------------------ progress

    def _report_batch(self, counts: Counts, note: str = "") -> None:
        """Show the watcher the counts after a batch of states."""
        if self._watch is not None:
            is_real = self._space.precision is not Precision.COARSE
            hit = frozenset(self._space.list_hits() if is_real else ())
            find_run = self._find_run_early if self._space.is_local else None
            fields = (*counts, self._seconds, note, hit, find_run)
            effort = self._space.measure_effort()
            self._watch(WideProgress(*fields, effort) if effort else Progress(*fields))

    @property
    def next_milestone(self) -> int:
        """The number of transitions at which the next time slice must end."""
        return find_next_milestone(self.milestones[-1].transitions if self.milestones else 0)

    def end_slice(self, level_start: Counts | None, *, can_trace: bool) -> None:
        """Record the milestones that a time slice has passed, and show them to the watcher.

        `level_start` has the counts at the start of the current level, or is None if depth-first.
        """
        counts, hit = self._space.counts(), frozenset(self._space.list_hits())
        while (milestone := self.next_milestone) <= counts.transitions:
            states = _estimate_states(level_start, milestone) if level_start else counts.states
            fields = (states, milestone, counts.levels, counts.frontier, 0.0, "", hit)
            calls = self._space.count_observer_calls()
            self.milestones.append(
                Progress(*fields)
                if calls is None
                else ObservedMilestone(*fields, observer_calls=calls)
            )
        passed = tuple(self.milestones[self._reported_milestones :])
        self._reported_milestones = len(self.milestones)
        if self._watch is not None:
            find_run = self._find_run_early if can_trace else None
            self._watch(SliceProgress(*counts, self._seconds, "", hit, find_run, passed))

    def _find_run_early(self, prop: int) -> Run | None:
        """Return the run to a hit while the search is paused, and keep it for the result."""
        if prop not in self._early_runs and prop in self._space.list_hits():
            with suppress(LostTraceError, MemoryError):
                self._early_runs[prop] = self._space.find_run(prop)
        return self._early_runs.get(prop)

    # ------------------------------------------------------------ the result

    def build_result(self, end: Exhausted | Unfinished) -> SearchResult:
        """Save a checkpoint and collect the runs.

        A missing run voids the certificate: it could be to a range error, which hides other states.
        """
        space = self._space
        if cause_of(_get_reason(end)) in RESUMABLE:
            space.catch_up()
        space.save_checkpoint(_get_reason(end))
        seconds, measured = self._seconds, space.measure(is_exhausted=isinstance(end, Exhausted))
        has_runs = space.precision is not Precision.COARSE
        runs, spurious, stopped = self._collect_runs() if has_runs else Recovered({})
        hit, notes = frozenset(space.list_hits()) - spurious, space.list_notes()
        lacks_run = has_runs and bool(hit - runs.keys() - self._goal.untraced)
        if lacks_run:
            stopped, notes = stopped or Stop(Cause.LOST_TRACE), (*notes, NO_TRACE)
        if stopped:
            end = Unfinished(stopped, isinstance(end, Unfinished) and end.is_aborted)
        statistics = replace(
            measured,
            seconds=seconds + space.seconds_ahead,  # whoever made the pauses subtracts them whole
            preparation=self._began - space.requested,
            complete=isinstance(end, Exhausted) and not measured.stopped,
            stopped=_get_reason(end) or measured.stopped,
        )
        pump = space.get_growth() if statistics.cause in RESUMABLE else self._pump
        return SearchResult(
            end, hit, runs, statistics, pump, notes, space.list_refused(), space.precision
        )

    def _collect_runs(self) -> Recovered:
        """Find the run to each hit, as far as the limits allow."""
        runs: dict[int, Run] = {}
        hits, unanswered = self._space.list_hits(), ""
        with catch_stop() as caught, overtime(SHORT_OVERTIME):
            for prop in hits:
                try:
                    runs[prop] = self._find_run(prop)
                except OpenRunError as error:
                    unanswered = error.stop
                except LostTraceError:
                    continue
            lost = frozenset(hits) - runs.keys()
            recovered = self._space.recover_runs(lost) if lost else Recovered({})
        if stopped := caught.reason or unanswered:
            return Recovered(runs, stopped=stopped)
        return recovered._replace(runs=runs | recovered.runs)

    def _find_run(self, prop: int) -> Run:
        """Return the run to a hit, or a placeholder if none is wanted. Raises `LostTraceError`."""
        if prop in self._goal.untraced:
            return NOT_TOLD
        return self._early_runs.get(prop) or self._space.find_run(prop)


def _get_reason(end: Exhausted | Unfinished) -> str:
    """Return why a search was stopped, or an empty string if it was not."""
    return end.reason if isinstance(end, Unfinished) else ""


def _estimate_states(level_start: Counts, transitions: int) -> int:
    """Estimate the states after some transitions, the same for any number of threads.

    Threads overshoot a milestone, but never its level, so this extrapolates from the level's start.
    """
    states, before = level_start.states, level_start.transitions
    proportional = states * transitions // max(before, states, 1)
    if_all_were_new = states + (transitions - before)
    return min(proportional, if_all_were_new)
