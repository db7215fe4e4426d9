"""The happens-before relation of a trace, along its messages."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from dsmc.traces.record.data import Message, TraceData

#: A step and a lane.
Moment = tuple[int, int]


def find_future(trace: TraceData, start: Moment) -> list[Message]:
    """Return the messages that are sent at a moment, or causally after it."""
    first_step, first_lane = start
    informed_since = {first_lane: first_step}
    future = []
    for message in trace.messages:
        if message.source not in informed_since or message.sent < informed_since[message.source]:
            continue
        future.append(message)
        if message.ended is not None and message.fate == "received":
            since = informed_since.get(message.receiver, message.ended)
            informed_since[message.receiver] = min(since, message.ended)
    return future


def list_hops(trace: TraceData, start: Moment) -> Iterator[list[Message]]:
    """Yield a node's next messages, then those that steps send on receiving one of these, and so on."""
    future = find_future(trace, start)
    sending_steps = {future[0].sent} if future else set()
    while sending_steps:
        hop = [message for message in future if message.sent in sending_steps]
        yield hop
        receipts = {
            message.ended for message in hop if message.fate == "received" and message.ended
        }
        sending_steps = receipts - sending_steps


def find_between(trace: TraceData, start: Moment, end: Moment) -> list[Message]:
    """Return the messages on all causal paths from one moment to another."""
    last_step, last_lane = end
    # For each lane, the last step from which news can still reach the end.
    deadlines = {last_lane: last_step}
    between = []
    for message in reversed(find_future(trace, start)):
        if message.fate != "received" or message.receiver not in deadlines:
            continue
        if (message.ended or 0) <= deadlines[message.receiver]:
            between.append(message)
            deadlines[message.source] = max(message.sent, deadlines.get(message.source, 0))
    return between[::-1]


def find_chain(
    trace: TraceData, start: Moment, end: Moment, weigh: Callable[[Message], int] = lambda _: 1
) -> list[Message]:
    """Return one causal path between two moments.

    It is found backwards, always along the receipt with the greatest weight, and of those the latest.
    A message with the weight 0 is never on it, so the path may fall short of the start.
    """
    _, first_lane = start
    step, lane = end
    candidates = list(filter(weigh, find_between(trace, start, end)))
    chain: list[Message] = []
    while lane != first_lane or not chain:
        at_lane = [m for m in candidates if m.receiver == lane]
        received = [m for m in at_lane if (m.ended or 0) <= step]
        if not received or (step, lane) == start:
            break
        best = max(received, key=lambda m: (weigh(m), m.ended, m.number))
        chain.append(best)
        candidates = [m for m in candidates if m.number < best.number]
        step = best.sent
        lane = best.source
    return chain[::-1]
