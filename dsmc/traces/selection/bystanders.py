"""Finds the nodes that a picture can leave out, because the violation does not depend on them."""

from __future__ import annotations

from collections.abc import Collection

from dsmc.base.graphs import find_reachable
from dsmc.traces.record.components import is_operation
from dsmc.traces.record.data import Message, TraceData
from dsmc.traces.record.graph import UNRELATED


def find_bystanders(trace: TraceData, kept: Collection[int]) -> set[int]:
    """Return the steps of these nodes, and the steps that only answer them. No `kept` step is one."""
    steps = [step for step in trace.explained if step.lane is not None and not step.is_server_step]
    unrelated = {step.number for step in steps if step.distance >= UNRELATED and not step.fault}
    unrelated.difference_update(kept)
    needed = {step.lane for step in steps if step.number not in unrelated}
    if not needed or trace.verdict != "violated":
        return set()

    # The error may be that a node does nothing. So one that gets a message or has state of the
    # property is a bystander only beside a node of its role that matters.
    messages = [m for m in trace.messages if not is_operation(trace, m)]
    involved = {m.receiver for m in messages} | {change.owner for change in trace.relevant}
    roles = {lane.role for number, lane in enumerate(trace.lanes) if number in needed}
    for number, lane in enumerate(trace.lanes):
        if number in involved and lane.role not in roles:
            needed.add(number)

    askers = {}  # by the step that only answers them
    for message in messages:
        is_missing = message.fate != "received" and message.number not in trace.unrelated
        if is_missing or message.ended == message.sent or message.copy_of is not None:
            needed |= {message.source, message.receiver}
        elif message.ended in unrelated and _is_only_answered(trace, message):
            askers[message.ended] = message.source

    # Every other arrow into a drawn lane must start at one.
    messages = [m for m in messages if m.ended not in askers]
    needed = find_reachable(needed, lambda lane: (m.source for m in messages if m.receiver == lane))

    bystanders = {step.number for step in steps if step.lane not in needed}
    return bystanders | {number for number, asker in askers.items() if asker not in needed}


def _is_only_answered(trace: TraceData, request: Message) -> bool:
    step = trace.steps[request.ended or 0]
    receivers = {trace.message(number).receiver for number in step.sent}
    return receivers == {request.source} and not (step.thread or step.changes)
