"""Rejections, such as `if t < term { reply Stale(term) }` or `else { reply Nack }`, are not stored.

A stale request is never dead while its rejection may tell the sender something new. So the rejection is
over-approximated: it may arrive at any time, with any value up to its sender's counter. Sending it then has
no effect, and the stale request is dead. That is sound for any message. The conditions here select those
for which it adds few runs.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, default, me, ranging
from dsmc.ir.faults import STOPPING
from dsmc.ir.names import FROM, own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.protocol.dead import strengthen_until_stable
from dsmc.reduce.protocol.formulas import evaluated, has_mark
from dsmc.reduce.protocol.inert import inert_condition
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step, blocks, without_drop
from dsmc.reduce.protocol.quorums import may_be_collection

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: Each value of the fields that no counter bounds is a transition in every state.
_MAX_GUESSES = 16


class Rejection(Frozen):
    """The messages on a route that satisfy a `condition`, and the `actions` that receive them unsent,
    by the names of their handlers.
    """

    route: Route
    condition: x.Expr
    actions: tuple[tuple[str, y.Action], ...]
    #: Whether a field is bounded by a counter of the sender.
    is_bounded: bool


class _Send(Frozen):
    """A `message`, whether it `answers` a request that can have an effect, and whether its branch
    `declines` to change anything.
    """

    message: Envelope
    answers: bool
    declines: bool

    def rejects_with(self, fields: tuple[x.Expr, ...]) -> bool:
        """Is it a refusal, by its branch or by a computed flag, if it has the constants among the fields?"""
        pairs = zip(self.message.fields, fields, strict=True)
        has_flag = any(_is_flag(sent) and isinstance(field, x.Lit) for sent, field in pairs)
        return self.answers and (self.declines or has_flag)


def find_rejections(network: Network, prover: Prover) -> Iterator[Rejection]:
    """The messages that handlers send only to refuse a request."""
    channels = set(network.system.channels)
    sends = list(_sends(network, network.system.init, may_reject=False))
    for step in network.steps:
        if step.action.name in network.transport:
            continue
        handlers = network.deliveries(step.route) if step.route else []
        may_reject = any(other.writes - channels for other in handlers if not other.crashes)
        sends += _sends(network, step.body, may_reject=may_reject)
    for number, route in enumerate(network.routes):
        sent = [send for send in sends if route.carries(send.message) != x.FALSE]
        guesses = ((send, _with_refusal(network, route, send.message)) for send in sent)
        fields = next((guess for send, guess in guesses if send.rejects_with(guess)), None)
        if fields is None or (route.is_fifo and network.checks_rest):
            continue
        sent = [send for send in sent if _overlap(send.message.fields, fields)]
        node = simplify(me(route.sender))
        if not all(
            send.rejects_with(fields) and simplify(route.bind(send.message)[FROM]) == node
            for send in sent
        ):
            continue
        common = [
            field
            if isinstance(field, x.Lit) or all(one.message.fields[n] == field for one in sent)
            else None
            for n, field in enumerate(fields)
        ]
        if found := _abstract(network, prover, route, common, number):
            yield found


def add_unsent(network: Network, rejections: Sequence[Rejection]) -> Network:
    """Return the network with the steps that receive the rejections without a message."""
    unsent = (action for rejection in rejections for _, action in rejection.actions)
    return network.with_actions(tuple(unsent))


def _is_flag(field: x.Expr) -> bool:
    return field.type == t.BOOL and not isinstance(field, x.Lit)


def _with_refusal(network: Network, route: Route, message: Envelope) -> tuple[x.Expr, ...]:
    """The fields, with each computed flag set to the value for which the receiver changes less."""

    def refusal(name: x.Local, flag: x.Expr) -> x.Expr:
        no, yes = (
            {
                v
                for step in _specialise(network, route, {name: value})
                if not step.crashes
                for v in step.writes
            }
            for value in (x.FALSE, x.TRUE)
        )
        return x.FALSE if no < yes else x.TRUE if yes < no else flag

    pairs = zip(route.locals[2:], message.fields, strict=True)
    return tuple(refusal(name, field) if _is_flag(field) else field for name, field in pairs)


def _specialise(network: Network, route: Route, values: Mapping[x.Local, x.Expr]) -> Iterator[Step]:
    """The deliveries of the messages whose fields have these values."""
    known = {name.name: value for name, value in values.items()}
    for step in network.deliveries(route):
        guard = simplify(x.substitute(step.guard, known))
        if guard != x.FALSE:
            yield replace(step, guard=guard, body=simplify_block(s.substitute_in(step.body, known)))


def _sends(network: Network, block: s.Block, *, may_reject: bool) -> Iterator[_Send]:
    uncut = tuple(
        st for st in block if not (isinstance(st, s.Choose) and has_mark((st,), *STOPPING))
    )
    only_sends = s.assigned(uncut) <= set(network.system.channels)
    for statement in map(without_drop, block):
        if message := network.sent_by(statement):
            yield _Send(message, may_reject, only_sends)
        else:
            for inner in s.blocks_of(statement):
                is_branch = isinstance(statement, s.If | s.Scoped)
                yield from _sends(network, inner, may_reject=may_reject and is_branch)


def _overlap(first: tuple[x.Expr, ...], second: tuple[x.Expr, ...]) -> bool:
    pairs = zip(first, second, strict=True)
    return all(
        a.value == b.value for a, b in pairs if isinstance(a, x.Lit) and isinstance(b, x.Lit)
    )


def _abstract(
    network: Network, prover: Prover, route: Route, fields: Sequence[x.Expr | None], number: int
) -> Rejection | None:
    """None if the handlers send or collect, or if receiving unsent messages would add too many runs.

    A field is None if the senders compute it in different ways.
    """
    sender, receiver, *names = route.locals
    constants: dict[x.Local, x.Expr] = {}
    unknown = []
    bounds = []
    for name, value in zip(names, fields, strict=True):
        match value:
            case x.Lit():
                constants[name] = value
            case x.Apply(Op.GET, (x.Global() as counter, node), t.Int()) if node == simplify(
                me(route.sender)
            ) and _never_decreases(network, prover, counter):
                bounds.append(apply(Op.LE, name, x.Apply(Op.GET, (counter, sender), value.type)))
            case _:
                unknown.append(name)
    code = (e for step in _specialise(network, route, constants) for e in evaluated(step.block))
    used = {name for e in code for name in x.free_names(e)}
    known = constants | {name: default(name.type) for name in unknown if name.name not in used}
    guessed = [name for name in unknown if name not in known]
    params = tuple(ranging(one) for one in (receiver, sender, *names) if one not in known)
    steps, actions = list(_specialise(network, route, known)), []
    for step in steps:
        guard, body = simplify(conj(*bounds, step.guard)), step.body
        read = map(network.system.variable, network.reads(guard, *evaluated(body)))
        if (
            step.params
            or step.action.name in network.fired
            or network.sends(body)
            or any(map(may_be_collection, read))
        ):
            return None
        title = f"{step.action.name}_{own(f'unsent{number}')}"
        origin = replace(step.action.origin, kind=y.Kind.FAULT)
        unsent = y.Action(title, params, (), guard, body, y.Fairness.NONE, origin)
        actions.append((step.action.name, unsent))
    handlers = [step for step in steps if not step.crashes]
    if not handlers:
        return None
    if bounds and not guessed:
        senders = (step for step in network.steps if network.sends(step.body))
        is_tame = _wakes_none(network, prover, handlers, senders) or _acts_once(
            network, prover, route, handlers
        )
    else:
        choices = math.prod(t.size(name.type) or math.inf for name in guessed)
        is_tame = choices <= _MAX_GUESSES and _only_gives_up(network, prover, handlers)
    if not is_tame:
        reason = f"an unsent {route.kind} could do more than make its receiver give up"
        decline("rejections", reason, handlers[0].action.origin.span, Remedy.NONE)
        return None
    condition = conj(*(x.equal(name, value) for name, value in constants.items()))
    return Rejection(route, condition, tuple(actions), bool(bounds))


def _only_gives_up(network: Network, prover: Prover, handlers: Sequence[Step]) -> bool:
    """Do the handlers write only variables that stop other steps, and that no property reads?"""
    written = {name for handler in handlers for name in handler.writes}
    collections = {v.name for v in network.system.variables if may_be_collection(v)}
    others = [
        step
        for step in network.steps
        if step.route not in {handler.route for handler in handlers}
        and (step.writes - collections)  # a quorum that cannot fire goes on collecting
    ]
    copying = (
        st for step in others for st in s.walk(step.body) if isinstance(st, s.Assign | s.Let)
    )
    return (
        bool(written)
        and not network.checks_rest
        and not written & (network.observed | network.reads(*(st.value for st in copying)))
        and _wakes_none(network, prover, handlers, others)
    )


def _wakes_none(
    network: Network, prover: Prover, handlers: Sequence[Step], steps: Iterable[Step]
) -> bool:
    """Does each of the steps that has no effect before the handlers still have none after them?"""
    written = {name for handler in handlers for name in handler.writes}
    affected = (st for st in steps if written & network.reads(*evaluated(st.block)))
    idle = (inert_condition(network, st, lambda _: x.FALSE) for st in affected if not st.crashes)
    return all(prover.proves_after(e, blocks(handlers), e) for e in idle)


def _acts_once(network: Network, prover: Prover, route: Route, handlers: Sequence[Step]) -> bool:
    """Once a message has been received, are its repetitions without effect until a node restarts?"""
    inert = conj(*(inert_condition(network, step, lambda _: x.FALSE) for step in handlers))
    restarts = [
        st for st in network.steps if st.crashes or st.action.origin.kind is y.Kind.RECOVERY
    ]
    spent = strengthen_until_stable(network, prover, route, inert, set(), restarts)
    again = s.Require(x.negation(spent))
    return prover.proves_after(
        x.TRUE, ((*step.head, *followed_by(step.body, again)) for step in handlers), x.FALSE
    )


def _never_decreases(network: Network, prover: Prover, counter: x.Global) -> bool:
    """Does no assignment lower the counter of a node, even in the middle of a step?"""

    def stop_at_decrease(block: s.Block) -> s.Block:
        result: s.Block = ()
        for st in block:
            if isinstance(st, s.Assign) and st.place.base == counter:
                lowers = apply(Op.LT, st.value, st.place.value) if st.place.path else x.TRUE
                result += (s.If(lowers, (s.Leave(),)),)
            result += (s.map_parts(st, lambda e: e, stop_at_decrease),)
        return result

    steps = (followed_by(step.block, s.Require(x.FALSE)) for step in network.writers(counter))
    return prover.proves_after(x.TRUE, map(stop_at_decrease, steps), x.FALSE)
