"""The part of the search plan that acts while a search is running.

Between two time slices of a search the runner consults its supervisors. A supervisor may make requests
of its own, which run while the search is paused, and then says whether to abandon the search. Like the
plan, supervisors are pure. Their requests draw on one budget (see `side_work`).
"""

from __future__ import annotations

import itertools
from collections.abc import Generator, Sequence
from typing import Any

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.plan.requests import (
    Advice,
    Attempt,
    Hunt,
    Preparation,
    Prepared,
    Query,
    Reason,
    Snapshot,
)
from dsmc.checker.plan.side_work import FAST_GROWTH, find_spare, forecast, may_hunt
from dsmc.engine.doubts import Doubt, DoubtKind
from dsmc.engine.outcome import Run
from dsmc.engine.stop import Cause
from dsmc.ir.system import AT_REST, System
from dsmc.reduce.interface import Reduced, list_switches

#: The static analysis continues only after this many states.
REANALYSIS_STATES = 50_000
#: The first allowance for finding stubborn sets, which is enough for most systems. Even a search with
#: few states asks for them if it is expected to take the second amount.
SOLVER_WORK, _LONG_WORK = 3.0, 12.0
#: The first allowance of the static reductions.
ANALYSIS_WORK = 4.0
#: The work of the first hunt, and the factor from each to the next.
HUNT_WORK, _HUNT_GROWTH = 1.5, 1.2
#: If one violation ends the check, so many hunts follow a search that an unbounded channel ended.
LAST_HUNTS = 3
#: How long the search for a shorter trace goes on once every property has a trace.
SHORTEN_WORK = 3.0


def list_undecided(attempt: Attempt, now: Snapshot) -> frozenset[int]:
    """Return the properties of a search without a proof or a run. Without traces, its hits give none."""
    return attempt.properties - now.proved - (now.decided if attempt.traces else frozenset())


class Deadline:
    """Abandons searches some work after it first sees one."""

    def __init__(self, work: float) -> None:
        self._work = work
        self._began: float | None = None

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        yield from ()
        self._began = now.work if self._began is None else self._began
        return now.work - self._began >= self._work


class SlowProperties:
    """Records the properties that were still undecided after `SHORTEN_WORK`. A search with fewer
    reductions cannot be expected to shorten their traces with that much work.
    """

    def __init__(self) -> None:
        self.found: set[int] = set()

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        yield from ()
        if now.work > SHORTEN_WORK:
            self.found |= attempt.properties - now.decided
        return False


def _may_analyse(now: Snapshot, had: float) -> bool:
    """An analysis may shorten the search, so it may overdraw the budget, and its first instalment never
    waits.
    """
    return not had or find_spare(now, had) >= 0


class OrderFinder:
    """Once a search is large, lets the solver prepare a partial-order reduction and a smaller slice, in
    instalments. It abandons the search for a `better` system. `doubts` touch no property.
    """

    def __init__(self, request: Preparation, static: Prepared) -> None:
        allowed, (self._part,) = request.reductions, static.parts
        at_once = replace(allowed, patience=0)
        self._request = replace(request, reason=Reason.SOLVER_REDUCTIONS, reductions=at_once)
        self._patience = allowed.patience
        self._is_open = allowed.partial_order and not (allowed.solves or self._part.is_rewritten)
        self._spent = 0.0
        self.better: Prepared | None = None
        self.doubts: tuple[Doubt, ...] = ()

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        patience = self._patience // 2 if now.growth > FAST_GROWTH else self._patience
        is_long = now.states >= REANALYSIS_STATES and forecast(now) >= _LONG_WORK
        is_large = is_long or (now.states >= patience and now.growth >= 1)
        if not (self._is_open and is_large and _may_analyse(now, self._spent)):
            return False
        work, undecided = max(SOLVER_WORK, self._spent), attempt.properties - now.decided
        prepared: Prepared = yield replace(self._request, properties=undecided, work=work)
        self._spent += work
        self._is_open = prepared.is_partial
        self.doubts = tuple(replace(doubt, properties=frozenset()) for doubt in prepared.doubts)
        size = len(self._part.system.variables)
        if any(part.hints.stubborn or len(part.system.variables) < size for part in prepared.parts):
            self.better = prepared
        return self.better is not None


class Reanalyser:
    """Once a search promises to be long, continues the static analysis in instalments: with the questions
    that its first allowance left open, and whether the protocol can be explored round by round.

    It abandons the search for a `better` system. `doubts` are its defects, which touch no property.
    """

    def __init__(self, request: Preparation, static: Prepared) -> None:
        allowed = request.reductions
        self._request = replace(request, reductions=replace(allowed, sorting=0.0))
        self._static = static
        self._work = allowed.sorting
        may_sort = allowed.allows("rounds") and allowed.sorting > 0
        may_sort &= not uses_switch("rounds", static.parts)
        self._is_open = static.is_partial or (may_sort and not allowed.keep_lengths)
        self._spent = ANALYSIS_WORK * static.is_partial
        self.better: Prepared | None = None
        self.doubts: tuple[Doubt, ...] = ()

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        is_long = now.states >= REANALYSIS_STATES and forecast(now) >= self._work
        if not (self._is_open and is_long and _may_analyse(now, self._spent)):
            return False
        if not (self._static.is_partial or (attempt.part and _can_sort(attempt.part.system))):
            return False
        work = max(ANALYSIS_WORK, self._spent)
        prepared: Prepared = yield replace(self._request, work=work)
        self._spent += work
        self._is_open = prepared.is_partial
        self.doubts = tuple(replace(doubt, properties=frozenset()) for doubt in prepared.doubts)
        is_finished = self._static.is_partial and prepared.parts and not prepared.is_partial
        if uses_switch("rounds", prepared.parts) or (
            is_finished and prepared.parts != self._static.parts
        ):
            self.better = prepared
        return self.better is not None


