"""The Python engine under partial-order reduction."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import ByAction, Facts, PythonMachine
from dsmc.base.bit_sets import list_bits
from dsmc.base.caching import cached_property
from dsmc.engine.liveness.ltl import may_be
from dsmc.reduce.partial_order.sets import StubbornSets


class StubbornMachine(LeapingMachine):
    """Takes only the transitions in the stubborn set of each state."""

    def __init__(self, stubborn: StubbornSets) -> None:
        super().__init__(stubborn.system)
        self.stubborn = stubborn

    @cached_property
    def _actions(self) -> list[ByAction]:
        return self.apart()

    @cached_property
    def _facts(self) -> Facts:
        return self.facts(self.stubborn.conditions)

    def evaluate_conditions(self, state: Any) -> list[bool]:
        """Return for each condition whether it is true or undefined."""
        facts = self._facts(state)
        return [bool(facts & may_be(n, True)) for n in range(len(self.stubborn.conditions))]

    @cached_property
    def expand(self) -> Callable[[Any, list[Any], list[int]], tuple[int, int]]:
        """See `Machine`."""
        return self._expand

    def _expand(self, state: Any, successors: list[Any], violated: list[int]) -> tuple[int, int]:
        """See `Machine.expand`."""
        enabled, chosen = self.stubborn.select(self.evaluate_conditions(state))
        work = own = 0
        for number in list_bits(enabled & chosen):
            self._actions[number](state, successors, violated)
            kind = self.system.actions[number].origin.kind
            if kind.is_work:
                work = len(successors)
            if kind.is_own:
                own = len(successors)
        return work, own


def get_stubborn_sets(machine: PythonMachine) -> StubbornSets | None:
    """Return the tables that select a machine's transitions, if it is under partial-order reduction."""
    return machine.stubborn if isinstance(machine, StubbornMachine) else None
