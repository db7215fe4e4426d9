"""What a process knows of the message that it waits for."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import status_of
from dsmc.ir.evaluate import World, convert, evaluate, members
from dsmc.ir.faults import SLOW
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Action, System
from dsmc.ir.types import Value
from dsmc.traces.explanation.queues import Queue, list_queues
from dsmc.traces.record.changes import list_quorum_counts
from dsmc.traces.record.phrases import fill, join, quote

Names = dict[str, Value]


def awaited(system: System, world: World, action: Action, role: t.Role, names: Names) -> str:
    """Why an action that takes a message does not: none is on its way, or none that fits."""
    kind = action.origin.receives
    count = _on_the_way(world, action, role, names)
    outcome = (
        "the node is slow"
        if is_slow(world.state, role, names[action.origin.node])
        else "cannot be received"
    )
    if count is None:
        queues = list_queues(system, world, role.first + names[action.origin.node])
        places = [_locate(kind, queue, outcome) for queue in queues if kind in queue.kinds]
        return join("; ", places) or f"no `{kind}` is in flight"
    return f"`{kind}` is in flight, but {outcome}" if count else f"no `{kind}` is in flight"


def is_slow(state: Mapping[str, Value], role: t.Role, node: int) -> bool:
    """Has a node become slow, so that it need not take the steps that it could?"""
    flags = state.get(status_of(role, SLOW).name)
    return bool(flags and flags[node])


def _locate(kind: str, queue: Queue, outcome: str) -> str:
    head, sender = quote(queue.texts[0]), queue.sender
    if queue.kinds[0] == kind:
        return fill("{} is at the head of the queue from {}, but {}", head, sender, outcome)
    return fill("`{}` is stuck behind {}, the head of the queue from {}", kind, head, sender)


def _on_the_way(world: World, action: Action, role: t.Role, names: Names) -> int | None:
    """How many messages of the kind are in flight to the node; None if they are in no bag."""
    bag = next((p for p in action.params if isinstance(p.type, t.Record)), None)
    if bag is None or not isinstance(bag.domain, x.Global):
        return None
    assert isinstance(bag.type, t.Record)
    to = t.field_types(bag.type, 0)[1]
    found = members(bag.domain.type, world.state[bag.domain.name])
    return sum(_is_node(message[2], to, role, names[action.origin.node]) for message in found)


def _is_node(node: Value, of: t.Type, role: t.Role, me: Value) -> bool:
    try:
        return bool(convert(node, of, role) == me)
    except RangeError:
        return False


def count_collected(system: System, world: World, action: Action, names: Names) -> int | None:
    """Return how many messages a quorum already has; None if the action collects none."""
    for count in list_quorum_counts(system, action):
        with suppress(RangeError, KeyError):
            return int(evaluate(count, world, names)) - 1  # it includes the awaited message
    return None
