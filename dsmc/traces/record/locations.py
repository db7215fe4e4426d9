"""The reads and writes of a step in the terms of a trace."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.ir import types as t
from dsmc.ir.stmt import assigned
from dsmc.ir.system import Storage, System, Variable
from dsmc.ir.types import Value, rank
from dsmc.traces.record.accesses import Location, Tracer
from dsmc.traces.record.changes import Values, make_change
from dsmc.traces.record.data import Change, TraceData
from dsmc.traces.record.phrases import Place
from dsmc.traces.record.terms import Shown


def list_rewrites(system: System, step: TracedStep, before: Values, after: Values) -> list[Change]:
    """Return the writes of a node to shared state that leave its value as it is.

    Such a write may undo what another node did meanwhile.
    """
    shared = {v.name for v in system.variables if v.storage is Storage.SHARED and not v.is_hidden}
    if not step.action.origin.node or shared.isdisjoint(assigned(step.action.body)):
        return []

    accesses = Tracer(system).list_accesses(step, before, after)
    targets = [access.target for access in accesses if access.target and access.replaces]
    rewrites = []
    for target in dict.fromkeys(targets):
        if target.variable in shared:
            write = describe_location(system.variable(target.variable), target.keys, before, after)
            if write.was == write.now:
                rewrites.append(write)
    return rewrites


def locate(place: Place) -> Location:
    """Return the location that a place names."""
    keys = [key.value for key in place.keys]
    return Location(place.variable, tuple(keys if place.node is None else [place.node, *keys]))


def read_entry(variable: Variable, keys: Sequence[Value], state: Mapping[str, Value]) -> Shown:
    """Return the value of a variable at some map keys."""
    entry_type = variable.type
    value = state[variable.name]
    for key in keys:
        assert isinstance(entry_type, t.Map)
        value = value[rank(entry_type.key, key)]
        entry_type = entry_type.value
    return Shown(entry_type, value)


def describe_value(trace: TraceData, location: Location, number: int) -> Change:
    """Return the name of a location, and its value after a step."""
    assert trace.execution is not None
    variable = trace.execution.system.variable(location.variable)
    state = trace.states[number]
    return replace(describe_location(variable, location.keys, state, state), was="")


def describe_location(
    variable: Variable,
    keys: Sequence[Value],
    before: Mapping[str, Value],
    after: Mapping[str, Value],
) -> Change:
    """Return the values of a variable at some map keys. A node's variable needs at least the node."""
    place = Place(variable.name, variable.short_name)
    entry_type = variable.type
    old = before[variable.name]
    new = after[variable.name]
    for key in keys:
        assert isinstance(entry_type, t.Map)
        if variable.owner is not None and place.node is None:
            place = place._replace(node=key)
        else:
            place = place._replace(keys=(*place.keys, Shown(entry_type.key, key)))
        index = rank(entry_type.key, key)
        entry_type = entry_type.value
        old = old[index]
        new = new[index]
    return make_change(variable, place, entry_type, old, new)
