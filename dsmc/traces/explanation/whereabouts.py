"""Finds where a broadcast has ended up that a node has not delivered.

Example: after `b.send(1); send Publish(1) to Broker`, the broker stores the 1 and later sends
`Dispatch(1)`. That message may still be in flight, or its receiver may have put the 1 into a buffer.

The broadcast is recognised by its value. A coincidence can therefore add a message or a variable to a
report, which therefore only states their contents.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.traces.record.causality import find_future
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.data import Change, Message, TraceData
from dsmc.traces.record.events import Entry
from dsmc.traces.record.locations import describe_value, locate
from dsmc.traces.record.phrases import list_terms


class Whereabouts(NamedTuple):
    """The messages in flight that carry a broadcast, and the final values of the buffers that hold it."""

    in_flight: tuple[int, ...] = ()
    buffers: tuple[Change, ...] = ()


def find_whereabouts(trace: TraceData, send: Entry, destination: int | None) -> Whereabouts:
    """Return how far a broadcast has come on its way to a lane. None stands for any worker of a pool."""
    future = [] if send.lane is None else find_future(trace, (send.step, send.lane))
    if not future:
        return Whereabouts()
    payload = _find_payload(send, future)
    carriers = list(_list_carriers(future, payload))

    last_hop = [message for message in carriers if message.receiver == destination]
    if not last_hop:
        # It has stopped at another node, or has taken the wrong way. An acknowledgement leads back.
        senders = {message.source for message in carriers}
        last_hop = [message for message in carriers if message.receiver not in senders]
    if not last_hop:
        last_hop = carriers[:1]

    in_flight = [message.number for message in last_hop if message.ended is None]
    buffers: list[Change] = []
    for message in last_hop:
        if message.fate == "received" and not in_flight:
            buffers += _list_buffers(trace, message, payload)
    return Whereabouts(tuple(in_flight), tuple(dict.fromkeys(buffers)))


def _find_payload(send: Entry, future: list[Message]) -> str:
    """Return the broadcast value if its sender sends that, or else the largest field of its next message."""
    value = str(send.texts[0])
    if any(_count(value, message.text) for message in future if message.source == send.lane):
        return value
    message, *parts = map(str, list_terms(future[0].text))
    return max(parts, key=len, default=message)


def _list_carriers(future: list[Message], payload: str) -> Iterator[Message]:
    """Yield the first message of each kind and link that contains a payload, and its repetitions."""
    first_texts: dict[object, str] = {}
    for message in future:
        if _count(payload, message.text):
            kind_and_link = (message.kind, message.source, message.receiver)
            if first_texts.setdefault(kind_and_link, message.text) == message.text:
                yield message


def _list_buffers(trace: TraceData, message: Message, payload: str) -> Iterator[Change]:
    """Yield the variables into which the receiver of a message puts a payload, if it stays there."""
    assert trace.execution is not None
    assert message.ended is not None
    for change in _list_handler_changes(trace, message.ended):
        place = change.place
        if place is None or change.owner != message.receiver or change.ghost:
            continue
        variable = trace.execution.system.variable(place.variable)
        if variable.is_hidden or variable.storage in HIDDEN:
            continue
        final = describe_value(trace, locate(place), len(trace.states) - 1)
        is_stored = _count(payload, change.now) > _count(payload, change.was)
        stays_in_value = is_stored and _count(payload, final.now)
        stays_as_key = _count(payload, change.name) and final.now == change.now
        if stays_in_value or stays_as_key:
            yield final


def _list_handler_changes(trace: TraceData, number: int) -> Iterator[Change]:
    """Yield the changes of a receipt, and those of its thread until that receives again."""
    receipt = trace.steps[number]
    yield from receipt.changes
    if receipt.thread is None:
        return
    for step in trace.steps[number + 1 :]:
        if (step.lane, step.thread) == (receipt.lane, receipt.thread):
            if step.received:
                return
            yield from step.changes


def _count(payload: str, text: str) -> int:
    """Return how many of the values in a text, at any depth, are the payload."""
    return sum(str(term) == payload for term in list_terms(text))
