"""Limits the work of a check that is certain to fail.

The design is about to change, so its other properties matter less. A large check ends at once, and lists what
is still open as not checked. A small one gets one more unit of work (see `base.work`), and mostly finishes.
"""

from __future__ import annotations

import math

#: A check is large after this much work. Until then, it gets as much more after a failure.
SMALL_WORK = 1.0


class Countdown:
    """The work of one check with its nested checks, and how much of it is left after a failure."""

    def __init__(self) -> None:
        #: The work so far.
        self.work = 0.0
        self._end = math.inf
        self._has_outgrown = False

    def add_work(self, work: float) -> None:
        """Count some work that was done."""
        self.work += work

    def mark_large(self) -> None:
        """Note that the check has outgrown its first search. If it has failed already, it ends."""
        self._has_outgrown = True
        if self.has_begun:
            self.end()

    def begin(self) -> None:
        """End a large check, and allow a small one a little more work. Only the first call counts."""
        if not self.has_begun:
            self._end = self.work if self.is_large else self.work + SMALL_WORK

    def end(self) -> None:
        """Allow no further work."""
        self._end = self.work

    @property
    def is_large(self) -> bool:
        """Whether the check has outgrown its first search, or has done much work in it."""
        return self._has_outgrown or self.work >= SMALL_WORK

    @property
    def has_begun(self) -> bool:
        """Whether the check is certain to fail."""
        return self._end < math.inf

    @property
    def is_over(self) -> bool:
        """Whether no further search may run, except to explain a counterexample."""
        return self.work >= self._end
