"""Pauses searches at their milestones for side work, and counts what that costs."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from dsmc.base.frozen import replace
from dsmc.base.work import measure_work
from dsmc.checker.plan.requests import (
    Announcement,
    Attempt,
    Hunt,
    Preparation,
    Proving,
    Snapshot,
    Supervisor,
    SymbolicTurn,
    follow,
)
from dsmc.checker.results import LogEntry
from dsmc.checker.run.costs import estimate_overhead, make_meter
from dsmc.checker.run.pacing import Pacer
from dsmc.engine.progress import Progress, WideProgress
from dsmc.ir.system import System

#: The largest budget of states that is kept exactly.
MOST_ON_ONE_THREAD = 200_000
#: The first milestone of a level has at most this many times the states with which the level began.
_OVERESTIMATE = 1.1


def ends_at_milestone(attempt: Attempt) -> bool:
    """Return whether a search has so large a budget that it needs all threads.

    It then ends early in the first level that begins with that many states, which does not depend on
    the threads.
    """
    is_large = (attempt.budget.states or 0) > MOST_ON_ONE_THREAD
    return is_large and not (attempt.liveness or attempt.budget.is_exact)


class Totals(Protocol):
    """The attempts of a whole check, and the work of their transitions."""

    searched: float

    @property
    def log(self) -> Sequence[LogEntry]:
        """The attempts that have ended."""

    def seconds_left(self) -> float | None:
        """Return the time until the limit, if there is one."""


class Pauses:
    """The work of the searches for one query, and of their pauses. `run` runs a supervisor's requests.

    If the system `is_wide`, even the last level of a search can take very long.
    """

    def __init__(
        self,
        totals: Totals,
        system: System,
        run: Callable[[Hunt | Preparation | SymbolicTurn | Proving | Announcement], Any],
        *,
        is_wide: bool = False,
    ) -> None:
        self._totals, self._system, self._run = totals, system, run
        self._is_wide = is_wide
        self._searched = self._solved = self._hunted = self._side = 0.0
        self._turns = 0
        self._allowed = totals.seconds_left() or math.inf
        #: The wall time of all pauses so far. The runner adds to it.
        self.seconds = 0.0
        #: The same for the solver's work in them, and the work of the last search's transitions.
        self.metered = self.transitions = 0.0
        #: The properties for which hunts have found a run.
        self._caught: frozenset[int] = frozenset()
        #: Those that an invariant has proved, and the time that this has taken.
        self._proved: frozenset[int] = frozenset()
        self._proving_seconds = 0.0
        #: Whether the last search has passed its budget of states at a milestone.
        self.is_over_budget = False

    def add_hunt(self, work: float, caught: frozenset[int]) -> None:
        """Count a hunt with the work that it was given, also if a checkpoint had its result."""
        self._hunted += work
        self._caught |= caught

    def add_turn(self) -> None:
        """Count a turn of the symbolic engine. It is no side work, so it leaves that budget alone."""
        self._turns += 1

    def add_proof(self, proved: frozenset[int], seconds: float) -> None:
        """Count an attempt to learn an invariant. Like a turn, it has a budget of its own."""
        self.add_turn()
        self._proved |= proved
        self._proving_seconds += seconds

    def supervise(
        self, attempt: Attempt, needed: frozenset[int] | None, pacer: Pacer | None
    ) -> Callable[[Progress], bool]:
        """Return the function that acts at each milestone of a search, and says whether to abandon it.

        Its supervisors are consulted until it has hit the `needed` properties, or with None to its end.
        """
        growth, level = 1.0, Progress(0, 0, 0, 0, 0.0)
        before, solved, measure = self._searched, self._solved, make_meter(attempt, self._system)
        has_levels, self.is_over_budget = not attempt.config.depth_first, False

        def pause(now: Progress) -> bool:
            nonlocal growth, level
            if has_levels and not now.frontier and not self._is_wide:
                return False  # it is about to end
            if has_levels and now.frontier and now.depth > level.depth:
                growth = (now.frontier / (level.frontier or 1)) ** (1 / (now.depth - level.depth))
                level = now
            if ends_at_milestone(attempt) and (level is now or not has_levels):
                self.is_over_budget = now.states >= _OVERESTIMATE * (attempt.budget.states or 0)
                if self.is_over_budget:
                    return True
            work = measure(now)
            self.transitions = max(self.transitions, work)
            if attempt.supervisors:  # a resumed check may skip the first attempt, which has none
                self._totals.searched += before + work - self._searched
                self._searched = before + work
                self._solved = solved + (now.effort.solving if isinstance(now, WideProgress) else 0)
            if pacer:
                snapshot = replace(self._take_snapshot(now, growth), work=before + work)
                self._side += pacer.pause(work, snapshot)
                if pacer.ends_search(now.decided):
                    return True
            supervisors = (
                () if needed is not None and needed <= now.decided else attempt.supervisors
            )
            return any(self._consult(one, attempt, now, growth) for one in supervisors)

        return pause

    def _take_snapshot(self, now: Progress, growth: float) -> Snapshot:
        return Snapshot(
            now.states,
            growth,
            self._searched + self._solved,
            self._hunted,
            now.decided,
            self._caught,
            self._side,
            self._allowed,
            max(0.0, self.seconds - self._proving_seconds),
            self._proved,
        )

    def _consult(self, one: Supervisor, attempt: Attempt, now: Progress, growth: float) -> bool:
        """Follow a supervisor's advice, and return whether to abandon the search."""
        totals, hunted, turns = self._totals, self._hunted, self._turns
        logged, before = len(totals.log), totals.searched + measure_work()
        abandons = follow(one.advise(attempt, self._take_snapshot(now, growth)), self._run)
        if self._hunted > hunted:
            self._side += self._hunted - hunted + estimate_overhead(self._system, ())
        elif self._turns == turns and (entries := totals.log[logged:]):
            self._side += totals.searched + measure_work() - before
            self._side += estimate_overhead(self._system, entries)
        return abandons
