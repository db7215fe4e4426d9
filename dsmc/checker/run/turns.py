"""Follows the symbolic plan for a query a little at a time, in the pauses of the explicit searches."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from dsmc.base.frozen import replace
from dsmc.base.work import measure_work
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.ledger import Ledger
from dsmc.checker.plan.requests import (
    Advice,
    Announcement,
    Attempt,
    AuditRequest,
    SearchSnapshot,
    Steps,
    Supervisor,
    TurnResult,
)
from dsmc.checker.results import LogEntry
from dsmc.checker.run.context import RunState
from dsmc.engine.outcome import PausedSearches
from dsmc.engine.stop import Cause


class ResumedSearch:
    """A symbolic search that keeps its states between turns. They are reported and logged as one."""

    def __init__(self, accounts: RunState) -> None:
        self._run_state = accounts
        self._paused = PausedSearches()
        self._log_entry: LogEntry | None = None

    def resume(self, attempt: Attempt, run: Callable[[Attempt], SearchOutcome]) -> SearchOutcome:
        """Begin or continue the search, until it ends or its supervisors abandon it.

        `run` logs each turn as a search of its own, so the entries and times of the turns are merged here.
        """
        found = run(replace(attempt, config=replace(attempt.config, paused=self._paused)))
        log = self._run_state.log
        earlier = self._log_entry
        if earlier and earlier.statistics and log[-1] is not earlier:
            # Merge the entry of the earlier turns into that of this one.
            log[:] = [entry for entry in log if entry is not earlier]
            log[-1] = replace(
                log[-1], seconds=log[-1].seconds + earlier.seconds, work=log[-1].work + earlier.work
            )
            seconds = found.statistics.seconds + earlier.seconds
            found = replace(found, statistics=replace(found.statistics, seconds=seconds))
        self._log_entry = log[-1] if log else None
        return found

    def close(self) -> None:
        """Free the states. The next turn begins another search."""
        self._paused.clear()
        self._log_entry = None


class SymbolicTurns(Supervisor):
    """A plan that can pause, also within a search. `run` runs its requests.

    It announces no proof, because the explicit plan may go on and find a range error.
    """

    def __init__(
        self, plan: Steps[SearchOutcome], run: Callable[[Any], Any], accounts: RunState
    ) -> None:
        self._plan = plan
        self._run = run
        self._run_state = accounts
        self._request: object = next(plan)
        #: The work of all turns so far.
        self._spent = 0.0
        #: The reading of the meter at which the current turn ends.
        self._turn_end = 0.0
        #: Whether the turn has ended within a search, whose request the next turn must repeat.
        self._is_paused = False
        self._search = ResumedSearch(accounts)
        self._found = skip_search()

    def proceed(self, work: float) -> TurnResult:
        """Follow the plan until it ends, or until all turns together have done some `work`."""
        began = self._measure_total_work()
        self._turn_end = began + work - self._spent  # earlier turns have done a part of `work`
        self._is_paused = False
        try:
            while self._may_go_on():
                result = self._run_request()
                if not self._is_paused:
                    self._request = self._plan.send(result)
        except StopIteration as end:
            return TurnResult(self._merge_earlier_turns(end.value), has_ended=True)
        self._spent += self._measure_total_work() - began
        return TurnResult(self._found, has_ended=False)

    def _may_go_on(self) -> bool:
        """Return whether this turn may start another request. An audit never waits for the next turn."""
        if isinstance(self._request, AuditRequest):
            # The search has ended, and the explicit engines would work in vain meanwhile.
            return True
        return self._measure_total_work() < self._turn_end and not self._is_paused

    def advise(self, attempt: Attempt, snapshot: SearchSnapshot) -> Advice:
        """Abandon the search when the turn is over. It keeps its states."""
        yield from ()  # a generator that makes no request
        self._is_paused = self._measure_total_work() >= self._turn_end
        return self._is_paused

    def _measure_total_work(self) -> float:
        """Return the work so far: that of the searches' transitions, and that of analyses and the solver."""
        return self._run_state.searched + measure_work()

    def _run_request(self) -> object:
        """Run the plan's current request, and return its result.

        A search is paused when the turn ends, and keeps its states. The next turn repeats the request to
        resume it. The runs that it has found are saved at once, in case there is no next turn.
        """
        request = self._request
        if isinstance(request, Announcement):
            return None
        if not isinstance(request, Attempt):
            return self._run(request)
        attempt = replace(request, supervisors=(*request.supervisors, self))
        found = self._search.resume(attempt, self._run)
        if found.statistics.cause is not Cause.ABANDONED:
            self._is_paused = False  # it came to an end before it could pause
        if not self._is_paused:
            self._search.close()
        runs: Ledger = self._found.ledger + found.ledger.select(found.ledger.runs)
        self._found = self._merge_earlier_turns(SearchOutcome(runs, found.statistics))
        return found

    def _merge_earlier_turns(self, found: SearchOutcome) -> SearchOutcome:
        """Add the runs of earlier turns to an outcome. If it stopped short of them, use their counts."""
        before = self._found.statistics
        statistics = found.statistics
        if statistics.stopped and statistics.complete_depth < before.complete_depth:
            found = replace(
                found, statistics=replace(before, complete=False, stopped=statistics.stopped)
            )
        return found.add(self._found.ledger)
