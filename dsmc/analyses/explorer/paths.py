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
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.ir.names import is_own
from dsmc.ir.show import show
from dsmc.traces.model import Execution
from dsmc.traces.record.changes import changes

_INPUTS = ("receive", "lose", "duplicate", "reorder", "partition")


def list_steps(machine: PythonMachine, state: State) -> dict[str, TracedStep]:
    """Return the distinct enabled steps by their keys."""
    found: dict[str, TracedStep] = {}
    seen: set[tuple[str, State | None]] = set()
    counts: Counter[str] = Counter()
    before = machine.decode(state)
    for step in machine.steps_from(state):
        after = before if step.target is None else machine.decode(step.target)
        changed = list(changes(machine.system, before, after))
        key = f"{_hash_choice(step)}.{_hash(changed, _show_events(step, ('send', 'set', 'fail')))}"
        if (key, step.target) not in seen:
            seen.add((key, step.target))
            found[f"{key}.{counts[key]}"] = step
            counts[key] += 1
    return found


def find_key(steps: dict[str, TracedStep], key: str) -> str | None:
    """Return the key itself if it is enabled, or else the nearest key for the same choice."""
    if key in steps:
        return key
    prefixes = (key.rpartition(".")[0], key.partition(".")[0])
    return next((k for prefix in prefixes for k in steps if k.startswith(f"{prefix}.")), None)


def encode_path(execution: Execution) -> list[str]:
    """Return the keys of a replayed run. They end early if a sampled choice lacks one of its values."""
    system, state, values = execution.system, execution.first, ""
    if is_too_wide(system):
        machine = build_sampler(system, values := describe_values(execution))
    else:
        machine = PythonMachine(system)
    if state not in machine.starts:
        return ["0"]
    keys = [f"{list(machine.starts).index(state)}{values}"]
    for taken in execution.steps:
        choice, steps = _hash_choice(taken), list_steps(machine, state).items()
        key = next((k for k, s in steps if k.startswith(choice) and s.target == taken.target), None)
        if key is None:
            break
        keys.append(key)
        if taken.target is not None:
            state = taken.target
    return keys


def _hash_choice(step: TracedStep) -> str:
    origin = step.action.origin
    params = {param.name for param in step.action.params if not is_own(param.name)} | {origin.node}
    arguments = [show(of, value) for name, value, of in step.labels if name in params]
    return _hash(origin.role, origin.title, origin.fault, arguments, _show_events(step, _INPUTS))


def _show_events(step: TracedStep, kinds: Sequence[str]) -> list[tuple[str, ...]]:
    return [(e.kind, *map(show, e.types, e.values)) for e in step.events if e.kind in kinds]


def _hash(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:8]
