"""Removes needless duplication from a run in which every delivery leaves a copy (see `reduce.late`)."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.system import Action
from dsmc.reduce.late import pair_deliveries
from dsmc.traces.validate import decides


class _Choice(NamedTuple):
    """A step: its action, its parameters, and its place among the steps that have these."""

    action: Action
    labels: object
    place: int


def consume_messages(machine: PythonMachine, number: int, run: Run) -> Run:
    """The run with each message consumed unless it is needed again to decide the property."""
    consuming = pair_deliveries(machine.system)
    states = [*run.states, *([] if run.target is None else [run.target])]
    choices = [_find_choice(machine, *step) for step in pairwise(states)] if consuming else []
    for n, choice in reversed(list(enumerate(choices))):
        if choice.action not in consuming:
            continue
        rest = [choice._replace(action=consuming[choice.action]), *choices[n + 1 :]]
        if path := _replay(machine, states[: n + 1], rest):
            target = None if run.target is None else path.pop()
            other = replace(run, states=tuple(path), target=target)
            if decides(machine, number, other):
                run, choices[n:] = other, rest
    return run


def _find_choice(machine: PythonMachine, state: State, target: State) -> _Choice:
    step = next(step for step in machine.steps_from(state) if step.target == target)
    targets = _list_targets(machine, state, step.action, step.labels)
    return _Choice(step.action, step.labels, targets.index(target))


def _list_targets(
    machine: PythonMachine, state: State, action: Action, labels: object
) -> list[State | None]:
    return [step.target for step in machine.steps_from(state, [action]) if step.labels == labels]


def _replay(machine: PythonMachine, path: list[State], choices: Sequence[_Choice]) -> list[State]:
    """The path with more steps; empty if one of them is not enabled."""
    for action, labels, place in choices:
        targets = _list_targets(machine, path[-1], action, labels)
        if place >= len(targets) or (target := targets[place]) is None:
            return []
        path = [*path, target]
    return path
