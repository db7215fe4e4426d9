"""What a test needs to know of a step: its arguments, its choices, and the messages and events in it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from dsmc.analyses.testgen.adapter import Effect, SpecNode
from dsmc.analyses.testgen.probes import STARTS
from dsmc.backends import acting
from dsmc.backends.python.machine import Event, TracedStep
from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import DUE, is_own, written
from dsmc.ir.show import show
from dsmc.ir.system import Action, System
from dsmc.ir.width import is_wide_domain

#: The kind of the mark of a choice. Its text is the name that a `pick` binds, or `EITHER`.
CHOICE, EITHER = "choice", "either"
#: The kind of the mark of a wide choice that the spec has no `pick` for, such as an initial value.
INTERNAL_CHOICE = "internal choice"
_MESSAGE_EVENTS = ("send", "receive", "lose", "drop", "duplicate")

Encoder = Callable[[t.Type, t.Value], Any]


def mark_choices(system: System) -> System:
    """Return the system with a mark for the outcome of each `pick` and `either` of the spec."""

    def rewrite(block: s.Block) -> s.Block:
        return tuple(new for old in block for new in mark(s.map_parts(old, lambda e: e, rewrite)))

    def mark(statement: s.Statement) -> s.Block:
        match statement:
            case s.Pick(name, of) if not is_own(name):
                return statement, s.Mark(CHOICE, (x.Local(name, of),), written(name))
            case s.Pick(name, of, domain) if is_wide_domain(domain):
                return statement, s.Mark(INTERNAL_CHOICE, (x.Local(name, of),), written(name))
            case s.Choose(branches) if statement.span.text.startswith(EITHER):
                marks = (s.Mark(CHOICE, (x.number(n),), EITHER) for n in range(len(branches)))
                marked = tuple((one, *body) for one, body in zip(marks, branches, strict=True))
                return (replace(statement, branches=marked),)
        return (statement,)

    actions = tuple(replace(action, body=rewrite(action.body)) for action in system.actions)
    return replace(system, init=rewrite(system.init), actions=actions)


def list_acting(system: System, action: Action, labels: Sequence[t.Value]) -> Sequence[int]:
    """Return the ordinals of the nodes that a step belongs to: one, none, or a role in an outage."""
    role = next((role for role in system.roles if role.name == action.origin.role), None)
    names = [name for name, _ in acting.labels(action)]
    if role and action.origin.node in names:
        return [role.first + labels[names.index(action.origin.node)]]
    return range(role.first, role.first + role.size) if role and action.origin.fault else ()


def list_arguments(step: TracedStep, encode: Encoder) -> dict[str, Any]:
    """Return the parameters of the step's action, and the names that its pattern binds."""
    return {
        written(name): encode(of, value)
        for name, value, of in step.labels
        if name != step.action.origin.node and not is_own(name)
    }


def list_choices(events: Sequence[Event], encode: Encoder) -> list[dict[str, Any]]:
    """Return the name and the value of each choice, in order."""
    choices = (event for event in events if event.kind == CHOICE)
    return [{"name": one.text, "value": encode(one.types[0], one.values[0])} for one in choices]


def describe_events(
    events: Sequence[Event], system: System, encode: Encoder
) -> Iterator[dict[str, Any]]:
    """Yield what happens to messages, and the emitted events."""

    def name_values(fields: Sequence[tuple[str, t.Type]], values: Sequence[t.Value]) -> Any:
        pairs = zip(fields, values, strict=True)
        return {name: encode(of, value) for (name, of), value in pairs if name != DUE}

    for event in events:
        if event.kind in _MESSAGE_EVENTS and event.types:
            messages, (case, *values) = event.types[2], event.values[2]
            assert isinstance(messages, t.Message)
            kind = messages.kinds[case]
            sender, receiver = map(show, event.types[:2], event.values[:2])
            ends, fields = {"from": sender, "to": receiver}, name_values(kind.fields, values)
            yield {"kind": event.kind, "name": kind.name, **ends, "fields": fields}
        elif event.kind == s.EMIT:
            declared = next(one for one in system.events if one.name == event.text)
            node = show(event.types[0], event.values[0])
            fields = name_values(declared.fields, event.values[1:])
            yield {"kind": s.EMIT, "name": event.text, "node": node, "fields": fields}


def make_effect(description: dict[str, Any]) -> Effect:
    """Return the message or event that `describe_events` has yielded."""
    node = description.get("node") or description["from"]
    return Effect(node, description.get("to", ""), description["name"], description["fields"])


def locate(event: Event) -> int:
    """Return the ordinal of the node at which a probe's event happens."""
    role = event.types[0]
    assert isinstance(role, t.Role)
    return int(role.first + event.values[0])


def split_start(events: Sequence[Event], nodes: Sequence[SpecNode]) -> dict[SpecNode, list[Event]]:
    """Return the events of each node's `start` blocks. The last node is the top level."""
    parts: dict[SpecNode, list[Event]] = defaultdict(list)
    node = nodes[-1]
    for event in events:
        if event.kind == STARTS:
            node = nodes[locate(event)]
        parts[node].append(event)
    return parts
