"""Removes needless duplication from a run in which every delivery leaves a copy (see `reduce.late`)."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine, StepKey
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.reduce.late import pair_deliveries
from dsmc.traces.runs.validate import decides


class _Choice(NamedTuple):
    """A step: its key, and its place among the steps that have this key."""

    key: StepKey
    place: int


def consume_messages(machine: PythonMachine, number: int, run: Run) -> Run:
    """The run with each message consumed unless it is needed again to decide the property."""
    consuming = {a.name: b.name for a, b in pair_deliveries(machine.system).items()}
    states = run.path
    choices = [_find_choice(machine, *step) for step in pairwise(states)] if consuming else []
    for n, (key, place) in reversed(list(enumerate(choices))):
        if key.action not in consuming:
            continue
        rest = [_Choice(StepKey(consuming[key.action], key.labels), place), *choices[n + 1 :]]
        path = _replay(machine, list(states[: n + 1]), rest)
        if path and decides(machine, number, other := run.with_path(path)):
            run, choices[n:] = other, rest
    return run


def _find_choice(machine: PythonMachine, state: State, target: State) -> _Choice:
    key = machine.list_steps_between(state, target)[0].key
    return _Choice(key, [step.target for step in machine.follow_key(state, key)].index(target))


def _replay(machine: PythonMachine, path: list[State], choices: Sequence[_Choice]) -> list[State]:
    """The path with more steps; empty if one of them is not enabled."""
    for key, place in choices:
        steps = machine.follow_key(path[-1], key)
        if place >= len(steps) or (target := steps[place].target) is None:
            return []
        path = [*path, target]
    return path
