"""The keys of a path. They name its initial state and its steps, and stay valid when the spec is edited.

A key never stands for a step that is only similar. The *choice* of a step is its code, its arguments, the
message that it takes and the values that it picks. If that leaves one step, the key is a digest of the
choice, and the step is followed whatever the edited code now does. The branch of an `either` has no name that
survives an edit, so the digest then includes the step's effects, and its hidden ones if those are not enough.

Likewise, an initial state is named by the values of the variables in which the initial states differ.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from dsmc.backends.codec import decode
from dsmc.backends.python.alternatives import Decision
from dsmc.backends.python.events import Emitted, Event
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.ir.names import written
from dsmc.ir.show import show
from dsmc.ir.system import System
from dsmc.traces.page.document import Data
from dsmc.traces.record.changes import Values, apart, changes

_INPUTS = ("receive", "lose", "duplicate", "reorder", "partition")
_OUTPUTS = ("send", "set", "fail")


class Key(NamedTuple):
    """An element of a path. The first one without a digest stands for the first initial state."""

    digest: str = ""
    #: The name and the encoded value of each wide choice, which a sample might not have.
    values: tuple[tuple[str, str], ...] = ()
    #: For an initial state, the variables that its digest covers.
    variables: tuple[str, ...] = ()
    #: For a long wait, which has no digest, the number of its ticks.
    ticks: str = ""

    def to_json(self) -> Data:
        """Return the fields that are set. Numbers are text, since JavaScript would round large ones."""
        fields = {
            "digest": self.digest,
            "values": [list(pair) for pair in self.values],
            "variables": list(self.variables),
            "ticks": self.ticks,
        }
        return {name: value for name, value in fields.items() if value}


def read_key(data: object) -> Key | None:
    """Return the key for some JSON, or None if it is malformed. A path comes from the address bar."""
    if not isinstance(data, dict):
        return None
    match {"digest": "", "values": [], "variables": [], "ticks": ""} | data:
        case {
            "digest": str(digest),
            "values": list(values),
            "variables": list(variables),
            "ticks": str(ticks),
        } if _are_texts(variables) and all(_are_texts(pair) and len(pair) == 2 for pair in values):
            return Key(digest, tuple(map(tuple, values)), tuple(variables), ticks)
    return None


def _are_texts(items: object) -> bool:
    return isinstance(items, list) and all(isinstance(item, str) for item in items)


def list_start_variables(machine: PythonMachine, starts: Sequence[State]) -> tuple[str, ...]:
    """Return the variables in which the initial states differ."""
    first = machine.decode(starts[0])
    others = [machine.decode(state) for state in apart(starts[0], starts)]
    names = _list_portable(machine.system)
    return tuple(name for name in names if any(other[name] != first[name] for other in others))


def hash_start(system: System, state: Values, variables: Sequence[str]) -> str:
    """Return the digest of some variables of an initial state."""
    present = [variable for variable in system.variables if variable.name in variables]
    return _hash(sorted((v.name, show(v.type, state[v.name])) for v in present))


def hash_steps(
    machine: PythonMachine, state: State, steps: Sequence[tuple[TracedStep, Sequence[Decision]]]
) -> list[list[str]]:
    """Return for each step from a state the digests that fit no other, the most durable first."""
    before = machine.decode(state)
    candidates = [_list_digests(machine, before, step, decisions) for step, decisions in steps]

    exact_by_digest = defaultdict[str, set[str]](set)
    for digests in candidates:
        for digest in digests:
            exact_by_digest[digest].add(digests[-1])
    return [
        [digest for digest in digests if len(exact_by_digest[digest]) == 1]
        for digests in candidates
    ]


def is_of_no_node(step: TracedStep) -> bool:
    """Is it a component's own step? Any node that uses the component can take it, with the same result."""
    return step.action.origin.is_server_step and not Emitted.among(step.events)


def _list_digests(
    machine: PythonMachine, before: Values, step: TracedStep, decisions: Sequence[Decision]
) -> list[str]:
    """Return ever more precise digests of a step. Steps that share the last one are the same."""
    system = machine.system
    after = before if step.target is None else machine.decode(step.target)
    choice = _describe_choice(step, decisions)
    outputs = [_show_event(event) for event in step.events if event.kind in _OUTPUTS]
    effects = (list(changes(system, before, after)), outputs, step.error)

    changed = [name for name in _list_portable(system) if before[name] != after[name]]
    everything = ([(name, after[name]) for name in changed], list(map(_show_event, step.events)))

    digests = [_hash(choice, effects), _hash(choice, effects, everything)]
    takes_branch = any(decision.choice is None for decision in decisions)
    return digests if takes_branch else [_hash(choice), *digests]


def _describe_choice(step: TracedStep, decisions: Sequence[Decision]) -> object:
    origin = step.action.origin
    role = origin.role
    node = origin.node
    values = []
    for choice, value in decisions:
        if choice is None or (choice.name == node and is_of_no_node(step)):
            continue
        values.append((written(choice.name), show(choice.type, decode(choice.type, value))))

    inputs = [_show_event(event) for event in step.events if event.kind in _INPUTS]
    return "" if is_of_no_node(step) else role, origin.title, origin.fault, values, inputs


def _list_portable(system: System) -> list[str]:
    """Return the variables other than observers, whose states each process numbers in its own order."""
    observers = {observer.variable for observer in system.observers}
    return [variable.name for variable in system.variables if variable.name not in observers]


def _show_event(event: Event) -> tuple[str, ...]:
    return event.kind, written(event.text), *map(show, event.types, event.values)


def _hash(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:12]
