"""The values of wide choices, of which the explorer offers a sample if there are too many.

The sample changes with the spec, so each key of a path has the values of its own wide choices. They are
added to the sample before the key is looked up, and so are those that the user types.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from dsmc.backends.codec import Register, decode, encode
from dsmc.backends.python.alternatives import Decision
from dsmc.backends.python.machine import PythonMachine
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import written
from dsmc.ir.system import Param
from dsmc.ir.width import is_wide_domain, list_choices, list_wide_choices


def list_wide(decisions: Iterable[Decision]) -> Iterator[tuple[Param | s.Pick, Register]]:
    """Yield the wide choices among some decisions, with their values."""
    for choice, value in decisions:
        if choice is not None and is_wide_domain(choice.domain):
            yield choice, value


def write_values(decisions: Iterable[Decision]) -> tuple[tuple[str, str], ...]:
    """Return the `values` of a key."""
    return tuple((choice.name, json.dumps(value)) for choice, value in list_wide(decisions))


def offer_values(machine: PythonMachine, values: Iterable[tuple[str, str]]) -> None:
    """Add the `values` of a key to a machine's sample, as far as its spec still has them."""
    choices = dict.fromkeys((c.name, c.type) for c in list_wide_choices(machine.system))
    chosen = []
    for wanted, text in values:
        for name, value_type in choices:
            if written(name) != written(wanted):
                continue  # an edit may change the suffix that lowering gives a name
            if (value := _read_value(value_type, text)) is not None:
                chosen.append((name, value, value_type))
    offer_chosen(machine, chosen)


def offer_chosen(machine: PythonMachine, chosen: Sequence[tuple[str, t.Value, t.Type]]) -> None:
    """Offer some values to each action, and to the initialisation.

    Each gets only those for its own choices, since another may have a choice of the same name.
    """
    system = machine.system
    codes = [((), system.init), *((action.params, action.body) for action in system.actions)]
    for params, body in codes if chosen else ():
        own = {(choice.name, choice.type) for choice in list_choices(params, body)}
        machine.offer((name, value, of) for name, value, of in chosen if (name, of) in own)


def _read_value(value_type: t.Type, text: str) -> t.Value | None:
    """Return the value for the text of a register, or None if the type has no such value."""
    try:
        register = _make_register(json.loads(text))
        value = decode(value_type, register)
        is_valid = _is_within(value_type, value) and encode(value_type, value) == register
    except (ValueError, TypeError, IndexError, RecursionError):
        return None
    return value if is_valid else None


def _make_register(data: Any) -> Register:
    """Raises `TypeError` unless the JSON has only integers and lists."""
    if isinstance(data, list):
        return tuple(map(_make_register, data))
    if not isinstance(data, int):
        raise TypeError(data)
    return data


def _is_within(value_type: t.Type, value: t.Value) -> bool:
    match value_type:
        case t.Int(low, high):
            return bool(low <= value <= high)
        case t.Enum() | t.Symbols() | t.Role() | t.NodeId():
            return bool(0 <= value < t.names_count(value_type))
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            case, *fields = value
            return all(map(_is_within, t.field_types(value_type, case), fields))
        case t.Map(_, element) | t.Seq(element):
            return all(_is_within(element, item) for item in value)
    return True
