"""A computation that runs in instalments. Its thread serves as a coroutine: the caller always waits."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Generic, TypeVar

from dsmc.base.limits import poll
from dsmc.base.work import measure_work

T = TypeVar("T")


class _CancelledError(Exception):
    """The result is no longer wanted."""


class Pausable(Generic[T]):
    """`compute` must often call the function that it is given, which pauses or cancels it."""

    def __init__(self, compute: Callable[[Callable[[], None]], T]) -> None:
        from concurrent.futures import ThreadPoolExecutor

        def start() -> T:
            self._resumed.acquire()
            return compute(self._tick)

        self._allowed = 0.0
        self._is_cancelled = False
        self._resumed, self._paused = threading.Semaphore(0), threading.Semaphore(0)
        self._thread = ThreadPoolExecutor(1)
        self._result = self._thread.submit(start)
        self._result.add_done_callback(lambda _: self._paused.release())

    def run(self, work: float) -> T | None:
        """Return the result, or None once the computation has done this much work in total."""
        self._allowed = work
        self._resumed.release()
        while not (self._result.done() or self._paused.acquire(timeout=0.1)):
            poll()
        return self._result.result() if self._result.done() else None

    def cancel(self) -> None:
        """End the computation and its thread."""
        self._is_cancelled = True
        self._resumed.release()
        self._thread.shutdown()

    def _tick(self) -> None:
        while measure_work() >= self._allowed and not self._is_cancelled:
            self._paused.release()
            self._resumed.acquire()
        if self._is_cancelled:
            raise _CancelledError
