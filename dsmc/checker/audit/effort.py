"""The budget of an audit. Its unit is one step computed by the reference engine.

The numbers are heuristics that keep the audit a small part of the check that it follows.
"""

from __future__ import annotations

from collections.abc import Collection

from dsmc.base.limits import poll
from dsmc.engine.growing import EnoughError
from dsmc.ir.system import System

#: Every audit gets at least this many steps.
_LEAST_STEPS = 4_000
#: Preparing a reduction or a proof costs more for each action, so its audit may too.
_STEPS_PER_ACTION = 400
#: A step of the audit costs as much as 10 to 20 transitions of the C engine, which may have several threads.
_TRANSITIONS_PER_STEP = 1_000
#: A check that began without reductions has spent about a second, which pays for this many more steps.
_STEPS_AFTER_RESTART = 40_000
#: The analysis of rounds takes another second.
_STEPS_AFTER_ROUNDS = 35_000
#: The cost of compiling one action for the tests of reductions.
_COMPILING_COST = 3_000
#: This many iterations of loops and quantifiers within a step cost as much as another step.
_ITERATIONS_PER_STEP = 50
#: A test is abandoned after this many iterations.
_MOST_ITERATIONS = 250_000


def scale_effort(system: System, transitions: int = 0) -> int:
    """Return the budget for auditing a check whose searches took a number of transitions."""
    for_actions = _STEPS_PER_ACTION * len(system.actions)
    for_searches = transitions // _TRANSITIONS_PER_STEP
    return _LEAST_STEPS + for_actions + for_searches


def scale_extra_effort(system: System, switches: Collection[str]) -> int:
    """Return further steps for auditing the reductions of a check that first ran without them.

    Such a check has already taken a while, so a longer audit is not noticed. `switches` names its reductions.
    """
    compiling = _COMPILING_COST * len(system.actions)  # the tests must first compile each action
    steps = max(0, _STEPS_AFTER_RESTART - compiling)
    if "rounds" in switches:
        steps += _STEPS_AFTER_ROUNDS
    return steps


class OverrunError(Exception):
    """One test has done too much work, and is inconclusive.

    Tests begin in invented states, where a step may take far longer than in any real run. For example, a
    loop that delivers buffered messages in any order may find a hundred of them.
    """


class Effort:
    """Counts work against a limit."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.spent = 0
        self._test_iterations = 0
        #: The iterations that `spend` has not yet counted as steps.
        self._unpaid_iterations = 0

    def begin_test(self) -> None:
        """Renew the limit on the iterations of one test."""
        self._test_iterations = 0

    def count_iterations(self, count: int) -> None:
        """Count the iterations of loops within a step. Raises `OverrunError` if one test has had too many.

        They are charged to the budget only by the next `spend`. If the budget ended here, with
        `EnoughError`, it could cut the list of initial states short.
        """
        poll()
        self._unpaid_iterations += count
        self._test_iterations += count
        if self._test_iterations > _MOST_ITERATIONS:
            raise OverrunError

    def spend(self, steps: int) -> None:
        """Charge some steps to the budget, and any pending iterations. Raises `EnoughError` if none was left.

        It also polls the limits of the whole check, such as its time limit and Ctrl-C.
        """
        poll()
        self.spent += self._unpaid_iterations // _ITERATIONS_PER_STEP
        self._unpaid_iterations %= _ITERATIONS_PER_STEP
        if self.spent >= self.limit:
            raise EnoughError
        self.spent += steps
