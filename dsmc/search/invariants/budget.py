"""How an attempt to prove something ends without a proof."""

from __future__ import annotations

import math
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from dsmc.base.limits import find_memory_limit, poll
from dsmc.base.resources import resident_bytes
from dsmc.base.work import add_work, is_out_of_work, limit_work, measure_work
from dsmc.smt.values import Unsupported

#: The work between two measurements of the memory.
_MEASURING_INTERVAL = 0.01
NO_INVARIANT = "the learner's budget ran out"
_NO_MEMORY = "the learner's share of the memory ran out"


class DeclinedError(Exception):
    """The method does not apply to a system, or has failed on it. The `reason` is shown to the user."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


class OutOfWorkError(Exception):
    """The allowance of `base.work.limit_work` is used up."""


class _MemoryShare(threading.local):
    #: The resident bytes at which the attempt ends, and the work at which they are next measured.
    ceiling = due = math.inf


_share = _MemoryShare()


@contextmanager
def limit_memory(share: float) -> Iterator[None]:
    """Decline if a block takes more than a share of the memory that the current limit leaves free."""
    used = resident_bytes()
    _share.ceiling, _share.due = used + share * (find_memory_limit() - used), 0.0
    try:
        yield
    except MemoryError:
        raise DeclinedError(_NO_MEMORY) from None
    finally:
        _share.due = math.inf


@contextmanager
def stop_after(work: float) -> Iterator[None]:
    """Leave a block once it has done some work."""
    with suppress(OutOfWorkError), limit_work(work):
        yield


@contextmanager
def require_within(work: float, reason: str) -> Iterator[None]:
    """Decline if a block needs more than some work."""
    try:
        with limit_work(work):
            yield
    except OutOfWorkError:
        raise DeclinedError(reason) from None


def describe_unsupported(error: Unsupported) -> str:
    """Return the reason for the user if something has no encoding."""
    return f"the SMT encoding does not support {error.what}"


def spend(work: float = 0.0) -> None:
    """Record some work, and stop at a limit, at Ctrl-C or at the end of the work or the memory."""
    poll()
    add_work(work)
    if (total := measure_work()) >= _share.due:
        _share.due = total + _MEASURING_INTERVAL
        if resident_bytes() > _share.ceiling:
            raise DeclinedError(_NO_MEMORY)
    if is_out_of_work():
        raise OutOfWorkError
