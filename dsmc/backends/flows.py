"""Marks what each step of a system with backlogs drains and feeds, for the labels of its edges.

Example: a server that answers one of several copies of `Put(1)` drains the backlog of `Put(1)`, and feeds
that of `Ack(1)`. Neither need show in the state. Both code generators log these marks, in the code
that builds the liveness graph and nowhere else.

The marks follow the writes to the channels of the final system, so they stay true under a reduction
that changes the contents of messages. A missing drain only costs precision, but a missing feed could hide
a real cycle. Therefore:

1. a send feeds its message even if it merges with a copy in flight (`_mark_feeds`);
2. a write that may add a message in any other way feeds every backlog (`_only_removes`);
3. in a queue, where only the head is drained, a step that may remove the head feeds it (`_mark_dequeue`).
"""

from __future__ import annotations

from collections.abc import Container

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, read
from dsmc.ir.channels import Clear, Send, Sweep, Take, Write, classify_write, is_merge, is_queued
from dsmc.ir.ops import Op
from dsmc.ir.system import Action, Supply, System
from dsmc.ir.traversal import list_assignments, map_blocks

#: The kinds of mark. The text of the first two is a channel, and their arguments identify a message in it.
DRAINS = "drains"
FEEDS = "feeds"
DRAINS_LOSSES = "drains losses"
FEEDS_ALL = "feeds all"
_KINDS = (DRAINS, FEEDS, DRAINS_LOSSES, FEEDS_ALL)


def is_flow(statement: s.Statement) -> bool:
    """Return whether a statement is one of the marks of this module."""
    return isinstance(statement, s.Mark) and statement.kind in _KINDS


def mark_flows(action: Action, system: System) -> Action:
    """Return an action of a system with marks for the supply that it drains and the messages it sends."""
    body = (*_mark_drain(action, system), *_mark_feeds(action.body, system.channels))
    return replace(action, body=body)


def _mark_drain(action: Action, system: System) -> s.Block:
    if action.drains is None:
        return ()
    if action.drains is Supply.LOSSES:
        return (s.Mark(DRAINS_LOSSES, ()),)

    for channel in map(system.variable, system.channels):
        match channel.type, action.params, action.body:
            case t.Bag(), (message, *_), _ if message.domain == read(channel):
                return (s.Mark(DRAINS, (x.Local(message.name, message.type),), channel.name),)
            case t.Map(), _, (s.Mark("duplicate", (sender, receiver, _)), *_):
                queue = read(channel, sender, receiver)
                assert isinstance(queue.type, t.Seq)
                if _carries(queue.type, action.origin.receives):
                    head = x.Apply(Op.FIRST, (queue,), queue.type.of)
                    return (s.Mark(DRAINS, (sender, receiver, head), channel.name),)
    return ()


def _carries(queue: t.Seq, kind_name: str) -> bool:
    assert isinstance(queue.of, t.Message)
    return any(kind.name == kind_name for kind in queue.of.kinds)


def _mark_feeds(block: s.Block, channels: Container[str]) -> s.Block:
    marked: list[s.Statement] = []
    for statement in block:
        write = classify_write(statement, channels)
        is_write = isinstance(statement, s.Assign) and statement.place.base.name in channels
        if isinstance(write, Send):
            (assignment,) = list_assignments((statement,))
            marked += (_mark_send(assignment.place, write.message), statement)
        elif is_merge(statement) or (is_write and not _only_removes(write)):
            marked += (s.Mark(FEEDS_ALL, ()), statement)
        elif isinstance(statement, s.Assign) and write and is_queued(write):
            marked += (_mark_dequeue(statement.place, write), statement)
        else:
            marked.append(map_blocks(statement, lambda inner: _mark_feeds(inner, channels)))
    return tuple(marked)


def _mark_send(place: s.Place, message: x.Expr) -> s.Statement:
    if isinstance(place.type, t.Bag):
        return _feed(place, message)
    # Copies that wait behind another entry do not prolong the head. The mark without a message feeds
    # nothing that is drained, but keeps the step in the graph.
    may_join_head = apply(Op.LE, _measure(place), x.number(1))
    return s.If(may_join_head, (_feed(place, message),), (_feed(place),))


def _mark_dequeue(queue: s.Place, write: Write) -> s.Statement:
    """Once the head of a queue is gone, the next entry with its content is a new backlog."""
    assert isinstance(queue.type, t.Seq)
    may_remove_head = apply(Op.GT, _measure(queue), x.number(0))
    if isinstance(write, Take):
        may_remove_head = conj(may_remove_head, x.equal(write.chosen, x.number(0)))
    head = x.Apply(Op.FIRST, (queue.value,), queue.type.of)
    return s.If(may_remove_head, (_feed(queue, head),))


def _feed(place: s.Place, *message: x.Expr) -> s.Mark:
    """Return a mark for a message. The sender and receiver select a queue, and are in a bag's message."""
    ends = (step.key for step in place.path if isinstance(step, s.Key))
    return s.Mark(FEEDS, (*ends, *message), place.base.name)


def _measure(queue: s.Place) -> x.Expr:
    return x.Apply(Op.LEN, (queue.value,), t.Int(0, (1 << 31) - 1))


def _only_removes(write: Write | None) -> bool:
    if isinstance(write, Sweep):
        return write.only_discards
    return isinstance(write, Take | Clear)
