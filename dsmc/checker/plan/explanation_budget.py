"""The budget that the search for shorter runs and the fault analysis share.

Both only improve the explanation of a verdict that is already known, so they should not take longer than
the verdict did. Example: after a check has done 10 units of work, they get 5. If shortening takes 2 of
those, 3 are left for the searches with fewer faults.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import contextmanager

from dsmc.checker.plan import schedule
from dsmc.checker.plan.requests import Advice, Attempt, SearchSnapshot, Supervisor


class ExplanationBudget:
    """The work of one check, and how much of it may still go to explanations."""

    def __init__(self) -> None:
        self.is_unlimited = False
        #: The work of all attempts that have ended, and the part that went to explanations.
        self.total = 0.0
        self.spent = 0.0
        #: Whether an explanation is under way. It goes on after the countdown of a failed check.
        self.is_in_use = False

    def allow(self, most: float, share: float = 1, running: float = 0) -> float:
        """Return the work for the next explanation: a `share` of what is left, up to `most`.

        `running` is the work of a search that has not ended yet.
        """
        if self.is_unlimited:
            return math.inf
        work_for_verdicts = self.total + running - self.spent
        budget = max(schedule.LEAST_EXPLAINING_WORK, schedule.EXPLAINING_SHARE * work_for_verdicts)
        left = budget - self.spent
        return min(most, share * left)

    def limit(self, work: float) -> Supervisor:
        """Return a supervisor that abandons searches once the check has done some more `work` in all."""
        return _TotalLimit(self, self.total + work)

    @contextmanager
    def spend(self, work: float) -> Iterator[Supervisor]:
        """Count the work done in a `with` block as spent on explanations.

        Yield a supervisor for the block's searches, which abandons them once the block has done `work`.
        """
        before = self.total
        was_in_use = self.is_in_use
        self.is_in_use = True
        try:
            yield self.limit(work)
        finally:
            self.is_in_use = was_in_use
        self.spent += self.total - before


class _TotalLimit(Supervisor):
    """Unlike a `Deadline`, this also counts the compilations and analyses between the searches."""

    def __init__(self, budget: ExplanationBudget, most: float) -> None:
        self._budget = budget
        self._most = most

    def advise(self, attempt: Attempt, snapshot: SearchSnapshot) -> Advice:
        """Return whether to abandon the search, because the check's total work has reached the limit."""
        yield from ()  # a generator that makes no request
        return self._budget.total + snapshot.own_work >= self._most
