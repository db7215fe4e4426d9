"""What a process knows of the message that it waits for."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate, members
from dsmc.ir.faults import SLOW
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Action, System
from dsmc.traces.explanation.queues import Queue, list_queues
from dsmc.traces.explanation.why import Names
from dsmc.traces.record.changes import list_quorum_counts, read_status
from dsmc.traces.record.phrases import fill, join, join_with_and, quote
from dsmc.traces.record.terms import Shown


def awaited(system: System, world: World, action: Action, role: t.Role, names: Names) -> str:
    """Why an action that takes a message does not: none is on its way, or none that fits."""
    kind, lane = action.origin.receives, role.first + names[action.origin.node]
    is_slow = read_status(system, world.state, SLOW).get(lane)
    outcome = "the node is slow" if is_slow else "cannot be received"
    places = [
        _locate(kind, q, outcome) for q in list_queues(system, world, lane) if kind in q.kinds
    ]
    receivers = sorted(set(_list_receivers(system, world, kind)))
    if lane in receivers:
        return join("; ", places) or f"`{kind}` is in flight, but {outcome}"
    own, *others = (Shown(t.NodeId(system.roles), one) for one in (lane, *receivers))
    if others:
        return fill("no `{}` is in flight to {}, only to {}", kind, own, join_with_and(others))
    return f"no `{kind}` is in flight"


def _locate(kind: str, queue: Queue, outcome: str) -> str:
    head, sender = quote(queue.texts[0]), queue.sender
    if queue.kinds[0] == kind:
        return fill("{} is at the head of the queue from {}, but {}", head, sender, outcome)
    return fill("`{}` is stuck behind {}, the head of the queue from {}", kind, head, sender)


def _list_receivers(system: System, world: World, kind: str) -> Iterator[int]:
    """Yield the lanes to which a message of a kind is in flight."""
    for bag in map(system.variable, system.channels):
        if bag.subject == kind and isinstance(bag.type, t.Bag):
            assert isinstance(bag.type.of, t.Record)
            to = t.field_types(bag.type.of, 0)[1]
            first = to.first if isinstance(to, t.Role) else 0
            yield from (first + one[2] for one in members(bag.type, world.state[bag.name]))
    for lane in range(sum(role.size for role in system.roles)):
        yield from (lane for queue in list_queues(system, world, lane) if kind in queue.kinds)


def count_collected(system: System, world: World, action: Action, names: Names) -> int | None:
    """Return how many messages a quorum already has; None if the action collects none."""
    for count in list_quorum_counts(system, action):
        with suppress(RangeError, KeyError):
            return int(evaluate(count, world, names)) - 1  # it includes the awaited message
    return None
