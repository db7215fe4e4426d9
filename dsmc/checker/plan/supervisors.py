"""The supervisors that limit the work of a search. The one that runs side work is in `side_work`."""

from __future__ import annotations

from dsmc.checker.plan import schedule
from dsmc.checker.plan.requests import Advice, Attempt, Query, Snapshot


class Deadline:
    """Abandons searches some work after it first sees one."""

    def __init__(self, work: float) -> None:
        self._work = work
        self._began: float | None = None

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        yield from ()
        return self.is_over(attempt.properties - now.decided, now)

    def is_over(self, sought: frozenset[int], now: Snapshot) -> bool:
        """Return whether the search for some properties has used up its work."""
        self._began = now.work if self._began is None else self._began
        return now.work - self._began >= self._work


class Shortening(Deadline):
    """The deadline of a search for shorter runs. It comes sooner once only witnesses are left."""

    def __init__(self, query: Query) -> None:
        super().__init__(schedule.SHORTEN_WORK)
        self._witnesses = query.witnesses

    def is_over(self, sought: frozenset[int], now: Snapshot) -> bool:
        """See `Deadline`."""
        if sought <= self._witnesses:
            self._work = min(self._work, schedule.WITNESS_WORK)
        return super().is_over(sought, now)


class SlowProperties:
    """Records the properties whose runs took more work than `Shortening` gives a less reduced search."""

    def __init__(self) -> None:
        self.found: set[int] = set()

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`."""
        yield from ()
        if now.work > schedule.SHORTEN_WORK:
            self.found |= attempt.properties - now.decided
        return False
