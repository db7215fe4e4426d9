"""The task that approximates a symbolic search whose shapes have many regions (docs/design/zones.md).

A *zone* bounds numbers and their differences, as in `0 <= x - y <= 5`. Widening each region to a zone
adds states, so it can only prove properties. Keeping a few zones drops states, so it can only find runs.

Both searches explore the same system as the paused one, and resume where their last turn has ended.
"""

from __future__ import annotations

from dsmc.checker.findings import SearchOutcome
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import ApproximateSearch, Steps
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.plan.side_work import PausedSearch, TurnFindings
from dsmc.engine.outcome import Precision
from dsmc.engine.stop import Cause

#: How many similar zones each of the hunts keeps. One with more would cost as much as the exact search.
_ZONE_LIMITS = (1, 4, 16)
#: The hunt's part of a turn. The coarse search gets the rest.
_HUNTING_PART = 0.25
#: A search with less work and fewer states may still end by itself.
_LEAST_WORK = 1.0
_LEAST_STATES = 3_000


def _is_fragmented(paused: PausedSearch) -> bool:
    """Return whether a search has many regions in a shape, and is not small."""
    is_large = paused.work >= _LEAST_WORK or paused.progress.states >= _LEAST_STATES
    return paused.progress.is_fragmented and is_large


class ZoneSearches:
    """Looks for runs among a few zones of each shape, and for proofs among widened ones."""

    kind = SideWorkKind.ZONES

    def __init__(self, query: Query) -> None:
        self._question = query.question
        #: For each paused search, the numbers of zones that the hunt has not exhausted yet.
        self._zone_limits: dict[int, list[int]] = {}
        #: The paused searches whose coarse search has ended.
        self._ended_searches: set[int] = set()

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether the exact search will hardly end by itself."""
        return _is_fragmented(paused)

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Continue the hunt, and then the coarse search for what that leaves open."""
        gain = yield from self._hunt(paused, _HUNTING_PART * work)
        decided = paused.decided | gain.ledger.decided
        is_open = bool(paused.attempt.properties - decided - self._question.probes)
        is_needed = is_open and not (gain.restarts or self._question.is_ended_by(gain.ledger.runs))
        if not is_needed or paused.search in self._ended_searches:
            return gain

        # It visits more states than are reachable, so its proofs are valid, but its violations are ignored.
        found: SearchOutcome = yield ApproximateSearch(
            paused.attempt, decided, (1 - _HUNTING_PART) * work, Precision.COARSE
        )
        if found.statistics.cause is not Cause.ABANDONED:
            self._ended_searches.add(paused.search)
        proof = found if found.ledger.proved and not found.doubts else None
        return gain._replace(doubts=found.doubts, restarts=bool(found.doubts), proof=proof)

    def _hunt(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Continue the search that keeps only a few zones of each shape, and return the runs that it finds.

        It drops states, so it proves nothing. Once it has run out of states, the next turn keeps more zones.
        """
        limits = self._zone_limits.setdefault(paused.search, list(_ZONE_LIMITS))
        ignored = paused.decided | self._question.shortest
        sought = paused.attempt.properties - ignored - self._question.probes
        if not (sought and limits):
            return TurnFindings()

        found: SearchOutcome = yield ApproximateSearch(
            paused.attempt, ignored, work, Precision.FEW_ZONES, limits[0]
        )
        if found.statistics.cause not in (None, Cause.ABANDONED):
            limits.clear()  # a wider hunt would be stopped in the same way
        elif not found.statistics.stopped:
            del limits[0]
        runs = found.ledger.select(found.ledger.runs.keys() - ignored)
        return TurnFindings(runs, doubts=found.doubts, restarts=bool(found.doubts))
