"""The budget of an audit. Its unit is one step computed by the reference engine."""

from __future__ import annotations

from collections.abc import Collection

from dsmc.base.limits import poll
from dsmc.engine.growing import EnoughError
from dsmc.ir.system import System

#: Every audit gets this many steps, and more for each action: preparing a reduction or a proof costs
#: more for each action, too.
_LEAST = 4_000
_PER_ACTION = 400
#: A step of the audit costs as much as 10 to 20 transitions of the C engine, which may have several threads.
_TRANSITIONS_PER_STEP = 1_000
#: A check that began without reductions has spent about a second. That pays for this many more steps,
#: less the cost of compiling each action for the tests. The analysis of rounds takes another second.
_ESCALATED, _COMPILING, _SORTED = 40_000, 3_000, 35_000


def scale_effort(system: System, transitions: int = 0) -> int:
    """Return the steps for auditing a check whose searches took some transitions."""
    return _LEAST + _PER_ACTION * len(system.actions) + transitions // _TRANSITIONS_PER_STEP


def scale_extra_effort(system: System, switches: Collection[str]) -> int:
    """Return the further steps for testing the reductions of a check that began without them."""
    return max(0, _ESCALATED - _COMPILING * len(system.actions)) + _SORTED * ("rounds" in switches)


class Effort:
    """Counts work against a limit."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.spent = 0

    def spend(self, steps: int) -> None:
        """Account for work, and poll the limits of the check. Raises `EnoughError` if none was left."""
        poll()
        if self.spent >= self.limit:
            raise EnoughError
        self.spent += steps
