"""The steps that the explorer offers, which are a sample if wide choices have too many values.

A path then needs the values of the run that it came from. They follow the number in its first key. A single
value is `~type.register`, where `type` counts the types of the wide choices. The values of one step are
`~_choice.register_choice.register`, and so on, where `choice` counts their names.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress

from dsmc.backends.codec import Register, decode, encode
from dsmc.backends.python.machine import PythonMachine
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.width import list_wide_choices
from dsmc.traces.record.choices import offer_arguments
from dsmc.traces.record.data import Execution

_PAIR = re.compile(r"([0-9]{1,4})\.(-?[0-9]{1,1000})")


def build_sampler(system: System, values: str) -> PythonMachine:
    """Return a machine whose wide choices take a fixed sample, and those of the `values` that are valid."""
    from dsmc.backends.symbolic.combinations import Offers, combine
    from dsmc.backends.symbolic.randomised import RandomisedMachine

    offers = Offers()
    choices = _list_choices(system)
    unnamed_choices = [("", value_type) for value_type in _list_types(system)]
    for item in values.split("~"):
        if item.startswith("_"):  # the values of one step
            offers.add(combine(_read_values(item, choices)))
        else:
            for _, value_type, register in _read_values(item, unnamed_choices):
                offers.add_value(value_type, register)
    return RandomisedMachine(system, 0, offers)


def _read_values(
    text: str, choices: list[tuple[str, t.Type]]
) -> Iterable[tuple[str, t.Type, Register]]:
    """Yield the name, type and encoded value for each valid pair `choice.register` in a text."""
    for number, register in _PAIR.findall(text):
        with suppress(IndexError):
            name, value_type = choices[int(number)]
            value = decode(value_type, int(register))
            if _is_value(value_type, value):
                yield name, value_type, encode(value_type, value)


def describe_values(execution: Execution) -> str:
    """Return the values with which `build_sampler` gives the steps of a run."""
    from dsmc.backends.symbolic.combinations import Offers
    from dsmc.backends.symbolic.sampled import SampledMachine

    # Collect the wide values in the run's arguments, events and states.
    system = execution.system
    offers = Offers()
    machine = SampledMachine(system, offers)
    types = _list_types(system)
    for step in execution.steps:
        offer_arguments(machine, step)
        for event in step.events:
            for value_type, value in event.typed_values:
                if value_type in types:
                    offers.add_value(value_type, encode(value_type, value))
    targets = (step.target for step in execution.steps if step.target is not None)
    machine.admit([execution.first, *targets])

    items = [
        f"{number}.{register}"
        for number, value_type in enumerate(types)
        for register in offers.values.get(value_type, ())
    ]
    choices = _list_choices(system)
    for combination in offers.list_combinations():
        pairs = (
            f"_{choices.index((key.name, key.type))}.{value}" for key, value in combination.items()
        )
        items.append("".join(pairs))
    return "".join(f"~{item}" for item in items)


def _list_choices(system: System) -> list[tuple[str, t.Type]]:
    return list(dict.fromkeys((choice.name, choice.type) for choice in list_wide_choices(system)))


def _list_types(system: System) -> list[t.Type]:
    return list(dict.fromkeys(value_type for _, value_type in _list_choices(system)))


def _is_value(value_type: t.Type, value: t.Value) -> bool:
    """Is a value within its type? A path comes from the address bar, and may be for an earlier spec."""
    match value_type:
        case t.Int(low, high):
            return bool(low <= value <= high)
        case t.Enum() | t.Symbols() | t.Role() | t.NodeId():
            return bool(0 <= value < t.names_count(value_type))
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            case, *fields = value
            return all(map(_is_value, t.field_types(value_type, case), fields))
        case t.Map(_, element) | t.Seq(element):
            return all(_is_value(element, item) for item in value)
    return True
