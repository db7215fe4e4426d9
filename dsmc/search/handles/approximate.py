"""The searches in C that give up exactness for speed: a coarse one, and one with few zones.

Both run a turn at a time beside the exact search (`checker.plan.zones`).
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.backends.symbolic.paths import UnsupportedError
from dsmc.engine.stop import Cause, Stop, Stopped
from dsmc.search.handles.space import HandleSpace
from dsmc.search.native.binding.library import MAX_WORD
from dsmc.search.space import BatchControl, Event

#: With more work on answers from Python, if that is most of its work, it gains nothing on the exact search.
_MOST_ANSWERS = 1.0


@contextmanager
def stop_if_declined() -> Iterator[None]:
    """End the search if C cannot go on. Python has no approximate search that could take over."""
    try:
        yield
    except (CompileError, UnsupportedError) as error:
        raise Stopped(Stop(Cause.UNSUPPORTED, detail=str(error))) from None


class ApproximateSpace(HandleSpace):
    """A search that can be resumed. It leaves channels that grow without bound to the exact one."""

    def begin(self, control: BatchControl) -> Event:
        """Begin the search, or resume one that was abandoned in a pause."""
        if self.counts().levels:
            return Event.EVALUATED
        self._pumps.limit = MAX_WORD
        with stop_if_declined():
            return super().begin(control)

    def advance(self, control: BatchControl) -> Event:
        """See `HandleSpace`."""
        with stop_if_declined():
            if self._resolver.work > max(_MOST_ANSWERS, self.measure_effort().solving / 2):
                raise UnsupportedError("arithmetic that no zone approximates")
            return super().advance(control)
