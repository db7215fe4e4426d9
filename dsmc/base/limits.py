"""Time limits, memory limits, Ctrl-C and SIGTERM for every phase of a check.

`enforce` starts a watchdog thread that raises `LimitReached` in the calling thread, wherever that
thread is. `LimitReached` is a `KeyboardInterrupt`, so a phase needs no checks of its own, and one
`except` clause keeps its partial result in all four cases. An exception cannot unwind native code:
such calls run inside `Interrupts`, which holds the exception back and cancels the call.
"""

from __future__ import annotations

import math
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from types import FrameType
from typing import Any, Literal, Self

from dsmc.base.resources import most_bytes, resident_bytes

_SIGNALS = (signal.SIGINT, signal.SIGTERM)
#: Seconds between two polls of the watchdog.
_POLL = 0.05
#: A search stops by itself at its limit, between two states. The watchdog leaves it this share of
#: the limit to do so, and at least these seconds or bytes.
_SLACK, _SLACK_SECONDS, _SLACK_BYTES = 0.05, 0.75, 24 << 20
#: Seconds until a thread that caught `LimitReached` and keeps working is interrupted again.
_REPEAT = 0.5
#: Seconds that a native call has to return by itself before it is cancelled.
_CANCEL_AFTER = 0.25
#: The default memory limit is looked up after these seconds, so small checks never import psutil.
_DEFAULT_MEMORY_AFTER = 0.5
#: `overtime` extends a time limit by this share, and at least by these seconds.
_OVERTIME_SHARE, _OVERTIME = 0.08, 20.0
#: The seconds of `overtime` for work that grows with the state space.
SHORT_OVERTIME = 1.5


class LimitReached(KeyboardInterrupt):
    """A limit of `enforce` was exceeded. `limit` is in seconds or bytes."""

    resource: Literal["time", "memory"]
    limit: float

    def __str__(self) -> str:
        if self.resource == "time":
            return f"the limit of {self.limit:g} seconds"
        return f"the limit of {self.limit / (1 << 20):.0f} MiB of memory"


@contextmanager
def enforce(
    seconds: float | None = None, memory: int | None = None, spent: float = 0.0
) -> Iterator[None]:
    """Raise `LimitReached` in the block soon after it exceeds a limit, and again if it continues.

    `memory` is the resident size of the whole process, by default most of the available memory.
    `spent` seconds of the time limit are already used. Blocks may be nested, and used in any thread.
    """
    watchdog, scope = _local.watchdog, _Scope(seconds, memory, spent)
    outer = watchdog.scopes
    with ExitStack() as stack:
        if not outer:
            stack.enter_context(watchdog.run())
        try:
            watchdog.scopes = (*outer, scope)
            yield
        finally:
            with watchdog.lock:
                watchdog.scopes = outer


@contextmanager
def overtime(seconds: float = _OVERTIME) -> Iterator[None]:
    """Extend the time limit for work without which a result would be lost, such as its trace."""
    watchdog = _local.watchdog
    before = watchdog.extension
    try:
        watchdog.extension = seconds
        yield
    finally:
        if seconds > before:  # the caller needs a moment to pass the result on
            watchdog.quiet_until = time.monotonic() + _REPEAT
        watchdog.extension = before


@contextmanager
def no_overtime() -> Iterator[None]:
    """Restore the time limit inside `overtime`, for a phase that can be stopped without loss."""
    with overtime(0.0):
        yield


def last_limit() -> LimitReached:
    """Return the exception last raised by this thread's watchdog, for when a library replaced it."""
    return _local.watchdog.raised()


def make_interrupter() -> Callable[[type[KeyboardInterrupt]], None]:
    """Return a function with which any thread raises an exception in this one, inside `enforce`."""
    return _local.watchdog.requests.append


class Interrupts:
    """A section that must not be left halfway. Interrupts are `pending` in it and raised at its end.

    While one stays pending, the watchdog thread keeps calling `cancel` to make native code return.
    """

    def __init__(self, cancel: Callable[[], object] = lambda: None) -> None:
        self.cancel = cancel
        self._error: type[KeyboardInterrupt] | None = None
        self._since = 0.0
        self._handlers: dict[int, Any] = {}

    @property
    def pending(self) -> bool:
        """Whether an interrupt is waiting for the end of the section."""
        return self._error is not None

    def _hold(self, error: type[KeyboardInterrupt]) -> None:
        if self._error is None:
            self._since = time.monotonic()
        if self._error is not KeyboardInterrupt:  # a signal takes precedence over a limit
            self._error = error

    def __enter__(self) -> Self:
        watchdog = _local.watchdog
        try:
            with watchdog.lock:
                if watchdog.scopes and watchdog.section is None:
                    watchdog.was_signalled()  # discard signals that were already handled
                    watchdog.section = self
            for number in _interrupting_signals():
                self._handlers[number] = signal.signal(
                    number, lambda *_: self._hold(KeyboardInterrupt)
                )
        except KeyboardInterrupt:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        watchdog = _local.watchdog
        with watchdog.lock:
            if watchdog.section is self:
                watchdog.section = None
        while self._handlers:
            signal.signal(*self._handlers.popitem())
        error, self._error = self._error, None
        if error is not None:
            watchdog.quiet_until = time.monotonic() + _REPEAT
            raise error


