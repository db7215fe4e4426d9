"""Repeatable random runs, from which a large state space is described."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from dsmc.backends.python.machine import ByAction, PythonMachine
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.sampling import repeat_walks, sample_initial, sample_steps
from dsmc.engine.splitmix import SplitMix

_WALK_LENGTH = 100


def walk_by_action(
    machine: PythonMachine,
    actions: Iterable[int],
    on_successors: Callable[[list[State]], None] | None = None,
) -> Iterator[State]:
    """Yield the states of runs with the actions of these numbers. Each enabled one is equally likely.

    `on_successors` is given the successors by every action, including those that the run does not choose.
    """
    compiled = machine.apart()
    allowed = [compiled[number] for number in actions]
    random = SplitMix(0)

    def list_successors(state: State, action: ByAction) -> list[State]:
        successors = sample_steps(machine, lambda found: action(state, found, []))
        if on_successors:
            on_successors(successors)
        return successors

    def choose_action(state: State) -> list[State]:
        """Return the successors by one random enabled action."""
        if not is_within(machine, state):
            return []
        by_action = (list_successors(state, action) for action in allowed)
        enabled = [successors for successors in by_action if successors]
        return random.choice(enabled) if enabled else []

    return repeat_walks(sample_initial(machine), choose_action, random, _WALK_LENGTH)
