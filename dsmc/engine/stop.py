"""Why a search stopped early."""

from __future__ import annotations

import enum
from collections.abc import Callable
from typing import Any, NoReturn, Self

from dsmc.base.limits import LimitReached

NO_TRACE = "a violation or witness exists, but the search stopped before it found the trace"
CUT_OFF = "a range error cut off some runs"
#: These begin the notes that warn of work which a later check cannot resume.
CHECKPOINT_UNSAVED = "the last checkpoint could not be written"
RESULT_UNSAVED = "a result could not be saved"


class Cause(enum.Enum):
    """The kinds of stop, each with the template of its text."""

    STATE_LIMIT = "the limit of {} states"
    TIME_LIMIT = "the limit of {:g} seconds"
    MEMORY_LIMIT = "the limit of {} of memory"
    #: A limit on states takes the place of this one.
    WIDE_BUDGET = "the budget for stuck states with wide ranges, after {:,} symbolic states"
    # Budgets are set by the search plan for one attempt, never by the user.
    STATE_BUDGET = "its budget of {:,} states"
    ABANDONED = "the plan moved on"
    INTERRUPTED = "interrupted"
    OUT_OF_MEMORY = "out of memory"
    PARTITION_LOST = "a worker or node of the cluster was lost"
    UNBOUNDED_CHANNEL = "the messages in flight grow without bound"
    FIRST_FOUND = "the check ended at a violation"
    LOST_TRACE = "a trace could not be reconstructed"
    ALARM = "a possible violation has to be confirmed"
    UNSUPPORTED = "the symbolic engine cannot handle {}"
    FAILED_AUDIT = "the symbolic search failed its audit, which is a bug of dsmc: {}"


#: After these, the same search could find out more.
RESUMABLE = frozenset(Cause) - {
    Cause.STATE_BUDGET,
    Cause.ABANDONED,
    Cause.UNBOUNDED_CHANNEL,
    Cause.FIRST_FOUND,
    Cause.LOST_TRACE,
    Cause.ALARM,
    Cause.UNSUPPORTED,
    Cause.FAILED_AUDIT,
}


class Stop(str):
    """A cause with the value of its limit, or with a `detail` in words.

    It is also its own text, because `Statistics.stopped` and `Result.note` are public strings. Code
    branches on `cause_of`, never on the text.
    """

    __slots__ = ("cause", "detail", "limit")
    cause: Cause
    limit: float
    detail: str

    def __new__(cls, cause: Cause, limit: float = 0, detail: str = "") -> Self:
        """Derive the text from the cause."""
        value = _format_size(int(limit)) if cause is Cause.MEMORY_LIMIT else limit
        stop = super().__new__(cls, cause.value.format(detail or value))
        stop.cause = cause
        stop.limit = limit
        stop.detail = detail
        return stop

    def __reduce__(self) -> tuple[Any, ...]:
        return Stop, (self.cause, self.limit, self.detail)


INTERRUPTED = Stop(Cause.INTERRUPTED)
GROWS = Stop(Cause.UNBOUNDED_CHANNEL)
OUT_OF_MEMORY = Stop(Cause.OUT_OF_MEMORY)
FIRST_FOUND = Stop(Cause.FIRST_FOUND)


class Abandoned(KeyboardInterrupt):
    """Raised by a watcher to end a search. As with a limit, the search keeps its partial result."""


class Stopped(KeyboardInterrupt):
    """Ends a search for the given reason, keeping its partial result."""

    def __init__(self, stop: Stop) -> None:
        super().__init__(stop)
        self.stop = stop


def states_limit(most: int) -> Stop:
    """Return the stop at a limit on the number of states."""
    return Stop(Cause.STATE_LIMIT, most)


def time_limit(seconds: float) -> Stop:
    """Return the stop at a time limit."""
    return Stop(Cause.TIME_LIMIT, seconds)


def memory_limit(most: int) -> Stop:
    """Return the stop at a memory limit in bytes."""
    return Stop(Cause.MEMORY_LIMIT, most)


def is_limit(reason: str) -> bool:
    """Return whether a stop is at one of the user's limits."""
    return cause_of(reason) in (Cause.STATE_LIMIT, Cause.TIME_LIMIT, Cause.MEMORY_LIMIT)


def is_over(stopped: str, depth: int) -> bool:
    """Return whether no liveness check may follow a search."""
    if stopped and not depth:
        return True  # some initial states are missing
    final = (
        Cause.INTERRUPTED,
        Cause.FIRST_FOUND,
        Cause.OUT_OF_MEMORY,
        Cause.MEMORY_LIMIT,
        Cause.ABANDONED,
    )
    return cause_of(stopped) in final


def cause_of(reason: str) -> Cause | None:
    """Return the cause behind a stop reason or note, or None for any other text."""
    return reason.cause if isinstance(reason, Stop) else None


def stop_of(error: KeyboardInterrupt | MemoryError) -> Stop:
    """Return the stop reason for an exception that ended a phase."""
    if isinstance(error, Stopped):
        return error.stop
    if isinstance(error, Abandoned):
        return Stop(Cause.ABANDONED)
    if isinstance(error, LimitReached):
        cause = Cause.TIME_LIMIT if error.resource == "time" else Cause.MEMORY_LIMIT
        return Stop(cause, error.limit)
    return Stop(Cause.OUT_OF_MEMORY if isinstance(error, MemoryError) else Cause.INTERRUPTED)


class CaughtStop:
    """The context manager of `catch_stop`. `reason` is empty unless a stop has ended its block."""

    def __init__(self, notice: Callable[[Stop], object] | None) -> None:
        self._notice = notice
        self.reason = ""

    @property
    def is_interrupt(self) -> bool:
        """Whether Ctrl-C ended the block."""
        return cause_of(self.reason) is Cause.INTERRUPTED

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        if not isinstance(error, (KeyboardInterrupt, MemoryError)):
            return False
        error.__traceback__ = None  # frees the memory of the abandoned work
        self.reason = stop = stop_of(error)
        if self._notice:
            self._notice(stop)
        return True


def catch_stop(notice: Callable[[Stop], object] | None = None) -> CaughtStop:
    """End a `with` block quietly at a limit, Ctrl-C or lack of memory, and record why.

    `notice` receives the stop, if there is one.
    """
    return CaughtStop(notice)


def raise_stop(stop: str) -> NoReturn:
    """Raise a recorded stop again, as the exception from which `stop_of` derives it."""
    assert isinstance(stop, Stop), stop
    if stop.cause is Cause.INTERRUPTED:
        raise KeyboardInterrupt
    if stop.cause is Cause.OUT_OF_MEMORY:
        raise MemoryError
    if stop.cause in (Cause.TIME_LIMIT, Cause.MEMORY_LIMIT):
        raise LimitReached("time" if stop.cause is Cause.TIME_LIMIT else "memory", stop.limit)
    raise Stopped(stop)


def _format_size(size: int) -> str:
    return f"{size >> 20} MiB" if size >> 20 else f"{size >> 10} KiB"
