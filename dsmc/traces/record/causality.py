"""The happens-before relation of a trace, along its messages."""

from __future__ import annotations

from dsmc.traces.record.data import Message, TraceData

#: A step and a lane.
Moment = tuple[int, int]


def find_future(trace: TraceData, start: Moment) -> list[Message]:
    """The messages whose sending happens at or after a moment, causally."""
    reached, found = {start[1]: start[0]}, []
    for m in trace.messages:
        if reached.get(m.source, m.sent + 1) <= m.sent:
            found.append(m)
            if m.ended is not None and m.fate == "received":
                reached[m.receiver] = min(m.ended, reached.get(m.receiver, m.ended))
    return found


def find_between(trace: TraceData, start: Moment, end: Moment) -> list[Message]:
    """The messages on all causal paths from one moment to another."""
    informs, found = {end[1]: end[0]}, []
    for m in reversed(find_future(trace, start)):
        if m.fate == "received" and (m.ended or 0) <= informs.get(m.receiver, -1):
            found.append(m)
            informs[m.source] = max(m.sent, informs.get(m.source, m.sent))
    return found[::-1]


def find_chain(trace: TraceData, start: Moment, end: Moment) -> list[Message]:
    """One causal path between two moments: backwards, always along the latest receipt."""
    candidates, chain = find_between(trace, start, end), list[Message]()
    step, lane = end
    while lane != start[1] or not chain:
        received = [m for m in candidates if m.receiver == lane and (m.ended or 0) <= step]
        if not received or (lane == start[1] and step == start[0]):
            break
        last = max(received, key=lambda m: (m.ended, m.number))
        chain.append(last)
        candidates = [m for m in candidates if m.number < last.number]
        step, lane = last.sent, last.source
    return chain[::-1]
