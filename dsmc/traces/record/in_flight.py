"""Reads the messages in flight from the value of a channel."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.backends.python.events import MessageEvent
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.types import Value


def list_kinds(variable: y.Variable) -> list[str]:
    """Return the kinds of message that a channel can hold."""
    match variable.type:
        case t.Map(_, t.Map(_, t.Seq(t.Message(kinds)))):
            return [kind.name for kind in kinds]
    return [variable.subject]


def list_in_flight(variable: y.Variable, channel: Value) -> Iterator[MessageEvent]:
    """Yield the messages of a channel in the form of their events."""
    match variable.type:
        case t.Bag(t.Record(_, ((_, senders), (_, receivers), *fields))):  # unordered
            kind = t.Message((t.MessageKind(variable.subject, tuple(fields)),))
            for _, sender, receiver, *content in channel:
                link = get_first_lane(senders) + sender, get_first_lane(receivers) + receiver
                yield MessageEvent("", (*link, (0, *content)), (senders, receivers, kind))
        case t.Map(nodes, t.Map(_, t.Seq(messages))):  # a queue for each link
            for sender, queues in enumerate(channel):
                for receiver, queue in enumerate(queues):
                    for message in queue:
                        yield MessageEvent(
                            "", (sender, receiver, message), (nodes, nodes, messages)
                        )


def get_first_lane(node_type: t.Type) -> int:
    """Return the number, among all nodes, of the node that a type numbers 0."""
    return node_type.first if isinstance(node_type, t.Role) else 0
