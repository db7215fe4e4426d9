"""The one budget for the work that pauses a search: hunts, analyses, checks of fewer properties and
smaller instances.

It is a share of the work that the search is expected to take, and also pays for their lowering,
analysis and compilation. Work is counted, never timed (see `base.work` and `run.costs`), so the
decisions are the same under any load. Only a time limit brings in the clock: the search may never
reach its forecast, so its pauses end when they have taken a share of the time.
"""

from __future__ import annotations

from dsmc.checker.plan.requests import Snapshot

#: The share of all side work, and the part of that which one kind of it may take.
SHARE, MOST_FOR_ONE = 0.2, 0.6
#: If each level is this much larger than the one before, the search is expected to take this many
#: times as much work as it has so far. Level sizes usually follow a bell curve.
FAST_GROWTH = 1.5
_FORECASTS = ((FAST_GROWTH, 8), (1.2, 4), (1.0, 2))
#: For the budget, the factor of the forecast may rise by one each time the search has done this much work.
_TRUST_WORK = 3.0
#: The share of a time limit that pauses may take. Each kind of side work may exceed it for its first
#: units of work, so that none is left out.
TIME_SHARE, FIRST_WORK = 1 / 3, 4.0
#: If one violation ends the check, hunts get as much work as the search, up to this amount.
FIRST_VIOLATION_WORK = 16.0


def forecast(now: Snapshot) -> float:
    """Return the work that a search is expected to take in all."""
    return now.work * next((times for growth, times in _FORECASTS if now.growth > growth), 1)


def find_spare(now: Snapshot, had: float) -> float:
    """Return what the budget has left for a kind of side work that has `had` some.

    Levels can grow fast until shortly before the end, so a young search's forecast counts less.
    """
    budget = SHARE * min(forecast(now), now.work * max(1, now.work / _TRUST_WORK))
    in_time = max(TIME_SHARE * now.seconds_allowed - now.seconds_paused, FIRST_WORK - had)
    return min(budget - now.side, MOST_FOR_ONE * budget - had, in_time)


def may_hunt(now: Snapshot, work: float, had: float, *, is_urgent: bool) -> bool:
    """Return whether a hunt is due. It is urgent, and may overdraw, if one violation ends the check."""
    is_early = now.work >= _TRUST_WORK and had + work <= min(now.work, FIRST_VIOLATION_WORK)
    return work <= find_spare(now, had) or (is_urgent and is_early)
