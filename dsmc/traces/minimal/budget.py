"""How much the reference does to make one run smaller: a fraction of a second, whatever the spec."""

from __future__ import annotations

import math

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import poll
from dsmc.base.work import measure_work
from dsmc.engine.machine import Machine, State
from dsmc.ir.system import System
from dsmc.ir.width import chooses_widely

#: So many different steps are taken, so many of them again, and so many choices are looked at.
STEPS, FOLLOWED, LOOKED = 5_000, 300_000, 500_000
#: The ticks that are taken in long waits, which cost far less than other steps.
TICKS = 2_000_000
SPENT = "minimisation used up its budget, so the counterexample may not be minimal"
#: Each so many messages in flight make a transition count once more.
_MESSAGES = 16
#: The choices of one in this many expansions are counted, and stand for those of the next ones.
_EXPANSIONS_PER_COUNT = 16
#: The further choices that count for a step whose wide choices are sampled.
_SAMPLES = 50
#: The work that Z3 may do to find those samples, which it does anew in each state.
SOLVING = 5.0


def weigh_state(machine: Machine, state: State) -> int:
    """Return how often a transition from a state counts. On an unbounded channel, states keep growing."""
    return 1 + (machine.load(state) // _MESSAGES if machine.load else 0)


class Spent(Exception):
    """The budget is spent."""


class Budget:
    """What is left of `effort` times the limits. Each call raises `Spent` if that is nothing."""

    def __init__(self, system: System, effort: int = 1, *, is_sampled: bool = False) -> None:
        self._steps, self._followed, self._looked = (effort * n for n in (STEPS, FOLLOWED, LOOKED))
        self._ticks = effort * TICKS
        #: Whether it has raised `Spent`.
        self.is_spent = False
        self._last_work = measure_work() + effort * SOLVING if is_sampled else math.inf
        #: The price of beginning each action, apart from the choices that it tries.
        self._prices = {a.name: 1 for a in system.actions}
        if is_sampled:
            self._prices |= {a.name: _SAMPLES for a in system.actions if chooses_widely(a)}
        self._expansions = 0
        self._expansion_price = 0

    def follow(self) -> None:
        """A step is taken again."""
        self._followed -= 1
        self._check()

    def step(self, action: str) -> None:
        """The steps of an action from a state are taken for the first time."""
        self._steps -= 1
        self._looked -= self._prices[action]
        self._check()

    def choose(self, choices: int) -> None:
        """Charge for the choices that some steps have tried."""
        self._looked -= choices
        self._check()

    def wait(self, ticks: int) -> None:
        """A wait of so many ticks is taken from a state for the first time."""
        self._ticks -= ticks
        self._check()

    def expand(self, machine: PythonMachine, state: State) -> None:
        """Charge for listing all successors of a state. Counting their choices takes as long again."""
        self._check()
        if self._expansions % _EXPANSIONS_PER_COUNT == 0:
            before = machine.choices_tried
            machine.list_raw_steps(state)
            self._expansion_price = sum(self._prices.values()) + machine.choices_tried - before
        self._expansions += 1
        self.choose(self._expansion_price)

    def _check(self) -> None:
        poll()
        left = min(self._steps, self._followed, self._looked, self._ticks)
        if left < 0 or measure_work() > self._last_work:
            self.is_spent = True
            raise Spent
