"""The budget of an audit. Its unit is one step computed by the reference engine."""

from __future__ import annotations

from collections.abc import Collection

from dsmc.engine.growing import EnoughError
from dsmc.ir.system import System

#: Every audit gets this many steps, and more for each action: preparing a reduction or a proof costs
#: more for each action, too.
_LEAST = 4_000
_PER_ACTION = 400
#: A step of the audit costs as much as 10 to 20 transitions of the C engine, which may have several threads.
_TRANSITIONS_PER_STEP = 1_000
#: The analysis of rounds takes about a second, which pays for up to this many more steps.
_SORTED = 50_000


def scale_effort(system: System, transitions: int = 0) -> int:
    """Return the steps for auditing a check whose searches took some transitions."""
    return _LEAST + _PER_ACTION * len(system.actions) + transitions // _TRANSITIONS_PER_STEP


def scale_tests(system: System, transitions: int, switches: Collection[str]) -> int:
    """Return the steps for testing the reductions of such a check."""
    extra = min(transitions, _SORTED) if "rounds" in switches else 0
    return scale_effort(system, transitions) + extra


class Effort:
    """Counts work against a limit."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.spent = 0

    def spend(self, steps: int) -> None:
        """Account for work. Raises `EnoughError` if the limit was reached before it."""
        if self.spent >= self.limit:
            raise EnoughError
        self.spent += steps
