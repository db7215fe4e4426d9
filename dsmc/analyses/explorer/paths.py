"""Paths as lists of keys that stay valid when the spec is edited.

The first key is the number of the initial state. Each other key is `choice.effect.n`: a hash of the
action with its arguments, a hash of what the step did, and its position among equal steps. After an
edit, a step is still followed if its effect has changed.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Sequence

from dsmc.analyses.explorer.sampling import build_sampler, describe_values
from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.ir.names import is_own
from dsmc.ir.show import show
from dsmc.traces.record.changes import changes
from dsmc.traces.record.data import Execution

_INPUTS = ("receive", "lose", "duplicate", "reorder", "partition")


def list_steps(machine: PythonMachine, state: State) -> dict[str, TracedStep]:
    """Return the distinct enabled steps by their keys."""
    steps: dict[str, TracedStep] = {}
    seen: set[tuple[str, State | None]] = set()
    counts: Counter[str] = Counter()
    before = machine.decode(state)
    for step in machine.steps_from(state):
        after = before if step.target is None else machine.decode(step.target)
        changed = list(changes(machine.system, before, after))
        effect = _hash(changed, _show_events(step, ("send", "set", "fail")))
        key = f"{_hash_choice(step)}.{effect}"
        if (key, step.target) not in seen:
            seen.add((key, step.target))
            steps[f"{key}.{counts[key]}"] = step
            counts[key] += 1
    return steps


def find_key(steps: dict[str, TracedStep], key: str) -> str | None:
    """Return the key itself if it is enabled, or else the nearest key for the same choice."""
    if key in steps:
        return key
    choice_and_effect, _, _ = key.rpartition(".")
    choice, _, _ = key.partition(".")
    for prefix in (choice_and_effect, choice):
        for enabled in steps:
            if enabled.startswith(f"{prefix}."):
                return enabled
    return None


def describe_path(keys: Sequence[str]) -> dict[str, object]:
    """Return what the page must know of a valid path: its keys, and the number of its initial state."""
    start, _, _ = keys[0].partition("~")  # sampled values may follow the number
    return {"path": keys, "start": int(start)}


def encode_path(execution: Execution) -> list[str]:
    """Return the keys of a replayed run. They end early if a sampled choice lacks one of its values."""
    if is_too_wide(execution.system):
        values = describe_values(execution)
        machine = build_sampler(execution.system, values)
    else:
        values = ""
        machine = LeapingMachine(execution.system)
    state = execution.first
    if state not in machine.starts:
        return ["0"]

    keys = [f"{list(machine.starts).index(state)}{values}"]
    for taken in execution.steps:
        key = _identify_step(list_steps(machine, state), taken)
        if key is None:
            break
        keys.append(key)
        if taken.target is not None:
            state = taken.target
    return keys


def _identify_step(steps: dict[str, TracedStep], taken: TracedStep) -> str | None:
    """Return the key of the step that has the same choice and target as a step of a run."""
    choice = _hash_choice(taken)
    for key, step in steps.items():
        if key.startswith(choice) and step.target == taken.target:
            return key
    return None


def _hash_choice(step: TracedStep) -> str:
    origin = step.action.origin
    params = {param.name for param in step.action.params if not is_own(param.name)} | {origin.node}
    arguments = [show(of, value) for name, value, of in step.labels if name in params]
    return _hash(origin.role, origin.title, origin.fault, arguments, _show_events(step, _INPUTS))


def _show_events(step: TracedStep, kinds: Sequence[str]) -> list[tuple[str, ...]]:
    return [(e.kind, *map(show, e.types, e.values)) for e in step.events if e.kind in kinds]


def _hash(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:8]
