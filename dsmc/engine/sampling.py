"""Samples of a state space: random walks, and the states nearest to the initial ones.

Warnings and the choice of reductions depend on these samples, so a seed always gives the same one.

A sample bounds the values that it tries as well as the states that it keeps. A guard such as
`amount + amount div 100 <= balance` narrows no range, so a step may try millions of values and yield nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from itertools import chain, count, islice
from typing import Any, Protocol, TypeAlias, TypeVar

from dsmc.engine.growing import LOOK, some_of
from dsmc.engine.machine import Machine, State
from dsmc.engine.splitmix import SplitMix

#: Returns the successors of a state that a sample may visit.
Successors: TypeAlias = Callable[[State], Sequence[State]]
_Value = TypeVar("_Value")

#: The most values that are tried for the initial states, which a sample lists only once.
_MOST_INITIAL_VALUES = 1 << 20


class ValueBudget:
    """The number of values that wide choices may still try. After that, they have none."""

    def __init__(self, values: int) -> None:
        self.values_left = values

    def take(self, values: Iterable[_Value]) -> Iterator[_Value]:
        """Yield the values of a choice, for as long as the budget lasts."""
        for value in values:
            if self.values_left <= 0:
                return
            self.values_left -= 1
            yield value


class BudgetedMachine(Machine, Protocol):
    """A machine whose wide choices can be cut short."""

    def limit_values(self, budget: ValueBudget) -> AbstractContextManager[None]:
        """In the block, charge the budget for the values that wide choices try."""


def sample_steps(machine: BudgetedMachine, generate: Callable[[list[Any]], object]) -> list[State]:
    """Return the states that some code of a machine appends to a list, up to `LOOK` states or values."""
    with machine.limit_values(ValueBudget(LOOK)):
        return some_of(generate)


def sample_successors(
    machine: BudgetedMachine, state: State, violated: list[int] | None = None
) -> list[State]:
    """Return the successors of a state, or some of them. Its steps add to `violated`."""
    errors = [] if violated is None else violated
    return sample_steps(machine, lambda found: machine.expand(state, found, errors))


def sample_initial(machine: BudgetedMachine) -> list[State]:
    """Return the initial states, or some of them."""
    with machine.limit_values(ValueBudget(_MOST_INITIAL_VALUES)):
        return some_of(machine.initial)


def walk(state: State, successors: Successors, random: SplitMix) -> Iterator[State]:
    """Yield a state and then those of a random walk from it, which ends where there is no successor."""
    yield state
    while choices := successors(state):
        state = random.choice(choices)
        yield state


def repeat_walks(
    initial: Sequence[State], successors: Successors, random: SplitMix, period: int
) -> Iterator[State]:
    """Yield the states of endless random walks. They restart at each dead end, and periodically."""
    while initial:
        walks = (walk(random.choice(initial), successors, random) for _ in count())
        yield from islice(chain.from_iterable(walks), period)


def list_nearest(initial: Iterable[State], successors: Successors, enough: int) -> list[State]:
    """Search breadth-first until there are `enough` states. The last expansion may add more."""
    states = list(dict.fromkeys(initial))
    seen = set(states)
    for state in states:  # the list grows as the queue of the search
        if len(states) >= enough:
            break
        for successor in successors(state):
            if successor not in seen:
                seen.add(successor)
                states.append(successor)
    return states
