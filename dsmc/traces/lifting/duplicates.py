"""Removes needless duplication from a run in which every delivery leaves a copy (see `reduce.late`)."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise

from dsmc.backends.python.machine import PythonMachine, StepKey, TracedStep
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.reduce.late import pair_deliveries
from dsmc.traces.record.following import Follower, count_differences
from dsmc.traces.runs.validate import decides


def consume_messages(machine: PythonMachine, number: int, run: Run) -> Run:
    """The run with each message consumed unless it is needed again to decide the property."""
    consuming = {a.name: b.name for a, b in pair_deliveries(machine.system).items()}
    states, follower = run.path, Follower(machine)
    steps = [machine.list_steps_between(*pair)[0] for pair in pairwise(states)] if consuming else []
    keys = [step.key for step in steps]
    for n, key in reversed(list(enumerate(keys))):
        if key.action not in consuming:
            continue
        rest = [key._replace(action=consuming[key.action]), *keys[n + 1 :]]
        later = _list_targets(follower, states[n], rest, steps[n:])
        if later and decides(machine, number, other := run.with_path([*states[: n + 1], *later])):
            run, keys[n:] = other, rest
    return run


def _list_targets(
    follower: Follower, state: State, keys: Sequence[StepKey], originals: Sequence[TracedStep]
) -> list[State]:
    """Return the states after some steps, which choose like the originals; none if one is disabled."""
    machine, states = follower.machine, [state]
    for key, original in zip(keys, originals, strict=True):
        targets = [step.target for step in follower.repeat(states[-1], *key)]
        if not targets:
            return []
        if len(targets) > 1:
            recorded = machine.decode(original.target)
            targets.sort(key=lambda target: count_differences(machine, target, recorded))
        states.append(targets[0])
    return states[1:]
