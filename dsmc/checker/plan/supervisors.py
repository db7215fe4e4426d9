"""The supervisor that limits the work of a search. The one that runs side work is in `side_work`."""

from __future__ import annotations

from dsmc.checker.plan.requests import Advice, Attempt, Snapshot, Supervisor
from dsmc.checker.plan.schedule import WITNESS_WORK


class Deadline(Supervisor):
    """Abandons searches some work after it first sees one, or sooner once only `witnesses` are open."""

    keeps_search_short = True

    def __init__(self, work: float, witnesses: frozenset[int] = frozenset()) -> None:
        self._work = work
        self._witnesses = witnesses
        self._began: float | None = None

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """Return whether to abandon the search, because its work since the first call is used up.

        The allowance shrinks once only `reachable` properties are open, whose witnesses matter less.
        """
        yield from ()  # a generator that makes no request
        if self._witnesses and attempt.properties - now.decided <= self._witnesses:
            self._work = min(self._work, WITNESS_WORK)
        if self._began is None:
            self._began = now.work
        return now.work - self._began >= self._work
