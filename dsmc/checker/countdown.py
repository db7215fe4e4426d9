"""Limits the work of a check that is certain to fail.

The design is about to change, so its other properties matter less. Example: a check finds a violation after
3 units of work (see `base.work`). It then does at most 3 more, and lists what is still open as not checked.
"""

from __future__ import annotations

import math

#: The other properties get at least this much work, which decides those of a small spec.
LEAST_WORK = 1.0


class Countdown:
    """The work of one check with its nested checks, and how much of it is left after a failure."""

    def __init__(self) -> None:
        self._work = 0.0
        self._end = math.inf

    def add_work(self, work: float) -> None:
        """Count some work that was done."""
        self._work += work

    def begin(self) -> None:
        """Allow as much work again as was done so far. Only the first call counts."""
        self._end = min(self._end, self._work + max(self._work, LEAST_WORK))

    def end(self) -> None:
        """Allow no further work."""
        self._end = self._work

    @property
    def has_begun(self) -> bool:
        """Whether the check is certain to fail."""
        return self._end < math.inf

    @property
    def is_over(self) -> bool:
        """Whether no further search may run, except to explain a counterexample."""
        return self._work >= self._end
