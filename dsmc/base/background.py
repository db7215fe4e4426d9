"""Computes results in a forked process, while this one does other work on another core.

It only saves time. A caller that finds no result here computes it as usual, so the calls must be
repeatable, and their side effects must not matter. The process can be killed at any time, so they
must write no files and start no compiler. Their results should be plain data.
"""

from __future__ import annotations

import os
import pickle
import signal
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple, NoReturn, TypeVar

from dsmc.base import limits
from dsmc.base.lifeline import kill_on_close
from dsmc.base.resources import cores, has_spare_memory, most_bytes

T = TypeVar("T")
#: The seconds after which a caller stops waiting. A forked process can block on a lock that another
#: thread held during the fork.
_PATIENCE = 10.0
#: The seconds between two polls of the limits while waiting, and the bytes of a result's length.
_TICK, _LENGTH = 0.05, 8


class Call(NamedTuple):
    """A function with its arguments."""

    function: Callable[..., object]
    arguments: tuple[object, ...]


class _Local(threading.local):
    may_fork = False

    def __init__(self) -> None:
        self.workers: list[_Worker] = []


_local = _Local()


def allow_forks() -> None:
    """Let this thread fork. Only the owner of the process may decide that, so a library call never does.

    Other systems than Linux cannot tie the life of the forked process to this one.
    """
    _local.may_fork = sys.platform == "linux"


@contextmanager
def forbid_forks() -> Iterator[None]:
    """Fork nothing during a block."""
    before, _local.may_fork = _local.may_fork, False
    try:
        yield
    finally:
        _local.may_fork = before


@contextmanager
def precompute(
    list_calls: Callable[[], Sequence[Call]], threads: int, memory: int | None
) -> Iterator[None]:
    """Make some calls in order during the block, if there is a core and memory for another process.

    `threads` is the number that the user allows, or 0 for any.
    """
    worker = None
    if _local.may_fork and threads != 1 and cores() > 1:
        memory = memory or most_bytes()
        if has_spare_memory(memory) and (calls := list_calls()):
            with suppress(OSError):  # no room for another process
                worker = _Worker(calls, memory // 2)
                _local.workers.append(worker)
    try:
        yield
    finally:
        if worker:
            _local.workers.remove(worker)
            worker.close()


def find_result(function: Callable[..., T], *arguments: object) -> T | None:
    """Return the result of a precomputed call, and wait for it if it is running.

    Return None if the call has not begun, which cancels it, or if it fails or takes too long.
    """
    call = Call(function, arguments)
    worker = next((one for one in _local.workers if call in one.calls), None)
    result: T | None = worker.take(worker.calls.index(call)) if worker else None
    return result


def compute(function: Callable[..., T], *arguments: object) -> T:
    """Return the result of a call, precomputed or not."""
    found = find_result(function, *arguments)
    return function(*arguments) if found is None else found


class _Worker:
    """A forked process that makes some calls, and sends each result with its number through a pipe."""

    def __init__(self, calls: Sequence[Call], memory: int) -> None:
        from mmap import mmap

        self.calls = calls
        #: A byte for each call, set by the process that begins it. In a race, both make the call.
        self._begun = mmap(-1, len(calls))
        self._results: dict[int, Any] = {}
        self._received = bytearray()
        (self._reader, writer), (lifeline, self._held) = os.pipe(), os.pipe()
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, limits.SIGNALS)
        try:
            with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
                self._pid = os.fork()  # Python warns of the locks of other threads
            if not self._pid:
                self._serve(writer, lifeline, memory)
        except OSError:
            self._close_pipes()
            raise
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            os.close(writer)
            os.close(lifeline)

    def _serve(self, writer: int, lifeline: int, memory: int) -> NoReturn:
        """Run in the forked process. Ctrl-C stays blocked there, and any exception ends it silently."""
        try:
            _local.may_fork, _local.workers = False, []
            limits.forget()
            silent = os.open(os.devnull, os.O_WRONLY)
            for stream in (1, 2):  # the message of a crash must not end up in the report
                os.dup2(silent, stream)
            kill_on_close(lifeline, os.getpid())
            self._close_pipes()
            with limits.enforce(memory=memory), os.fdopen(writer, "wb") as pipe:
                for number, (function, arguments) in enumerate(self.calls):
                    if not self._begun[number]:
                        self._begun[number] = 1
                        data = pickle.dumps((number, function(*arguments)))
                        pipe.write(len(data).to_bytes(_LENGTH) + data)
                        pipe.flush()
        finally:
            os._exit(0)

    def take(self, number: int) -> Any:
        """Return the result of a call by its number, or None if the caller must compute it."""
        from select import select

        if not self._begun[number]:
            self._begun[number], self._results[number] = 1, None
        deadline = time.monotonic() + _PATIENCE
        while number not in self._results and time.monotonic() < deadline:
            limits.poll()
            if select([self._reader], [], [], _TICK)[0] and not self._receive():
                break
        return self._results.setdefault(number, None)

    def _receive(self) -> bool:
        """Read from the pipe, and return whether it is still open."""
        received, data = self._received, os.read(self._reader, 1 << 16)
        received += data
        while len(received) >= (end := _LENGTH + int.from_bytes(received[:_LENGTH])):
            number, result = pickle.loads(received[_LENGTH:end])  # noqa: S301 - from our own fork
            self._results[number] = result
            del received[:end]
        return bool(data)

    def close(self) -> None:
        """End the process."""
        with suppress(OSError):
            os.kill(self._pid, signal.SIGKILL)
            os.waitpid(self._pid, 0)
        self._close_pipes()

    def _close_pipes(self) -> None:
        os.close(self._reader)
        os.close(self._held)
