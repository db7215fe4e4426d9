"""The steps that the explorer offers, which are a sample if wide choices have too many values.

A path then needs the values of the run that it came from. They follow the number in its first key, each as
`~type.register`, where `type` counts the types of the wide choices.
"""

from __future__ import annotations

import re
from contextlib import suppress

from dsmc.backends.codec import decode
from dsmc.backends.python.machine import PythonMachine
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.width import list_wide_choices
from dsmc.traces.model import Execution

_VALUE = re.compile(r"~([0-9]{1,4})\.(-?[0-9]{1,1000})")


def build_sampler(system: System, values: str) -> PythonMachine:
    """Return a machine whose wide choices take a fixed sample, and those of the `values` that are valid."""
    from dsmc.backends.symbolic.randomised import RandomisedMachine

    machine, types = RandomisedMachine(system, seed=0), _list_types(system)
    for number, register in _VALUE.findall(values):
        with suppress(IndexError):
            of = types[int(number)]
            if _is_value(of, value := decode(of, int(register))):
                machine.offer(of, value)
    return machine


def describe_values(execution: Execution) -> str:
    """Return the values with which `build_sampler` gives the steps of a run."""
    from dsmc.backends.symbolic.sampled import Offers, SampledMachine

    offers: Offers = {}
    machine, types = SampledMachine(execution.system, offers), _list_types(execution.system)
    for step in execution.steps:
        reported = (pair for e in step.events for pair in zip(e.types, e.values, strict=True))
        for of, value in (*((of, value) for _, value, of in step.labels), *reported):
            if of in types:
                machine.offer(of, value)
    targets = (step.target for step in execution.steps if step.target is not None)
    machine.admit([execution.first, *targets])
    return "".join(
        f"~{number}.{register}"
        for number, of in enumerate(types)
        for register in sorted(offers.get(of, ()))
    )


def _list_types(system: System) -> list[t.Type]:
    return list(dict.fromkeys(choice.type for choice in list_wide_choices(system)))


def _is_value(of: t.Type, value: t.Value) -> bool:
    """A path comes from the address bar, so its numbers may be out of range, or for an earlier spec."""
    match of:
        case t.Int(low, high):
            return bool(low <= value <= high)
        case t.Enum() | t.Symbols() | t.Role() | t.NodeId():
            return bool(0 <= value < t.names_count(of))
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            return all(map(_is_value, t.field_types(of, value[0]), value[1:]))
        case t.Map(_, element) | t.Seq(element):
            return all(_is_value(element, one) for one in value)
    return True