class _Scope:
    """The limits of one `enforce` block."""

    def __init__(self, seconds: float | None, memory: int | None, spent: float) -> None:
        self._began = time.monotonic() - spent
        self._seconds = math.inf if seconds is None else seconds
        self._memory = memory or (None if seconds is None else most_bytes())
        #: Freed memory often stays resident, so only growth beyond this size counts.
        self._baseline = resident_bytes() if self._memory else 0

    def find_excess(self, extension: float) -> type[LimitReached] | None:
        """Return the exception for an exceeded limit. Only a class can be sent to another thread."""
        elapsed = time.monotonic() - self._began
        share = _OVERTIME_SHARE if extension else _SLACK
        if elapsed > self._seconds + max(share * self._seconds, _SLACK_SECONDS, extension):
            return _make_exception("time", self._seconds)
        if self._memory is None:
            if elapsed < _DEFAULT_MEMORY_AFTER:
                return None
            self._memory = most_bytes()
        used = resident_bytes()
        if used > max(self._memory, self._baseline) + max(_SLACK * self._memory, _SLACK_BYTES):
            return _make_exception("memory", self._memory)
        return None

    def reset_baseline(self) -> None:
        """Leave room to report the partial result."""
        self._baseline = resident_bytes()


def _make_exception(resource: str, limit: float) -> type[LimitReached]:
    return type(LimitReached.__name__, (LimitReached,), {"resource": resource, "limit": limit})


class _Watchdog:
    """Watches the thread that created it. `lock` orders an interrupt against that thread's entering
    a section or leaving a scope.
    """

    def __init__(self) -> None:
        self._target = threading.get_ident()
        self.lock = threading.Lock()
        self.scopes: tuple[_Scope, ...] = ()
        self.section: Interrupts | None = None
        self.extension = 0.0
        self.quiet_until = 0.0
        self.raised = LimitReached
        self.requests: list[type[KeyboardInterrupt]] = []
        self.was_signalled: Callable[[], bool] = lambda: False
        self._outer_depth = 0

    @contextmanager
    def run(self) -> Iterator[None]:
        """Poll in a background thread for the duration of the block."""
        done = threading.Event()
        self.quiet_until = 0.0
        self._outer_depth = _count_fragile_frames(sys._getframe())
        with _observe_signals() as self.was_signalled:
            thread = threading.Thread(target=self._poll, args=(done,), name="watchdog", daemon=True)
            try:
                thread.start()
            except RuntimeError as error:  # no room for its stack
                raise MemoryError from error
            try:
                yield
            finally:
                done.set()
                thread.join()

    def _poll(self, done: threading.Event) -> None:
        while not done.wait(_POLL):
            with suppress(MemoryError, OSError, ImportError):  # the target reports lack of memory
                self._check_scopes()
            with self.lock:
                if self.section is not None:
                    self._check_section(self.section)

    def _check_section(self, section: Interrupts) -> None:
        """Called with the lock held. A reference that outlived it could free a solver in this thread."""
        if self.was_signalled():  # Python runs no signal handler during a native call
            section._hold(KeyboardInterrupt)
        if section.pending and time.monotonic() > section._since + _CANCEL_AFTER:
            section.cancel()

    def _check_scopes(self) -> None:
        for scope in self.scopes:
            if self.requests and self._interrupt(scope, self.requests[0]):
                del self.requests[0]
                return
            error = scope.find_excess(self.extension)
            if error is not None and self._interrupt(scope, error):
                for each in self.scopes:
                    each.reset_baseline()
                return

    def _interrupt(self, scope: _Scope, error: type[KeyboardInterrupt]) -> bool:
        """Raise the error in the target thread. Return False if that must wait for the next poll."""
        import ctypes

        with self.lock:
            if scope not in self.scopes:
                return False
            if issubclass(error, LimitReached):
                if error.resource == "time" and time.monotonic() < self.quiet_until:
                    return False
                self.raised = error
            if self.section is not None:
                self.section._hold(error)
            elif self._is_interruptible():
                ctypes.pythonapi.PyThreadState_SetAsyncExc(
                    ctypes.c_ulong(self._target), ctypes.py_object(error)
                )
            else:
                return False
            self.quiet_until = time.monotonic() + _REPEAT
            return True

    def _is_interruptible(self) -> bool:
        frame = sys._current_frames()[self._target]
        cleans_up = frame.f_globals.get("__name__") in (__name__, "contextlib")
        return not cleans_up and _count_fragile_frames(frame) <= self._outer_depth


def _count_fragile_frames(frame: FrameType | None) -> int:
    """Count finalizers, which would swallow an exception, and imports, which it would break."""
    count = 0
    while frame is not None:
        count += frame.f_code.co_name in ("__del__", "_find_and_load")
        count += frame.f_globals.get("__name__") in ("weakref", "_weakrefset")
        frame = frame.f_back
    return count


def _interrupting_signals() -> list[int]:
    """Return the signals that raise `KeyboardInterrupt` in this thread."""
    if threading.current_thread() is not threading.main_thread():
        return []
    return [n for n in _SIGNALS if signal.getsignal(n) is signal.default_int_handler]


@contextmanager
def _observe_signals() -> Iterator[Callable[[], bool]]:
    """Yield a function that tells any thread whether a signal has arrived since its last call."""
    numbers = _interrupting_signals()
    if not numbers or os.name != "posix":
        yield lambda: False
        return
    reader, writer = os.pipe()
    with open(reader, "rb", buffering=0) as pipe, open(writer, "wb", buffering=0):  # noqa: PTH123
        os.set_blocking(reader, False)
        os.set_blocking(writer, False)
        before = signal.set_wakeup_fd(writer, warn_on_full_buffer=False)
        try:
            if before != -1:  # an event loop needs it
                signal.set_wakeup_fd(before)
            yield lambda: any(number in numbers for number in pipe.read(64) or b"")
        finally:
            signal.set_wakeup_fd(before)


class _Local(threading.local):
    def __init__(self) -> None:
        self.watchdog = _Watchdog()


_local = _Local()
