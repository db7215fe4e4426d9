"""Rejections that report a growing counter, such as `if t < term { reply Stale(term) }`, are not stored.

A stale request is never dead while its rejection may tell the sender something new. So the rejection is
over-approximated: it may arrive at any time, with any value up to its sender's counter. Sending it then has
no effect, and the stale request is dead.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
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
from dsmc.reduce.protocol.formulas import evaluated, has_mark
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step, without_drop
from dsmc.reduce.protocol.quorums import may_be_collection

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover


class Rejection(Frozen):
    """The messages on a route that satisfy a `condition`, and the `actions` that receive them unsent."""

    route: Route
    condition: x.Expr
    actions: tuple[y.Action, ...]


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
    """None unless each field is a constant, a counter or unused, and the handlers neither send nor collect.

    A field is None if the senders compute it in different ways.
    """
    sender, receiver, *names = route.locals
    constants: dict[x.Local, x.Expr] = {}
    unused: dict[x.Local, x.Expr] = {}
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
                unused[name] = default(name.type)
    if not bounds:
        return None
    code = (e for step in _specialise(network, route, constants) for e in evaluated(step.block))
    if any(name.name in x.free_names(e) for e in code for name in unused):
        return None
    known = constants | unused
    params = tuple(ranging(one) for one in (receiver, sender, *names) if one not in known)
    actions = []
    for step in _specialise(network, route, known):
        guard, body = simplify(conj(*bounds, step.guard)), step.body
        read = map(network.system.variable, network.reads(guard, *evaluated(body)))
        if (
            step.params
            or step.action.name in network.fired
            or any(map(network.sent_by, s.walk(body)))
            or any(map(may_be_collection, read))
        ):
            return None
        title = f"{step.action.name}_{own(f'unsent{number}')}"
        origin = replace(step.action.origin, kind=y.Kind.FAULT)
        actions.append(y.Action(title, params, (), guard, body, y.Fairness.NONE, origin))
    condition = conj(*(x.equal(name, value) for name, value in constants.items()))
    return Rejection(route, condition, tuple(actions)) if actions else None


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
