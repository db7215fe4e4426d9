"""The tasks that approximate a symbolic search whose shapes have many regions (docs/design/zones.md).

A *zone* bounds numbers and their differences, as in `0 <= x - y <= 5`. Widening each region to a zone
adds states, so it can only prove properties. Keeping a few zones drops states, so it can only find runs.

Each task searches the same system as the paused search, and resumes where its last turn has ended.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.checker.findings import SearchOutcome
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import ApproximateSearch, Steps
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.plan.side_work import PausedSearch, Turn, TurnFindings
from dsmc.engine.outcome import Precision
from dsmc.engine.stop import Cause

#: How many similar zones each of the hunts keeps. One with more would cost as much as the exact search.
_ZONE_LIMITS = (1, 4, 16)


class CoarseProver:
    """Proves the properties that a coarse search does not hit."""

    kind = SideWorkKind.COARSE

    def __init__(self) -> None:
        self._ended_searches: set[int] = set()

    def list_options(self, paused: PausedSearch) -> Iterator[int]:
        """Offer turns until the coarse search for the paused one has ended."""
        if paused.search not in self._ended_searches:
            yield paused.search

    def run(self, paused: PausedSearch, turn: Turn) -> Steps[TurnFindings]:
        """Continue the search that widens each symbolic state to a zone, and return its proofs, if any.

        It visits more states than are reachable, so its proofs are valid, but its violations are ignored.
        """
        found: SearchOutcome = yield ApproximateSearch(
            paused.attempt, paused.decided, turn.work, Precision.COARSE
        )
        if found.statistics.cause is not Cause.ABANDONED:
            self._ended_searches.add(paused.search)
        proof = found if found.ledger.proved and not found.doubts else None
        return TurnFindings(doubts=found.doubts, restarts=bool(found.doubts), work=0, proof=proof)


class ZoneHunter:
    """Looks for runs among a few zones of each shape, and among more whenever those are exhausted."""

    kind = SideWorkKind.FEW_ZONES

    def __init__(self, query: Query) -> None:
        self._query = query
        #: For each search, the widths that are not exhausted yet.
        self._zone_limits: dict[int, list[int]] = {}

    def list_options(self, paused: PausedSearch) -> Iterator[int]:
        """Offer a turn while a property needs a run, and a larger number of zones (a width) is untried."""
        question = self._query.question
        sought = paused.attempt.properties - paused.decided - question.shortest - question.probes
        widths = self._zone_limits.setdefault(paused.search, list(_ZONE_LIMITS))
        if sought and widths:
            yield paused.search

    def run(self, paused: PausedSearch, turn: Turn) -> Steps[TurnFindings]:
        """Continue the search that keeps only a few zones of each shape, and return the runs that it finds.

        It drops states, so it proves nothing. Once it has run out of states, the next turn keeps more zones.
        """
        widths = self._zone_limits[paused.search]
        ignored = paused.decided | self._query.question.shortest
        found: SearchOutcome = yield ApproximateSearch(
            paused.attempt, ignored, turn.work, Precision.FEW_ZONES, widths[0]
        )
        if found.statistics.cause not in (None, Cause.ABANDONED):
            widths.clear()  # a wider hunt would be stopped in the same way
        elif not found.statistics.stopped:
            del widths[0]
        runs = found.ledger.select(found.ledger.runs.keys() - ignored)
        return TurnFindings(runs, doubts=found.doubts, restarts=bool(found.doubts), work=0)
