"""Time that several searches have together."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import TypeVar

from dsmc.engine.outcome import Limits
from dsmc.engine.stop import INTERRUPTED, catch_stop, time_limit

T = TypeVar("T")
U = TypeVar("U")


class TimeLeft:
    """How many of the `seconds` are left from now on; without these there is no end (None)."""

    def __init__(self, seconds: float | None) -> None:
        self._seconds = seconds
        self._began = time.perf_counter()

    def __call__(self, among: int = 1) -> float | None:
        """At least 0; `among` so many searches that are still to come, the share of one."""
        if self._seconds is None:
            return None
        return max(0.0, self._seconds - (time.perf_counter() - self._began)) / among


def ask_all(
    limits: Limits, of: Sequence[T], ask: Callable[[T, Limits], U],
    ended: Callable[[U], bool] = lambda _: False,
) -> tuple[tuple[U, ...], str]:  # fmt: skip
    """Ask something of one after the other, within the time that is given for all: what was found, and why
    some were not asked. Ctrl-C ends it, also where it had `ended` the last one.
    """
    seconds_left = TimeLeft(limits.seconds)
    found: list[U] = []
    with catch_stop() as caught:
        for one in of:
            seconds = seconds_left(len(of) - len(found))
            if found and seconds == 0:
                return tuple(found), time_limit(limits.all_seconds)
            found.append(ask(one, limits.with_left(seconds)))
            if ended(found[-1]):
                break
    return tuple(found), caught.reason or (INTERRUPTED if len(found) < len(of) else "")
