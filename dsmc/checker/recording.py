"""How far recording the trace of a run may exceed the time limit of a check, or outlast Ctrl-C.

The verdict is safe once its run is validated. The trace of a short run is cheap, and worth all the
overtime of the check. That of a long run can take longer than the search did.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from dsmc.base.limits import SHORT_OVERTIME, enforce, measure_time_since_signal, overtime
from dsmc.engine.outcome import Run

#: A run is long if it has more steps.
LONG_RUN = 500
#: The overtime for recording a long run. Minimisation comes first, and may use up half of it.
RECORDING_OVERTIME = 2 * SHORT_OVERTIME
#: Ctrl-C acts like a time limit that expires so many seconds later.
_AFTER_INTERRUPT = 0.1


@contextmanager
def limit_recording(run: Run | None) -> Iterator[None]:
    """Limit the time for recording a run in the block, if no verdict depends on its trace."""
    with ExitStack() as stack:
        if run is not None and run.length > LONG_RUN:
            stack.enter_context(overtime(RECORDING_OVERTIME))
            if (waited := measure_time_since_signal()) is not None:
                stack.enter_context(enforce(_AFTER_INTERRUPT, spent=waited))
        yield
