"""The supervisor that limits the work of a search. The one that runs side work is in `side_work`."""

from __future__ import annotations

from dsmc.checker.plan.requests import Advice, Attempt, SearchSnapshot, Supervisor
from dsmc.checker.plan.schedule import WITNESS_WORK


class Deadline(Supervisor):
    """Abandons searches some work after it first sees one, or sooner once only `witnesses` are open."""

    keeps_search_short = True

    def __init__(self, work: float, witnesses: frozenset[int] = frozenset()) -> None:
        self._allowed_work = work
        self._witnesses = witnesses
        self._work_at_start: float | None = None

    def advise(self, attempt: Attempt, snapshot: SearchSnapshot) -> Advice:
        """Return whether to abandon the search, because its work since the first call is used up.

        The allowance shrinks once only `reachable` properties are open, whose witnesses matter less.
        """
        yield from ()  # a generator that makes no request
        undecided = attempt.properties - snapshot.decided
        if self._witnesses and undecided <= self._witnesses:
            self._allowed_work = min(self._allowed_work, WITNESS_WORK)
        if self._work_at_start is None:
            self._work_at_start = snapshot.work
        return snapshot.work - self._work_at_start >= self._allowed_work
