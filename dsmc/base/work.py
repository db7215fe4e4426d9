"""A meter of the work that a thread has done: like its CPU time, but the same in every run.

One unit of work takes about a second on the machine of `bench/RESULTS.md`.
"""

from __future__ import annotations

import threading

#: The number of Z3's resource units in one unit of work.
RESOURCE_UNITS = 4_000_000


class _Meter(threading.local):
    total = 0.0


_meter = _Meter()


def add_work(work: float) -> None:
    """Record work of the current thread."""
    _meter.total += work


def measure_work() -> float:
    """Return all the work that the current thread has recorded."""
    return _meter.total
