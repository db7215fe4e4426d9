"""Delivers notifications in the step that sends them.

A *notification* is a message whose handler only records something for the properties. Example: with
`on Ack(id) { acked += id }`, each `Ack` may be in flight or delivered, which doubles the states. The
reduced system runs ahead by all notifications that are in flight or were lost.

Every violation or witness has a counterpart in it, provided that the message has one handler, and:

1. the handler is always enabled and deterministic (`_is_unconditional`);
2. it sends nothing, and shares no changing variable with another step (`_is_isolated`);
3. it never undoes a violation or a witness (`_keeps_decided`);
4. it has no range error, two deliveries commute, and a repeated one changes nothing
   (`_ignores_order_and_repetition`);
5. the sending step cannot leave the states of `explore while` (`_may_leave_constraint`).

The argument is in docs/design/protocol-reductions.md, "Notifications".
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import of_property
from dsmc.ir.build import picks, ranging
from dsmc.ir.names import own
from dsmc.ir.simplify import simplify_block
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.fusion import embed, replace_sends
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: The statements that neither choose, block nor assert.
_DETERMINISTIC = (s.Assign, s.Let, s.If, s.For, s.Scoped, s.Leave, s.Mark)


def find_notifications(network: Network, prover: Prover) -> Iterator[Step]:
    """Yield the handlers that can run in the very step that sends their message.

    Such a handler only records something for the properties, as `on Ack(id) { acked += id }` does. No
    other step can tell when it ran, and running it early hides no violation.
    """
    properties = network.system.properties
    for route in network.routes:
        deliveries = network.deliveries(route)
        if len(deliveries) != 1:
            continue
        (handler,) = deliveries
        if (
            _is_unconditional(network, route, handler)
            and _is_isolated(network, handler)
            and all(_keeps_decided(network, prover, handler, prop) for prop in properties)
            and _ignores_order_and_repetition(prover, handler)
        ):
            yield handler


def deliver_at_once(
    network: Network, deliveries: Sequence[Step], action: y.Action
) -> tuple[y.Action, set[str]]:
    """Replace each send in an action by the code of its handler, if that is one of the `deliveries`.

    Return the new action, and the names of the handlers that were inlined.
    """
    only_moves_messages = action.name in network.transport  # it is a fault, such as duplication
    if not deliveries or only_moves_messages or _may_leave_constraint(network, action):
        return action, set()

    inlined: set[str] = set()
    copy_numbers = itertools.count()

    def inline_handler(message: Envelope, send: s.Statement) -> s.Block:
        for handler in deliveries:
            if handler.route and handler.route.carries(message) == x.TRUE:
                inlined.add(handler.action.name)
                suffix = own(f".notified{next(copy_numbers)}")
                arguments = handler.route.bind(message)
                lets = (s.Let(name + suffix, value) for name, value in arguments.items())
                return simplify_block((*lets, _copy_body(handler, suffix)))
        return (send,)

    body = replace_sends(network, action.body, inline_handler)
    return replace(action, body=body), inlined


def _may_leave_constraint(network: Network, action: y.Action) -> bool:
    """Return whether an action may falsify `explore while`. Nothing would be delivered after that."""
    return bool(s.assigned(action.body) & network.reads(network.system.within))


def _is_unconditional(network: Network, route: Route, handler: Step) -> bool:
    """Return whether the message can always be received, in exactly one way."""
    if handler.params or handler.guard != x.TRUE:
        return False
    if handler.action.name in network.fired:
        return False  # a property needs it as a step of its own
    if route.is_fifo:
        shares_queue = len(network.list_sharing_queue(route)) > 1
        if shares_queue or not handler.consumes:
            return False  # another message could stay ahead of this one
    return all(isinstance(statement, _DETERMINISTIC) for statement in s.walk(handler.body))


def _is_isolated(network: Network, handler: Step) -> bool:
    """Return whether a handler sends nothing, and shares no changing variable with another step.

    It then commutes with every step, so only the properties can tell when it has run.
    """
    if not handler.writes:
        return False  # there is nothing to record: such a message is simply dead

    other_steps = [step for step in network.steps if step is not handler]
    used = handler.writes | network.reads(*evaluated(handler.body))
    if used.intersection(network.system.channels):
        return False  # it sends a message, or looks at those in flight
    if any(used & step.writes for step in other_steps):
        return False

    evaluated_elsewhere = [network.system.within]  # the condition of `explore while`
    for step in other_steps:
        evaluated_elsewhere += evaluated(step.block)
    return handler.writes.isdisjoint(network.reads(*evaluated_elsewhere))


def _keeps_decided(network: Network, prover: Prover, handler: Step, prop: y.Property) -> bool:
    """Return whether a state that violates or witnesses the property still does after the handler.

    The reduced system runs the handler early, so it skips the states in which the message is in flight. A
    violation in one of those must still show afterwards.
    """
    if handler.writes.isdisjoint(network.reads(*of_property(prop))):
        return True  # the property reads nothing that the handler writes
    match prop:
        case y.Invariant(_, condition) | y.Quiescent(_, condition) | y.NoDeadlock(_, condition):
            return prover.proves_stable(x.negation(condition), [handler.block])
        case y.Reachable(_, goal):
            return prover.proves_stable(goal, [handler.block])
    return False


def _ignores_order_and_repetition(prover: Prover, handler: Step) -> bool:
    """Return whether the deliveries of any two messages commute, and each is idempotent.

    The result of handling some messages then depends neither on their order nor on duplicates.
    """
    # Pick two arbitrary messages, and make a copy of the handler for each. Suffixes keep them apart.
    suffixes = (own(".first"), own(".second"))
    message_parts: list[x.Local] = []
    for suffix in suffixes:
        message_parts += (replace(part, name=part.name + suffix) for part in handler.locals)
    choose_messages = picks(map(ranging, message_parts))
    first, second = (_copy_body(handler, suffix) for suffix in suffixes)

    def are_equivalent(left: s.Block, right: s.Block) -> bool:
        return prover.proves_equivalent((*choose_messages, *left), (*choose_messages, *right))

    commute = are_equivalent((first, second), (second, first))
    return commute and are_equivalent((first, first), (first,))


def _copy_body(handler: Step, suffix: str) -> s.Statement:
    """Return the body as one statement, with a suffix on its local names and labels."""
    free_names = (local.name for local in handler.locals)
    return s.Scoped(own("handler") + suffix, embed(handler.body, suffix, free_names))
