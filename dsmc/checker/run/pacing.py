"""Lets other work accompany the searches of a check, at points that do not depend on the clock."""

from __future__ import annotations

from collections.abc import Collection
from typing import Protocol

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.findings import Outcome
from dsmc.checker.ledger import Ledger, record_runs
from dsmc.checker.plan.requests import Attempt, Query, Reason, Snapshot
from dsmc.checker.verdicts import Evidence
from dsmc.engine.outcome import Run, Statistics
from dsmc.engine.stop import FIRST_FOUND, Cause


class Companion(Protocol):
    """Work that runs while a search is paused, whichever variant or slice the search explores."""

    def advance(self, work: float, now: Snapshot | None) -> float:
        """Count more work of a search, and return that of a pause. Only a snapshot allows one."""

    def replay(self, machine: PythonMachine, numbers: Collection[int]) -> dict[int, Run]:
        """Return the valid runs of a system that the companion knows for some of its properties."""

    def conclude(self, ledger: Ledger, own: Evidence, statistics: Statistics) -> Ledger:
        """Return the ledger with which the searches have ended, and the companion's runs in it."""


class Pacer:
    """Connects one search with the companion of its check."""

    def __init__(
        self, companion: Companion, machine: PythonMachine, query: Query, attempt: Attempt
    ) -> None:
        self._companion, self._machine = companion, machine
        self._query, self._attempt = query, attempt
        self._needed = attempt.properties - query.probes
        #: Only the searches that decide the verdicts are audited. Hunts and explanations are not.
        self._decides = bool(query.audit) and attempt.reason is not Reason.SHORTEST_TRACE
        self._work = 0.0

    def pause(self, work: float, now: Snapshot) -> float:
        """Report a milestone, at which this search has done some `work`. Return the work of the pause."""
        before, self._work = self._work, max(self._work, work)
        return self._companion.advance(self._work - before, now if self._decides else None)

    def ends_search(self, decided: frozenset[int]) -> bool:
        """Return whether the companion's runs make the rest of the search needless."""
        return self._find_stop(decided) is not None

    def add_runs(self, found: Outcome) -> Outcome:
        """Add the companion's runs to the outcome, as if the search had found them."""
        decided = frozenset(found.ledger.runs)
        if (
            found.statistics.cause is Cause.ABANDONED
            and (stop := self._find_stop(decided)) is not None
        ):
            found = found.with_stop(stop)
        return found.add(record_runs(self._list_runs(decided)))

    def _list_runs(self, decided: frozenset[int]) -> dict[int, Run]:
        is_wanted = self._decides and self._attempt.traces
        return self._companion.replay(self._machine, self._needed - decided) if is_wanted else {}

    def _find_stop(self, decided: frozenset[int]) -> str | None:
        """Return why the runs end the search, which is empty if all is decided; None if they do not."""
        runs = self._list_runs(decided).keys()
        is_exhaustive = self._query.exhaustive or self._attempt.liveness
        if runs and not is_exhaustive and self._needed <= decided.union(runs):
            return ""
        return None if self._query.stop_at_any.isdisjoint(runs) else FIRST_FOUND
