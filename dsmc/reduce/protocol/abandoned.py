"""Merges abandoned requests, which differ only in a number to which no client awaits a reply.

A number that the server only echoes (see `echoes`) is *abandoned* once every reply with it is dead. Such
numbers are interchangeable, so each is replaced by the lowest abandoned number of the same client.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj, fields_of, implies, narrowed, quantify, ranging
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy
from dsmc.reduce.protocol.echoes import Echo, ReplyField, Store
from dsmc.reduce.protocol.formulas import unbound
from dsmc.reduce.protocol.network import Network, Route, Step, blocks
from dsmc.smt.abstraction import Prover

#: The other parts of a reply on which its death depends may have this many values together.
_MAX_VALUES = 64
#: Each thread of a client may still await one of the lowest numbers.
_LOWEST_TRIED = 8
_CLIENT, _NUMBER = own("abandoned.client"), own("abandoned.number")


class Abandoned(Frozen):
    """An echoed number, and a stable condition on a client and a number that makes its replies dead."""

    echo: Echo
    condition: x.Expr
    #: The variables that the condition reads, and those that store the number.
    variables: frozenset[str]

    def holds_for(self, client: x.Expr, number: x.Expr) -> x.Expr:
        """Return whether a client has abandoned a number."""
        client = narrowed(client, self.echo.request.sender)
        return x.substitute(self.condition, {_CLIENT: client, _NUMBER: number})


def find_abandoned(
    network: Network, prover: Prover, echoes: Iterable[Echo], dead: Mapping[Route, x.Expr]
) -> Iterator[Abandoned]:
    """Yield the echoed numbers that can be merged, given the conditions of `dead` messages."""
    taken = network.reads(*dead.values())
    for echo in echoes:
        stored = echo.store.names if echo.store else set()
        tests = [
            _restate(one, dead.get(one.route, x.FALSE), echo.number.type) for one in echo.replies
        ]
        found = Abandoned(echo, conj(*tests), frozenset(stored | network.reads(*tests)))
        handlers = network.deliveries(echo.replies[0].route)
        span = handlers[0].action.origin.span if handlers else NOWHERE
        if x.FALSE in tests:
            echo.decline("is not known to make a reply dead", span, Remedy.FRESH_NUMBER)
        elif stored & taken:
            echo.decline("is stored in a variable that another reduction uses", span, Remedy.NONE)
        elif not prover.proves_stable(found.condition, blocks(network.writers(found.condition))):
            echo.decline("may be awaited again", span, Remedy.FRESH_NUMBER)
        elif not _dies_alike(prover, found, dead.get(echo.request, x.FALSE)):
            echo.decline("decides whether the request itself is dead", span, Remedy.NONE)
        elif not _joins_alike(network, prover, found):
            echo.decline("may be sent again once it is abandoned", span, Remedy.NONE)
        else:
            taken |= stored
            yield found


def _restate(reply: ReplyField, dead: x.Expr, of: t.Type) -> x.Expr:
    """Return a condition under which all replies with some receiver and number are dead.

    It is false if the number does not matter, or is not `of` the type of the request's.
    """
    sender, client, *fields = reply.route.locals
    others = [one for one in (sender, *fields) if one != reply.number and one.name in unbound(dead)]
    is_small = math.prod(t.size(one.type) or math.inf for one in others) <= _MAX_VALUES
    if not (is_small and reply.number.type == of and reply.number.name in unbound(dead)):
        return x.FALSE
    names = {one.name: own(f"abandoned.other{n}") for n, one in enumerate(others)}
    every = [ranging(x.Local(names[one.name], one.type)) for one in others]
    names |= {client.name: _CLIENT, reply.number.name: _NUMBER}
    return simplify(quantify(x.Quantifier.FORALL, every, x.renamed(dead, names)))


def _dies_alike(prover: Prover, found: Abandoned, dead_request: x.Expr) -> bool:
    """Return whether a request with one abandoned number is dead only if it is with any other."""
    client, number = found.echo.request.locals[0], found.echo.number
    other = x.Local(own("abandoned.other"), number.type)
    premise = conj(found.holds_for(client, number), found.holds_for(client, other), dead_request)
    return prover.proves(implies(premise, x.substitute(dead_request, {number.name: other})))


def _joins_alike(network: Network, prover: Prover, found: Abandoned) -> bool:
    """Return whether no request with an abandoned number is sent where it may join an equal one."""
    channel, before = (
        found.echo.request.channel,
        replace(found, condition=x.before(found.condition)),
    )

    def list_claims(step: Step) -> Iterator[tuple[s.Statement, x.Expr]]:
        for st in s.walk(step.body):
            if isinstance(st, s.If) and (sent := network.sent_by(st)) and sent.channel == channel:
                number = sent.fields[found.echo.position - 2]
                yield st, x.negation(before.holds_for(sent.sender, number))

    return all(prover.proves_within(step.block, list_claims(step)) for step in network.steps)


# ---------------------------------------------------------------- merging


def merge_abandoned(system: y.System, found: Sequence[Abandoned]) -> tuple[y.System, s.Block]:
    """Make every step end by renumbering where it may be needed. Also return all the code that renumbers."""
    sweeps = [(one, simplify_block(tuple(_renumber(one)))) for one in found]

    def extend(body: s.Block) -> s.Block:
        due = (code for one, code in sweeps if _may_abandon(one, body))
        return followed_by(body, *(st for code in due for st in code))

    actions = tuple(replace(action, body=extend(action.body)) for action in system.actions)
    merged = replace(system, init=extend(system.init), actions=actions)
    return merged, tuple(st for _, code in sweeps for st in code)


def _may_abandon(found: Abandoned, body: s.Block) -> bool:
    """Return whether code can abandon a number, or put an abandoned one in a request or in the store."""
    channel = found.echo.request.channel
    additions = (st.value for st in s.walk(body) if isinstance(st, s.Assign))
    sends = any(
        isinstance(e, x.Apply) and e.op is Op.BAG_ADD and e.args[0] == channel for e in additions
    )
    return sends or not found.variables.isdisjoint(s.assigned(body))


def _renumber(found: Abandoned) -> Iterator[s.Statement]:
    channel, position = found.echo.request.channel, found.echo.position
    message = x.Local(own("abandoned.request"), found.echo.request.element)
    parts = list(fields_of(message))
    old, new = parts[position], _find_lowest(found, parts[0], parts[position])
    parts[position] = new
    every = (x.Binder(message.name, message.type, channel, x.TRUE),)
    is_due = x.Fold(x.Quantifier.EXISTS, every, x.negation(x.equal(old, new)), t.BOOL)
    renumbered = x.Fold(x.Quantifier.BAG, every, x.Make(message.type, tuple(parts)), channel.type)
    yield s.If(is_due, (s.Assign(s.Place(channel), renumbered),))
    if found.echo.store:
        yield _renumber_store(found, found.echo.store)


def _renumber_store(found: Abandoned, store: Store) -> s.Statement:
    keys, of = list[x.Local](), store.numbers.type
    while isinstance(of, t.Map):
        keys.append(x.Local(own(f"abandoned.key{len(keys)}"), of.key))
        of = of.value
    place = s.Place(store.numbers, tuple(map(s.Key, keys)))
    role = found.echo.request.sender
    client: x.Expr = s.Place(store.senders, place.path).value if store.senders else x.Lit(0, role)
    is_set: x.Expr = x.TRUE
    if isinstance(client.type, t.Option):
        client, is_set = x.Field(client, 1, 0, role), x.IsCase(client, 1)
    code: s.Statement = s.If(is_set, (s.Assign(place, _find_lowest(found, client, place.value)),))
    for key in reversed(keys):
        code = s.For(key.name, key.type, x.whole(key.type), (code,))
    return code


def _find_lowest(found: Abandoned, client: x.Expr, number: x.Expr) -> x.Expr:
    """Return the lowest abandoned number of a client if this one is abandoned, and otherwise this one.

    Any abandoned number will do, so only the ends of a wide type are tried.
    """
    of = number.type
    if isinstance(of, t.Int) and of.high - of.low >= t.MAX_DENSE:
        first = number
        for value in reversed((*range(of.low, of.low + _LOWEST_TRIED), of.high)):
            first = x.Cond(found.holds_for(client, x.Lit(value, of)), x.Lit(value, of), first, of)
        return x.Cond(found.holds_for(client, number), first, number, of)
    lower = x.Local(own("abandoned.lowest"), number.type)
    binder = x.Binder(lower.name, lower.type, x.whole(lower.type), x.TRUE)
    lowest = x.Fold(x.Quantifier.CHOOSE, (binder,), found.holds_for(client, lower), lower.type)
    return x.Cond(found.holds_for(client, number), lowest, number, number.type)
