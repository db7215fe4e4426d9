"""Compares the messages, events and variables of the code with those of the spec."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from dsmc.analyses.testgen.adapter import Effect, Reading
from dsmc.analyses.testgen.mismatches import Mismatch
from dsmc.analyses.testgen.operations import render_arguments
from dsmc.analyses.testgen.vocabulary import find_type
from dsmc.ir import types as t
from dsmc.ir.protocol import NetworkKind


def compare_effects(
    actual: Sequence[Effect],
    expected: Sequence[Effect],
    networks: Mapping[str, NetworkKind],
    show: Callable[[Any], str],
) -> None:
    """Raise `Mismatch` unless the effects are the same, and in the same order where that matters."""

    def find_channel(effect: Effect) -> tuple[str, str, NetworkKind | None]:
        return effect.node, effect.to, networks.get(effect.name) if effect.to else None

    left = list(actual)
    for effect in expected:
        channel = find_channel(effect)
        same = [one for one in left if find_channel(one) == channel]
        if effect in same[: None if channel[-1] is NetworkKind.UNORDERED else 1]:
            left.remove(effect)
    if left or len(actual) != len(expected):
        spec, code = _render_effects(expected, show), _render_effects(actual, show)
        raise Mismatch(f"spec: {spec}\ncode: {code}")


def compare_variable(
    reading: Reading, wanted: Any, initial: Callable[[], Any], show: Callable[[Any], str]
) -> None:
    """Raise `Mismatch` unless a variable has the wanted value. A key that a map lacks has its initial one."""
    node, variable, found = reading
    of = find_type(variable)
    if isinstance(of, t.Map) and not t.is_partial(of) and isinstance(found, dict):
        found = initial() | found
    if isinstance(of, t.Bag) and isinstance(found, tuple):
        wanted, found = sorted(wanted, key=repr), sorted(found, key=repr)
    if found != wanted:
        name = f"{node.name}.{variable.short_name}"
        raise Mismatch(f"spec: {name} is {show(wanted)}\ncode: {name} is {show(found)}")


def _render_effects(effects: Sequence[Effect], show: Callable[[Any], str]) -> str:
    """List the messages before the events, since their order among each other is not compared."""
    ordered = sorted(effects, key=lambda one: not one.to)
    return "; ".join(_render_effect(one, show) for one in ordered) or "nothing"


def _render_effect(effect: Effect, show: Callable[[Any], str]) -> str:
    content = f"{effect.name}({render_arguments(effect.fields, show)})"
    if effect.to:
        return f"{effect.node} sends {content} to {effect.to}"
    return f"{effect.node} emits {content}"
