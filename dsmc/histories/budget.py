"""How long a decider may search, and how much it may keep."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from dsmc.base.limits import LimitReached, enforce, poll
from dsmc.histories.verdict import Undecided

T = TypeVar("T")

MAX_KEPT = 4_000_000
"""So many configurations are kept at most: they take about a gigabyte."""


class Exhausted(Exception):
    """A limit was reached before there was a verdict; its text says which."""


class Budget:
    """Seconds for all that is asked with it. Every search asks now and then whether it may go on."""

    def __init__(self, seconds: float | None = None) -> None:
        self._seconds = seconds
        self._end = None if seconds is None else time.monotonic() + seconds

    def spend(self, kept: int = 0) -> None:
        """Go on, if there is time and room."""
        poll()
        if self._end is not None and time.monotonic() > self._end:
            raise Exhausted(f"the limit of {self._seconds:g} seconds was reached")
        if kept > MAX_KEPT:
            raise Exhausted(f"the limit of {MAX_KEPT:,} stored configurations was reached")

    @property
    def left(self) -> float:
        """The seconds that are left; infinitely many without a limit."""
        return float("inf") if self._end is None else self._end - time.monotonic()


LIMITS = (Exhausted, LimitReached, MemoryError)


def describe_limit(error: BaseException) -> str:
    """Why a check that raised one of `LIMITS` has no verdict."""
    if isinstance(error, MemoryError):
        error.__traceback__ = None  # releases the data of the check
        return "the process ran out of memory"
    return f"{error} was reached" if isinstance(error, LimitReached) else str(error)


def run_limited(check: Callable[[Budget], T], seconds: float | None) -> T | Undecided:
    """Run a check, and interrupt it if it overruns its time or the enclosing memory limit."""
    try:
        with enforce(seconds):
            return check(Budget(seconds))
    except LIMITS as error:
        return Undecided(describe_limit(error))