def _can_sort(system: System) -> bool:
    """Sorting by round needs messages, and would create states without a successor."""
    return bool(system.channels) and not any(isinstance(p, AT_REST) for p in system.properties)


class SaturationFinder:
    """Once a search promises to be long, asks whether its system can be saturated, and abandons it if so.

    `doubts` are the defects of that analysis, which touch no property.
    """

    def __init__(self, request: Preparation) -> None:
        allowed = request.reductions
        at_once = replace(allowed, saturating=0)
        self._request = replace(request, reason=Reason.SATURATION, reductions=at_once, work=None)
        self._states, self._work = allowed.saturating, allowed.sorting
        self._is_open = (
            allowed.allows("saturation") and self._states > 0 and not allowed.keep_lengths
        )
        self.saturated: tuple[Reduced, ...] = ()
        self.doubts: tuple[Doubt, ...] = ()

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        if attempt.part and now.states >= self._states and forecast(now) >= self._work:
            yield from self.ask(attempt.part, attempt.properties - now.decided)
        return bool(self.saturated)

    def ask(self, part: Reduced, undecided: frozenset[int]) -> Generator[Preparation, Any, None]:
        """Try to saturate a system, unless that has been tried."""
        if self._is_open and part.system.channels and not part.hints.stubborn:
            self._is_open = False
            prepared: Prepared = yield replace(self._request, properties=undecided, parts=(part,))
            self.doubts = tuple(replace(doubt, properties=frozenset()) for doubt in prepared.doubts)
            self.saturated = prepared.parts


def uses_switch(switch: str, parts: Sequence[Reduced]) -> bool:
    """Return whether a reduction applies to one of the parts."""
    return switch in list_switches(record for part in parts for record in part.applied)


class BugHunter:
    """Tries incomplete searches in turn, and abandons the search once every property has a trace.

    It does so at once after an alarm or a defect, and leaves those `doubts` to the retry loop.
    """

    def __init__(self, query: Query) -> None:
        self._query = query
        faults = (Reason.NO_FAULTS, Reason.FEWER_FAULTS)[: query.most_faults]
        self._turns = itertools.cycle((Reason.RANDOM, Reason.DEPTH_FIRST, Reason.RANDOM, *faults))
        self._exhausted: set[Reason] = set()
        self._count = 0
        self._shortening = Deadline(SHORTEN_WORK)
        self.found: dict[int, Run] = {}
        self.doubts: tuple[Doubt, ...] = ()

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        query = self._query
        undecided = list_undecided(attempt, now) - query.probes
        targets = undecided.difference(self.found, query.shortest)
        is_urgent = bool(targets & query.stop_at_any)
        if targets and may_hunt(now, self._work, now.hunted, is_urgent=is_urgent):
            reason = next(turn for turn in self._turns if turn not in self._exhausted)
            yield from self._hunt(reason, targets, attempt.part)
            if self.doubts:
                return True
        if not query.stop_at_any.isdisjoint(self.found):
            return True
        if undecided and undecided <= self.found.keys():
            return (yield from self._shortening.advise(attempt, now))
        return False

    def hunt_unbounded(
        self, undecided: frozenset[int], part: Reduced
    ) -> Generator[Hunt, Any, None]:
        """Take random runs after an unbounded channel has ended a search before its hunts were due.

        Unlike the other hunts, random runs are not trapped by a step that can repeat forever.
        """
        targets = undecided.difference(self.found, self._query.shortest)
        for _ in range(LAST_HUNTS if targets & self._query.stop_at_any else 1):
            if targets and not self.doubts and targets.isdisjoint(self.found):
                yield from self._hunt(Reason.RANDOM, targets, part)

    @property
    def _work(self) -> float:
        return HUNT_WORK * _HUNT_GROWTH**self._count

    def _hunt(
        self, reason: Reason, targets: frozenset[int], part: Reduced | None
    ) -> Generator[Hunt, Any, None]:
        result: Outcome = yield Hunt(reason, targets, self._work, self._count, part)
        self._count += 1
        self.found |= result.ledger.select(targets).runs
        if any(d.kind is DoubtKind.ALARM or d.kind.is_defect for d in result.doubts):
            self.doubts = result.doubts
        elif result.statistics.cause is not Cause.ABANDONED and not result.ledger.runs:
            self._exhausted.add(reason)
