"""The searches in C that give up exactness for speed.

The *coarse* search has every reachable state and others, so only its proofs count. The search with *few
zones* has only some of the reachable states, so only its hits count. Both approximations are made in C,
and `docs/design/zones.md` describes them. They run in turns with the exact search (`checker.plan.symbolic`).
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

#: A search may always spend this much work on answers from Python.
_ALLOWED_ANSWER_WORK = 1.0


@contextmanager
def stop_if_declined() -> Iterator[None]:
    """End the search if C cannot go on. Python has no approximate search that could take over."""
    try:
        yield
    except (CompileError, UnsupportedError) as error:
        raise Stopped(Stop(Cause.UNSUPPORTED, detail=str(error))) from None


class ApproximateSpace(HandleSpace):
    """An approximate search, which can be interrupted and resumed."""

    def begin(self, control: BatchControl) -> Event:
        """Begin the search, or resume an interrupted one."""
        has_begun = self.counts().levels > 0
        if has_begun:
            return Event.EVALUATED

        self._pumps.limit = MAX_WORD  # only the exact search looks for unbounded channel growth
        with stop_if_declined():
            return super().begin(control)

    def advance(self, control: BatchControl) -> Event:
        """Expand more states, unless this search has turned out to be no faster than the exact one."""
        with stop_if_declined():
            if self._mostly_waits_for_python():
                raise UnsupportedError("arithmetic that no zone approximates")
            return super().advance(control)

    def _mostly_waits_for_python(self) -> bool:
        total_work = self.measure_effort().solving
        return self._resolver.work > max(_ALLOWED_ANSWER_WORK, total_work / 2)
