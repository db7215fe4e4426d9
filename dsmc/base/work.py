"""A meter of the work that a thread has done: like its CPU time, but the same in every run.

One unit of work takes about a second on an AMD EPYC, the faster of the benchmark machines.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Iterator
from contextlib import contextmanager

#: The number of Z3's resource units in one unit of work.
RESOURCE_UNITS = 4_000_000


class Allowance:
    """The reading of the meter at which optional work ends, and whether any was refused."""

    def __init__(self, end: float) -> None:
        self.end = end
        self.is_exhausted = False


class _Meter(threading.local):
    total = 0.0
    allowance = Allowance(math.inf)


_meter = _Meter()


def add_work(work: float) -> None:
    """Record work of the current thread."""
    _meter.total += work


def measure_work() -> float:
    """Return all the work that the current thread has recorded."""
    return _meter.total


@contextmanager
def meter_apart() -> Iterator[None]:
    """Measure the work of a block from zero, and leave it out of the thread's total."""
    outer, _meter.total = _meter.total, 0.0
    try:
        yield
    finally:
        _meter.total = outer


@contextmanager
def limit_work(work: float) -> Iterator[Allowance]:
    """Give a block an allowance. The code in it asks `is_out_of_work` before any optional work."""
    outer, _meter.allowance = _meter.allowance, Allowance(_meter.total + work)
    try:
        yield _meter.allowance
    finally:
        _meter.allowance = outer


def is_out_of_work() -> bool:
    """Return whether the current thread has used up its allowance."""
    allowance = _meter.allowance
    allowance.is_exhausted = _meter.total >= allowance.end
    return allowance.is_exhausted
