"""How far lifting or recording a run may exceed the time limit of a check, or outlast Ctrl-C.

A short run is cheap, and worth all the overtime of the check. A long run can take longer than the
search did. Its verdict is safe once it is lifted and validated, even if its trace is never recorded.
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
    """Limit the time that the block may take to replay a long run, after the time limit or Ctrl-C.

    A long run can take longer than the search did. A short one is cheap, and gets no further limit.
    """
    with ExitStack() as stack:
        if run is not None and run.length > LONG_RUN:
            stack.enter_context(overtime(RECORDING_OVERTIME))
            if (waited := measure_time_since_signal()) is not None:
                stack.enter_context(enforce(_AFTER_INTERRUPT, spent=waited))
        yield
