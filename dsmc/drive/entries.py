"""Describes a step as an entry of a saved run, with everything that the code under test can notice."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from dsmc.backends.python.events import Described, Emitted, Event
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.drive.cues import Cue, make_cue, make_start_cue
from dsmc.drive.external.values import encode
from dsmc.drive.ports import Phase
from dsmc.drive.probes import Probe
from dsmc.drive.steps import describe_events, list_arguments, list_choices, list_step_nodes
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.stmt import EMIT, is_fault_type
from dsmc.ir.system import Action, Purpose

#: The title of the entry for the initialisation, which precedes those of the steps.
_START = "start"
_MALFORMED = (ValueError, TypeError, LookupError, OverflowError)


class Describer:
    """Writes the entries for the runs of a machine that has these probes."""

    def __init__(self, machine: PythonMachine, probes: Mapping[str, Probe]) -> None:
        self._machine = machine
        self._system = machine.system
        self._ports = {text: probe.port for text, probe in probes.items() if probe.port}
        declared = Purpose.DECLARED.select(self._system.variables)
        #: The variables whose changes are saved.
        self.variables = {
            name: variable for name, variable in declared.items() if not variable.is_hidden
        }

    def describe_start(self, state: State) -> dict[str, Any]:
        """Return the entry of the initialisation."""
        cue = make_start_cue(self._machine.starts[state])
        return {"step": _START, **self._describe_cue(cue, {}, self._machine.decode(state))}

    def describe_step(self, before: State, step: TracedStep) -> dict[str, Any]:
        """Return the entry of a step."""
        acting = list_step_nodes(self._system, step)
        nodes = [
            encode(role, index)
            for role in self._system.roles
            for index in range(role.size)
            if role.first + index in acting
        ]
        old_values = self._machine.decode(before)
        new_values = self._machine.decode(step.target)
        return {
            "step": name_step(step.action),
            "nodes": nodes,
            "arguments": list_arguments(step, encode),
            "faults": _list_faults(step),
            **self._describe_cue(make_cue(step), old_values, new_values),
        }

    def _describe_cue(
        self, cue: Cue, before: dict[str, t.Value], after: dict[str, t.Value]
    ) -> dict[str, Any]:
        """Return the keys that the entries of a step and of the initialisation share."""
        declared = {event.name for event in self._system.events}
        events = [event for event in cue.events if event.kind != EMIT or event.text in declared]
        changed = {
            name: encode(variable.type, after[name])
            for name, variable in self.variables.items()
            if before.get(name) != after[name]
        }
        return {
            "choices": list_choices(events, encode),
            "events": list(describe_events(events, self._system, encode)),
            "operations": list(self._describe_operations(cue.events)),
            "variables": changed,
            "wide": [[wide.name, _flatten(wide.value)] for wide in cue.list_wide_decisions()],
            "fingerprint": self._compute_fingerprint(after),
        }

    def _describe_operations(self, events: Sequence[Event]) -> Iterator[dict[str, Any]]:
        """Yield the beginning and the outcome of each operation of a standard component."""
        for event in Emitted.among(events):
            port = self._ports.get(event.text)
            if port is None:
                continue
            if port.phase is Phase.BEGINS:
                yield {"name": port.name}
            elif port.phase is Phase.RETURNS:
                yield {"result": encode(*event.fields[0]) if event.fields else None}
            elif port.phase is not Phase.ROLLS_BACK:
                yield {"error": port.error}

    def _compute_fingerprint(self, state: dict[str, t.Value]) -> str:
        """Return a hash that also covers the hidden state, such as which thread has moved."""
        # The states of an observer are numbered in the order in which they are found.
        observers = {observer.variable for observer in self._system.observers}
        values = [_flatten(value) for name, value in state.items() if name not in observers]
        return hashlib.blake2b(json.dumps(values).encode(), digest_size=8).hexdigest()


def name_step(action: Action) -> str:
    """Return the name under which a step is saved. It is only ever compared as a whole."""
    return action.origin.title


def _list_faults(step: TracedStep) -> list[str]:
    """Return the declared fault that a step commits, and each component that fails in it."""
    origin = step.action.origin
    faults = [fault for fault in (origin.fault, origin.component_fault) if fault]
    for event in Described.among(step.events):
        if is_fault_type(event.instance.type):
            faults.append(encode(*event.instance))
    return faults


def _flatten(value: t.Value) -> Any:
    """Return a value as nested arrays of integers. Each integer is a string, so no tool rounds it."""
    if isinstance(value, tuple | frozenset):
        return list(map(_flatten, value if isinstance(value, tuple) else sorted(value)))
    return str(int(value))


def find_wide_value(entry: dict[str, Any], name: str, of: t.Type, turn: int) -> t.Value | None:
    """See `WideValues`. A value that does not fit the type counts as missing, so the step will not agree."""
    try:
        saved = [data for saved_name, data in entry["wide"] if saved_name == name]
        return _unflatten(of, saved[turn])
    except _MALFORMED:
        return None


def _unflatten(of: t.Type, data: Any) -> t.Value:
    """Return the value that `_flatten` has written. Raises one of `_MALFORMED`."""
    if isinstance(of, t.VARIANTS):
        case = _unflatten(t.Int(0, len(t.cases(of)) - 1), data[0])
        fields = zip(t.field_types(of, case), data[1:], strict=True)
        return (case, *(_unflatten(field_type, field) for field_type, field in fields))
    if isinstance(of, t.SCALARS):
        low = of.low if isinstance(of, t.Int) else 0
        if not 0 <= int(data) - low < (t.size(of) or 0):
            raise ValueError(data)
        return int(data)

    element_type = t.parts(of)[-1]
    elements = tuple(_unflatten(element_type, element) for element in data)
    if isinstance(of, t.Set):
        return frozenset(elements)
    if isinstance(of, t.Map):
        fits = len(elements) == t.size(of.key)
    else:
        fits = len(elements) <= (getattr(of, "bound", None) or 0)
    if not fits:
        raise ValueError(data)
    return elements
