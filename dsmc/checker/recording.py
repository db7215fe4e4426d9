"""How far recording the trace of a run may exceed the time limit of a check.

The verdict is safe once its run is validated. The trace of a short run is cheap, and worth all the
overtime of the check. That of a long run can take longer than the search did.
"""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from dsmc.base.limits import SHORT_OVERTIME, overtime
from dsmc.engine.outcome import Run

#: A run is long if it has more steps.
LONG_RUN = 500
#: The overtime for recording a long run. Minimisation comes first, and may use up half of it.
RECORDING_OVERTIME = 2 * SHORT_OVERTIME


def limit_recording(run: Run | None) -> AbstractContextManager[None]:
    """Return the context in which to record a run, if no verdict depends on its trace."""
    is_long = run is not None and run.length > LONG_RUN
    return overtime(RECORDING_OVERTIME) if is_long else nullcontext()
