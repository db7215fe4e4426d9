"""The condition under which a step has no effect in the current state.

A step without effect leaves the state as it is throughout, so every part of its body can be evaluated in
the state before it. The condition is undefined where the step has a range error.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj, defined, implies, quantify
from dsmc.ir.simplify import simplify
from dsmc.reduce.protocol.network import Envelope, Network, Step


def inert_condition(network: Network, step: Step, is_dead: Callable[[Envelope], x.Expr]) -> x.Expr:
    """The step is disabled, or it changes no variable, fails no assertion and sends only dead messages."""

    def block(code: s.Block, rest: x.Expr, exits: Mapping[str, x.Expr]) -> x.Expr:
        for st in reversed(code):
            if s.blocks_of(st) and not any(isinstance(one, s.Leave) for one in s.walk((st,))):
                rest = conj(statement(st, x.TRUE, exits), rest)  # avoids a copy for each branch
            else:
                rest = statement(st, rest, exits)
        return simplify(rest)

    def statement(st: s.Statement, rest: x.Expr, exits: Mapping[str, x.Expr]) -> x.Expr:
        if message := network.sent_by(st):
            parts = (message.sender, message.receiver, *message.fields)
            return conj(defined(*parts), is_dead(message), rest)
        match st:
            case s.Mark(kind):
                # A crash that interrupts a step before any effect equals a crash between steps.
                return x.TRUE if step.crashes and kind == step.action.origin.fault else rest
            case s.Assign(place, value) if not isinstance(value, x.Observe):
                return conj(x.equal(place.value, value), rest)
            case s.Let(name, value):
                return conj(defined(value), x.substitute(rest, {name: value}))
            case s.Pick(name, of, domain, where):
                each = implies(where, rest)
                return quantify(x.Quantifier.FORALL, [y.Param(name, of, domain)], each)
            case s.Choose(branches):
                return conj(*(block(branch, rest, exits) for branch in branches))
            case s.If(condition, yes, no):
                return x.Cond(condition, block(yes, rest, exits), block(no, rest, exits), t.BOOL)
            case s.For(name, of, domain, body):
                each = block(body, x.TRUE, exits)
                return conj(quantify(x.Quantifier.FORALL, [y.Param(name, of, domain)], each), rest)
            case s.While(condition):
                return conj(x.negation(condition), rest)
            case s.Require(condition):
                return implies(condition, rest)
            case s.Assert(condition):
                return conj(condition, rest)
            case s.Scoped(name, body):
                return block(body, rest, {**exits, name: rest})
            case s.Leave(name):
                return exits[name]
        return x.FALSE

    watched = step.action.name in network.fired
    body = x.FALSE if watched else block(step.body, x.TRUE, {"": x.TRUE})
    return simplify(quantify(x.Quantifier.FORALL, step.params, implies(step.guard, body)))
