"""Resets the fields that no handler reads in a message whose round is over.

Example: `on Ask(t, v) { if t < term { reply Stale; return } ... }` answers every old `Ask` alike. Such a
message must stay in flight, but it can become `Ask(0, 0)`, which merges states.

A message is *old* once the round of its tag is past, and it then stays old. Giving one of its fields a fixed
*blank* value preserves every verdict, provided that:

1. every delivery of an old message does the same with the blank (`_is_ignored`);
2. no loss or duplication depends on the fields (`_do_faults_read_fields`);
3. the field does not decide whether another reduction discards the message (`find_blanks`);
4. equal messages are not merged, since a blank makes more of them equal (`find_blanks`);
5. the message is still old afterwards, and the blank keeps every symmetry (`_choose_blank`).
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import (
    conj,
    default,
    exists,
    implies,
)
from dsmc.ir.channels import build_sweep
from dsmc.ir.names import own
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.formulas import (
    evaluated,
    inline_aliases,
)
from dsmc.reduce.protocol.network import Envelope, Network, Route
from dsmc.reduce.rounds.clocks import list_fields
from dsmc.reduce.rounds.forget import is_resettable, list_operands
from dsmc.reduce.rounds.order import Order

#: An element of a bag begins with the sender and the receiver.
_FIRST_CONTENT_FIELD = 2


class Blank(Frozen):
    """Once a message on a route `is_old`, it may as well have these `values` in its fields."""

    route: Route
    is_old: x.Expr
    values: tuple[x.Expr, ...]


def find_blanks(
    network: Network,
    order: Order,
    dead: Mapping[Route, x.Expr],
    skipped: Collection[Route],
    unstored: Mapping[Route, x.Expr],
) -> Iterator[Blank]:
    """Yield, for each kind of message, the fields that no handler reads once its round is over.

    Those fields can get a fixed *blank* value, which merges states. The `skipped` routes are left alone.

    `dead` and `unstored` give the conditions under which other reductions discard a message on a route. A
    dead message needs no blank. An unstored one still has an effect, so the fields that its condition reads
    must keep their values.
    """
    for route, tags in order.closure.tags.items():
        # Find a field that gives the round of the message (see `tags`).
        tag = next((tag for tag in tags if tag in list_fields(route)), None)
        if tag is None or route in skipped:
            continue
        # Where equal messages merge, blanks would merge more of them, and so lose deliveries.
        if route.channel.name in network.merging or _do_faults_read_fields(network, route):
            continue
        is_old = order.is_past(tag)
        if order.prover.proves(implies(is_old, dead.get(route, x.FALSE))):
            continue  # no old message stays in flight

        discard_inputs = x.free_names(unstored.get(route, x.FALSE))
        values: list[x.Expr] = list(route.field_locals)
        for index, field in enumerate(route.field_locals):
            blank = _choose_blank(field, tag)
            if blank is None or field.name in discard_inputs:
                continue
            if _is_ignored(network, order, route, is_old, {field.name: blank}):
                values[index] = blank
        if tuple(values) != route.field_locals:
            yield Blank(route, is_old, tuple(values))


def _do_faults_read_fields(network: Network, route: Route) -> bool:
    """Return whether the condition of a loss or duplication may read the content of a route's messages."""
    parts: list[x.Expr] = []
    for step in network.steps:
        is_network_fault = step.action.name in network.transport
        if is_network_fault and route.channel.name in step.writes:
            for condition in evaluated(step.head):
                parts += x.walk(condition)
    return any(isinstance(part, x.Field) and part.index >= _FIRST_CONTENT_FIELD for part in parts)


def _choose_blank(field: x.Local, tag: x.Expr) -> x.Expr | None:
    """Return the fixed value for an unread field of a message from a past round, or None if none is safe.

    `tag` is the part of the message that gives its round. The value must keep that round in the past, and
    must treat all nodes alike.
    """
    if not is_resettable(field.type):
        return None
    if isinstance(field.type, t.Int):
        return x.Lit(field.type.low, field.type)  # if this is the tag, the lowest round is past too
    if field.name in x.free_names(tag):
        return None  # the default of a ballot need not have the lowest round
    return default(field.type)


def _is_ignored(
    network: Network, order: Order, route: Route, is_old: x.Expr, blanks: Mapping[str, x.Expr]
) -> bool:
    """Return whether every delivery of an old message does the same if some fields are replaced.

    `blanks` gives the new values, by the names of the fields. The solver proves that each statement which
    an old message can reach has the same operands with them. By induction, both runs then take one path.
    """

    def is_unaffected(expr: x.Expr) -> x.Expr:
        blanked = x.substitute(expr, blanks)
        return x.TRUE if blanked == expr else x.equal(expr, blanked)

    for delivery in network.deliveries(route):
        # A `let` that merely names a field would count as a use of it.
        inlined = replace(delivery, body=inline_aliases(delivery.body))
        # The order of rounds may itself keep an old message from reaching a statement.
        code = order.constrain_step(inlined).block

        claims = []
        for statement in dict.fromkeys(s.walk(code)):
            message = network.sent_by(statement)
            if message is None:
                operands = list_operands(statement)
            else:
                operands = [message.sender, message.receiver, *message.fields]
            does_the_same = conj(*map(is_unaffected, operands))
            if does_the_same != x.TRUE:
                claims.append((statement, implies(x.before(is_old), does_the_same)))
        if not order.prover.proves_within(code, claims):
            return False
    return True


def blank_fields(system: y.System, order: Order, blanks: Sequence[Blank]) -> y.System:
    """Return a system that gives the unread fields of messages from past rounds their fixed values.

    The code for that is appended only to the steps that write `order.variable`, which says how far the run
    has come. No other step can end a round.
    """
    blanking_code = [
        _build_sweep(blank, own(f"old{number}")) for number, blank in enumerate(blanks)
    ]

    def add_sweeps(action: y.Action) -> y.Action:
        if order.variable.name not in s.assigned(action.body):
            return action
        return replace(action, body=followed_by(action.body, *blanking_code))

    return replace(system, actions=tuple(map(add_sweeps, system.actions)))


def _build_sweep(blank: Blank, local_name: str) -> s.Statement:
    """Return code that gives the unread fields of each message from a past round their fixed values.

    For example, every `Ask(t, v)` in flight whose round `t` is over becomes `Ask(0, 0)`.
    """
    route = blank.route
    channel = route.channel
    element = x.Local(local_name, route.element)
    message = Envelope.in_bag(channel, element)
    bindings = route.bind(message)

    fields = [x.substitute(value, bindings) for value in blank.values]
    blanked = x.Make(route.element, (message.sender, message.receiver, *fields))
    is_old = conj(route.carries(message), x.substitute(blank.is_old, bindings))

    replacement = x.Cond(is_old, blanked, element, element.type)
    sweep = build_sweep(s.Place(channel), element, kept=x.TRUE, image=replacement)

    # Rebuilding a bag is costly, so the code first tests whether a message would change.
    would_change = conj(is_old, x.negation(x.equal(element, blanked)))
    return s.If(exists(element, channel, would_change), (sweep,))
