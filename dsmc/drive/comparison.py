"""Compares the messages, events and variables of the code with those of the spec."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from dsmc.drive.adapter import NodeOutput, Reading
from dsmc.drive.mismatches import Mismatch
from dsmc.drive.operations import render_arguments
from dsmc.drive.vocabulary import find_type
from dsmc.ir import types as t
from dsmc.ir.protocol import NetworkKind


class _Channel(NamedTuple):
    """The way that an effect takes. The events of a node have no receiver and no network."""

    sender: str
    receiver: str
    network: NetworkKind | None


def compare_effects(
    actual: Sequence[NodeOutput],
    expected: Sequence[NodeOutput],
    networks: Mapping[str, NetworkKind],
    show: Callable[[Any], str],
) -> None:
    """Raise `Mismatch` unless the effects are the same, and in the same order where that matters."""

    def find_channel(effect: NodeOutput) -> _Channel:
        network = networks.get(effect.name) if effect.to else None
        return _Channel(effect.node, effect.to, network)

    unmatched = list(actual)
    for effect in expected:
        channel = find_channel(effect)
        candidates = [other for other in unmatched if find_channel(other) == channel]
        if channel.network is not NetworkKind.UNORDERED:
            candidates = candidates[:1]
        if effect in candidates:
            unmatched.remove(effect)

    if unmatched or len(actual) != len(expected):
        spec = _render_effects(expected, show)
        code = _render_effects(actual, show)
        raise Mismatch(f"spec: {spec}\ncode: {code}")


def compare_variable(
    reading: Reading, wanted: Any, initial: Callable[[], Any], show: Callable[[Any], str]
) -> None:
    """Raise `Mismatch` unless a variable has the wanted value. A key that a map lacks has its initial one."""
    actual = reading.value
    of = find_type(reading.variable)
    if isinstance(of, t.Map) and not t.is_partial(of) and isinstance(actual, dict):
        actual = initial() | actual
    if isinstance(of, t.Bag) and isinstance(actual, tuple):
        wanted = sorted(wanted, key=repr)
        actual = sorted(actual, key=repr)
    if actual != wanted:
        name = f"{reading.node.name}.{reading.variable.short_name}"
        raise Mismatch(f"spec: {name} is {show(wanted)}\ncode: {name} is {show(actual)}")


def _render_effects(effects: Sequence[NodeOutput], show: Callable[[Any], str]) -> str:
    """List the messages before the events, since their order among each other is not compared."""
    messages = [effect for effect in effects if effect.to]
    events = [effect for effect in effects if not effect.to]
    return "; ".join(_render_effect(effect, show) for effect in messages + events) or "nothing"


def _render_effect(effect: NodeOutput, show: Callable[[Any], str]) -> str:
    content = f"{effect.name}({render_arguments(effect.fields, show)})"
    if effect.to:
        return f"{effect.node} sends {content} to {effect.to}"
    return f"{effect.node} emits {content}"
