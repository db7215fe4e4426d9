"""Why the result of a search is not final."""

from __future__ import annotations

import enum
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import Frozen


class DoubtKind(enum.Enum):
    """What went wrong. The last three are defects in dsmc, but a correct abstraction has the others."""

    #: A monitor's alarm ended the search.
    ALARM = enum.auto()
    #: An over-approximation has a run that the original system lacks.
    SPURIOUS_RUN = enum.auto()
    #: What a range error cuts off may differ in the original, so no run can be lifted.
    RANGE_ERROR = enum.auto()
    #: A real range error may hide states that the original reaches before it.
    HIDDEN_STATES = enum.auto()
    #: A channel or another collection grows without bound, perhaps only in the reduced system.
    GROWTH = enum.auto()
    #: A counterexample lacks the arrival of a message that was merged with an identical one.
    MERGED_MESSAGE = enum.auto()
    #: A verdict may depend on a step that changes no state only because its sends were merged.
    MERGED_STEP = enum.auto()
    FAILED_AUDIT = enum.auto()
    FAILED_REPLAY = enum.auto()
    EXCEPTION = enum.auto()

    @property
    def is_defect(self) -> bool:
        """Whether it can occur only if dsmc is wrong."""
        return self in (DoubtKind.FAILED_AUDIT, DoubtKind.FAILED_REPLAY, DoubtKind.EXCEPTION)


class Doubt(Frozen):
    """A reason to search again. The `suspects` are switches of `Reductions`."""

    kind: DoubtKind
    suspects: tuple[str, ...] = ()
    #: What happened, in one line.
    detail: str = ""
    #: The properties that the search does not prove after all. None stands for all of them.
    properties: frozenset[int] | None = None
    traceback: str = ""


class ReductionError(Exception):
    """A reduction has a defect. The check continues without the suspects, unless it is strict."""

    def __init__(self, doubt: Doubt) -> None:
        super().__init__(doubt)
        self.doubt = doubt

    def __str__(self) -> str:
        doubt = self.doubt
        return f"{', '.join(doubt.suspects)}: {doubt.detail}\n{doubt.traceback}".rstrip()


_SUSPECTS: ContextVar[tuple[str, ...]] = ContextVar("suspects", default=())


def get_suspects() -> tuple[str, ...]:
    """Return the switches that the innermost `blame` names."""
    return _SUSPECTS.get()


@contextmanager
def blame(*suspects: str) -> Iterator[None]:
    """Turn an exception into a `ReductionError`.

    Limits and Ctrl-C pass, as do errors in the input and failures of the operating system.
    """
    token = _SUSPECTS.set(suspects)
    try:
        yield
    except (ReductionError, Mistakes, MemoryError, OSError):
        raise
    except Exception as error:
        import traceback

        detail = f"{type(error).__name__}: {error}".partition("\n")[0]
        doubt = Doubt(DoubtKind.EXCEPTION, suspects, detail, traceback=traceback.format_exc())
        raise ReductionError(doubt) from error
    finally:
        _SUSPECTS.reset(token)
