"""Repeatable random runs, from which a large state space is described."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.growing import some_of
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.sampling import repeat_walks
from dsmc.engine.splitmix import SplitMix

_WALK_LENGTH = 100


def walk_by_action(machine: PythonMachine, actions: Iterable[int]) -> Iterator[State]:
    """Yield the states of runs with the actions of these numbers. Each enabled one is equally likely."""
    every, random = machine.apart(), SplitMix(0)
    allowed = [every[number] for number in actions]

    def choose_action(state: State) -> list[State]:
        runs = allowed if is_within(machine, state) else ()
        steps = [to for run in runs if (to := some_of(lambda out: run(state, out, [])))]  # noqa: B023
        return random.choice(steps) if steps else []

    return repeat_walks(some_of(machine.initial), choose_action, random, _WALK_LENGTH)
