"""What a test needs to know of a step: its arguments, its choices, and the messages and events in it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from dsmc.backends import acting
from dsmc.backends.python.events import (
    CHOICE,
    INTERNAL_CHOICE,
    STARTS,
    Chosen,
    Emitted,
    Event,
    MessageEvent,
    NodeEvent,
    TypedValue,
)
from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.drive.adapter import NodeOutput, SpecNode
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import DUE, is_own, written
from dsmc.ir.show import show
from dsmc.ir.system import Action, System
from dsmc.ir.traversal import rewrite_block
from dsmc.ir.width import is_wide_domain

#: The text of the mark of a choice between branches.
EITHER = "either"
_MESSAGE_EVENTS = ("send", "receive", "lose", "drop", "duplicate")

Encoder = Callable[[t.Type, t.Value], Any]


def mark_choices(system: System) -> System:
    """Return the system with a mark for the outcome of each `pick` and `either` of the spec."""

    def mark(statement: s.Statement) -> s.Block:
        match statement:
            case s.Pick(name, of) if not is_own(name):
                return statement, s.Mark(CHOICE, (x.Local(name, of),), written(name))
            case s.Pick(name, of, domain) if is_wide_domain(domain):
                return statement, s.Mark(INTERNAL_CHOICE, (x.Local(name, of),), written(name))
            case s.Choose(branches) if statement.span.text.startswith(EITHER):
                marked = tuple(
                    (s.Mark(CHOICE, (x.number(number),), EITHER), *branch)
                    for number, branch in enumerate(branches)
                )
                return (replace(statement, branches=marked),)
        return (statement,)

    actions = tuple(
        replace(action, body=rewrite_block(action.body, mark)) for action in system.actions
    )
    return replace(system, init=rewrite_block(system.init, mark), actions=actions)


def list_acting(system: System, action: Action, labels: Sequence[t.Value]) -> Sequence[int]:
    """Return the ordinals of the nodes that a step belongs to: one, none, or all that an outage stops."""
    role = next((role for role in system.roles if role.name == action.origin.role), None)
    if role is None:
        return ()
    names = [name for name, _ in acting.labels(action)]
    if action.origin.node in names:
        index_in_role = labels[names.index(action.origin.node)]
        return [role.first + index_in_role]
    if not action.origin.fault:
        return ()
    by_name = {role.name: role for role in system.roles}
    struck = (by_name[name] for name in action.origin.struck_roles)
    return [role.first + index for role in struck for index in range(role.size)]


def list_step_nodes(system: System, step: TracedStep) -> Sequence[int]:
    """Like `list_acting`, for a decoded step."""
    return list_acting(system, step.action, [value for _, value, _ in step.labels])


def list_arguments(step: TracedStep, encode: Encoder) -> dict[str, Any]:
    """Return the parameters of the step's action, and the names that its pattern binds."""
    return {
        written(name): encode(of, value)
        for name, value, of in step.labels
        if name != step.action.origin.node and not is_own(name)
    }


def list_choices(events: Sequence[Event], encode: Encoder) -> list[dict[str, Any]]:
    """Return the name and the value of each choice, in order."""
    choices = (event for event in Chosen.among(events) if event.kind == CHOICE)
    return [{"name": choice.text, "value": encode(choice.type, choice.value)} for choice in choices]


def describe_events(
    events: Sequence[Event], system: System, encode: Encoder
) -> Iterator[dict[str, Any]]:
    """Yield what happens to messages, and the emitted events."""

    def encode_fields(fields: Iterable[tuple[str, TypedValue]]) -> dict[str, Any]:
        return {name: encode(*field) for name, field in fields if name != DUE}

    for event in events:
        if isinstance(event, MessageEvent) and event.kind in _MESSAGE_EVENTS:
            yield {
                "kind": event.kind,
                "name": event.name,
                "from": show(event.node_type, event.sender),
                "to": show(event.node_type, event.receiver),
                "fields": encode_fields(event.fields.items()),
            }
        elif isinstance(event, Emitted):
            declared = next(known for known in system.events if known.name == event.text)
            names = [name for name, _ in declared.fields]
            node = show(*event.node)
            fields = encode_fields(zip(names, event.fields, strict=True))
            yield {"kind": s.EMIT, "name": event.text, "node": node, "fields": fields}


def make_effect(description: dict[str, Any]) -> NodeOutput:
    """Return the message or event that `describe_events` has yielded."""
    node = description.get("node") or description["from"]
    return NodeOutput(node, description.get("to", ""), description["name"], description["fields"])


def locate(event: Event) -> int:
    """Return the ordinal of the node at which a probe's event happens."""
    assert isinstance(event, NodeEvent)
    return event.ordinal


def split_start(events: Sequence[Event], nodes: Sequence[SpecNode]) -> dict[SpecNode, list[Event]]:
    """Return the events of each node's `start` blocks. The last node is the top level."""
    parts: dict[SpecNode, list[Event]] = defaultdict(list)
    node = nodes[-1]
    for event in events:
        if event.kind == STARTS:
            node = nodes[locate(event)]
        parts[node].append(event)
    return parts
