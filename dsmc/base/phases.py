"""What each thread is working on, for the progress line and for the account of a check's time."""

from __future__ import annotations

import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager


class PhaseClock:
    """Divides a thread's time among its phases, apart from those that were open when the clock started."""

    def __init__(self) -> None:
        self._outer_phases = len(_local.names)
        self._updated_at = time.perf_counter()
        #: The time for each stack of phases, outermost first, without that of the phases inside it.
        self.seconds = defaultdict[tuple[str, ...], float](float)

    def update(self) -> None:
        """Add the time since the last update to the phases that are open now."""
        now = time.perf_counter()
        stack = tuple(_local.names[self._outer_phases :])
        self.seconds[stack] += now - self._updated_at
        self._updated_at = now


class _Local(threading.local):
    def __init__(self) -> None:
        self.names: list[str] = []
        self.clocks: list[PhaseClock] = []


_local = _Local()


@contextmanager
def phase(name: str) -> Iterator[None]:
    """Name the work of a block."""
    _update_clocks()
    _local.names.append(name)
    try:
        yield
    finally:
        _update_clocks()
        _local.names.pop()


@contextmanager
def time_phases() -> Iterator[PhaseClock]:
    """Measure the phases of a block."""
    clock = PhaseClock()
    _local.clocks.append(clock)
    try:
        yield clock
    finally:
        _local.clocks.remove(clock)


def _update_clocks() -> None:
    for clock in _local.clocks:
        clock.update()


def get_phases() -> list[str]:
    """Return this thread's phases, outermost first. The list stays current, and any thread may read it."""
    return _local.names
