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
    """Return the run with each message consumed, unless it is needed again to decide the property."""
    pairs = pair_deliveries(machine.system).items()
    consuming_names = {copying.name: consuming.name for copying, consuming in pairs}
    if not consuming_names:
        return run

    states = run.path
    follower = Follower(machine)
    steps = [machine.list_steps_between(*pair)[0] for pair in pairwise(states)]
    keys = [step.key for step in steps]
    # Go backwards, so that the states before each change stay valid.
    for place in reversed(range(len(keys))):
        key = keys[place]
        if key.action not in consuming_names:
            continue
        changed_keys = [key._replace(action=consuming_names[key.action]), *keys[place + 1 :]]
        later_states = _list_targets(follower, states[place], changed_keys, steps[place:])
        if not later_states:
            continue
        candidate = run.with_path([*states[: place + 1], *later_states])
        if decides(machine, number, candidate):
            run = candidate
            keys[place:] = changed_keys
    return run


def _list_targets(
    follower: Follower, state: State, keys: Sequence[StepKey], originals: Sequence[TracedStep]
) -> list[State]:
    """Return the states after some steps, which choose like the originals; none if one is disabled."""
    machine = follower.machine
    states = [state]
    for key, original in zip(keys, originals, strict=True):
        targets = [step.target for step in follower.repeat(states[-1], *key)]
        if not targets:
            return []
        if len(targets) > 1:
            recorded = machine.decode(original.target)
            targets.sort(key=lambda target: count_differences(machine, target, recorded))
        states.append(targets[0])
    return states[1:]
