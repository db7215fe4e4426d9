"""Which properties a state and its successors decide.

Searches, random runs and test generation share these rules. The validator of counterexamples restates
them, so that it does not depend on the engines.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.engine.machine import Machine, State

#: Selects the properties to evaluate, by number.
Wanted: TypeAlias = Callable[[int], bool]


def is_within(machine: Machine, state: State) -> bool:
    """Does a state satisfy the state constraint? Any other state is checked, but not expanded."""
    return machine.is_within is None or bool(machine.is_within(state))


def judge_states(
    machine: Machine, states: Sequence[State], is_wanted: Wanted
) -> Iterator[tuple[int, State]]:
    """Yield each invariant or witness that one of the states decides, with the first such state."""
    for number, decide in machine.state_deciders.items():
        if states and is_wanted(number) and (index := decide(states)) >= 0:
            yield number, states[index]


class Expansion(NamedTuple):
    """The steps from a state. See `Machine.expand` for the order of the successors and the counts."""

    machine: Machine
    state: State
    successors: list[State]
    violated: list[int]
    work: int
    faultless: int

    @property
    def is_quiescent(self) -> bool:
        """Has the system no work left that changes the state?"""
        return self._is_stopped(self.work)

    def _is_stopped(self, count: int) -> bool:
        """Do the first `count` steps all leave the state as it is? One with a range error might not."""
        stays = all(successor == self.state for successor in self.successors[:count])
        return stays and self.machine.error not in self.violated

    def judge_end(self, is_wanted: Wanted) -> Iterator[int]:
        """Yield the `quiescent` and `no deadlock` properties that the state violates."""
        ends = (
            (self.machine.rest_deciders, self.work),
            (self.machine.stuck_deciders, self.faultless),
        )
        for deciders, step_count in ends:
            if not deciders or not self._is_stopped(step_count):
                continue
            for number, fails in deciders.items():
                if is_wanted(number) and fails(self.state):
                    yield number

    def judge_steps(self, is_wanted: Wanted) -> Iterator[tuple[int, State]]:
        """Yield each transition property that a step violates, with the target of the first such step."""
        for number, decide in self.machine.step_deciders.items():
            if is_wanted(number) and (index := decide(self.state, self.successors)) >= 0:
                yield number, self.successors[index]


def expand(machine: Machine, state: State) -> Expansion:
    """Take every step from a state."""
    successors: list[State] = []
    violated: list[int] = []
    counts = machine.expand(state, successors, violated)
    return Expansion(machine, state, successors, violated, *counts)
