"""Decides whether the head of a FIFO queue may hold up a message that could otherwise be received.

Example: with `on Data when is_open` and `on Open`, the queue `[Data, Open]` is blocked for good, while
an unordered network would go on. A condition that stops the whole link, such as a partition, does no harm.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.reduce.protocol.formulas import may_block
from dsmc.reduce.protocol.network import Network, Route, Step


def may_block_queue(network: Network) -> bool:
    """Return whether a message at the head of a FIFO queue may hold up one that could be received."""
    return any(_may_hold_up_others(network, route) for route in network.routes if route.is_fifo)


def _may_hold_up_others(network: Network, route: Route) -> bool:
    """Return whether a kind of message may be stuck at the head of a queue while another is receivable.

    It is never stuck if one of its handlers accepts any content, and has a guard that is a part of the
    guard of every handler of that queue. Whenever one of those is enabled, so is this one.
    """
    queue_handlers: list[Step] = []
    for other in network.list_sharing_queue(route):
        queue_handlers += _list_handlers(network, other)

    for step in _list_handlers(network, route):
        conditions = set(x.conjuncts(step.guard)) - {x.TRUE}
        is_weakest = all(
            conditions.issubset(x.conjuncts(other_handler.guard))
            for other_handler in queue_handlers
        )
        if is_weakest and _takes_any_content(step, route):
            return False
    return True


def _list_handlers(network: Network, route: Route) -> list[Step]:
    """Return the steps that receive a kind of message, apart from faults, which resolve no deadlock."""
    return [step for step in network.deliveries(route) if step.action.origin.kind.is_work]


def _takes_any_content(step: Step, route: Route) -> bool:
    """Return whether only its guard can disable a delivery, and that ignores the message's fields."""
    reads_fields = any(part in route.field_locals for part in x.walk(step.guard))
    return step.consumes and not (reads_fields or step.params or may_block(step.body))
