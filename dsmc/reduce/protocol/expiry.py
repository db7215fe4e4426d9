"""Guesses when a reply is late for good, because its client draws the numbers of requests from a counter.

The solver checks the result, so a wrong guess only finds fewer dead messages.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import any_of, apply, conj, quantify, read
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.reduce.protocol.echoes import Echo, ReplyField
from dsmc.reduce.protocol.formulas import unbound
from dsmc.reduce.protocol.network import Network, Step


def guess_expired(
    network: Network, echo: Echo, reply: ReplyField, receipts: Sequence[Step]
) -> Iterator[x.Expr]:
    """Yield conditions that a counter has passed the reply's number, and none of the `receipts` awaits it.

    Each is a `let`, so the condition of a request treats that of its reply as one test.
    """
    number = reply.number
    awaited = any_of(_find_awaited(network, step, number) for step in receipts)
    is_over = x.Local(own("has_expired"), t.BOOL)
    for counter in _list_counters(network, echo, reply.route.locals[1]):
        assert isinstance(counter.type, t.Int)
        # A counter holds the last number or the next one. One that stops at its bound repeats that number.
        is_last = conj(
            apply(Op.LE, number, counter), apply(Op.LT, number, x.number(counter.type.high))
        )
        for is_used in (is_last, apply(Op.LT, number, counter)):
            yield x.Let(is_over.name, simplify(conj(is_used, x.negation(awaited))), is_over, t.BOOL)


def _find_awaited(network: Network, receipt: Step, number: x.Local) -> x.Expr:
    """Return the tests of a guard on the number and the control point. The others may pass later."""
    points = y.Purpose.COUNTER.select(network.system.variables).keys()
    tests = (
        test
        for test in x.conjuncts(receipt.guard)
        if number.name in unbound(test) or not points.isdisjoint(network.reads(test))
    )
    return quantify(x.Quantifier.EXISTS, receipt.params, conj(*tests))


def _list_counters(network: Network, echo: Echo, client: x.Local) -> Iterator[x.Expr]:
    """Yield the integer variables, shared or of the client, that a step changes as it sends the request."""
    changed: set[str] = set()
    for step in network.steps:
        sent = (network.sent_by(st) for st in s.walk(step.body))
        if any(message and message.channel == echo.request.channel for message in sent):
            changed |= step.writes
    for variable in y.Purpose.DECLARED.select(network.system.variables).values():
        value = read(variable, client) if variable.owner == client.type else read(variable)
        if variable.name in changed and isinstance(value.type, t.Int):
            yield value
