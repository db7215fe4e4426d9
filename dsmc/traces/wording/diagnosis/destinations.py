"""Recognises a violated order that comes only from a `send` event without its destinations.

Example: a server records `b.send(p)`, and then sends `p` to two of three members. Without `to:`, all three
are destinations. So the third violates a total order with the first message that it does get.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.python.events import Recorded
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_enclosing, join_lines, list_siblings
from dsmc.histories.model import Value
from dsmc.histories.naming import Breach
from dsmc.traces.record.causality import list_hops
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.events import Entry
from dsmc.traces.record.marks import find_mark
from dsmc.traces.record.phrases import fill, join_with_and

_ADVICE = "{} was sent to {}, but never to {}; if that is intended, name its destinations: `{}`"


def advise_on_destinations(trace: TraceData, breach: Breach, entries: Sequence[Entry]) -> str:
    """Return the event to write, if the node that lacks a message in a breach was never sent it."""
    sends = {entry.value: entry for entry in entries if entry.method == "send"}
    for node, message in _list_lacking(breach, entries):
        send = sends.get(message)
        lane = next((number for number, lane in enumerate(trace.lanes) if lane.name == node), None)
        if send is None or lane is None or len(send.args) > 1:
            continue
        receivers = _list_receivers(trace, send, trace.lanes[lane].role)
        if receivers and lane not in receivers and lane != send.lane:
            names = join_with_and([trace.lanes[receiver].name for receiver in receivers])
            return fill(_ADVICE, send.texts[0], names, str(node), _write_event(trace, send))
    return ""


def _list_lacking(breach: Breach, entries: Sequence[Entry]) -> list[tuple[Value, Value]]:
    """Return each node and message such that the order is violated because the node has skipped it."""
    if breach.absent is not None:
        node, _ = breach.absent
        return [(node, message) for message in breach.awaited]
    if breach.name != "order disagreement":
        return []
    deliveries = [(entry.node, entry.value) for entry in entries if entry.method == "deliver"]
    cited = [
        (node, value) for node, value in deliveries if (node, "deliver", value) in breach.cited
    ]
    return [
        (node, value) for node, _ in cited for _, value in cited if (node, value) not in deliveries
    ]


def _list_receivers(trace: TraceData, send: Entry, role: str) -> list[int]:
    """Return the nodes of a role to which a broadcast is sent or passed on."""
    if send.lane is None:
        return []
    hops = list_hops(trace, (send.step, send.lane))
    receivers = {message.receiver for hop in hops for message in hop}
    return sorted(lane for lane in receivers if trace.lanes[lane].role == role)


def _write_event(trace: TraceData, send: Entry) -> str:
    """Return the statement of a `send` event, with the destinations of the broadcast beside it."""
    assert trace.execution is not None
    taken = trace.execution.steps[send.step - 1]
    name = f"{send.history}.send"
    event = next(event for event in Recorded.among(taken.events) if event.text == name)
    statement = find_enclosing(find_mark(taken.action, event).span)

    broadcasts = [other for other in list_siblings(statement) if isinstance(other, ast.Broadcast)]
    destinations = join_lines(broadcasts[0].to.span) if len(broadcasts) == 1 else "NODES"
    unclosed = statement._replace(end=statement.end - 1)
    return fill("{}, to: {})", join_lines(unclosed), destinations)
