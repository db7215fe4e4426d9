"""Computes a condition under which a step is *inert*: it has no effect in the current state.

Example: `on Set(e) { if e > epoch { epoch := e } }` is inert where `if e > epoch then epoch == e else
true` holds, that is, where `e <= epoch`.

The condition is built backwards, like a weakest precondition. An inert step leaves the state as it is
throughout, so an assignment needs no substitution: it only adds the test that the value is already there.
The condition is undefined where the step has a range error, so no proof takes such a step for inert.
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

#: The label of a `Leave` that ends the whole step.
_END_OF_STEP = ""


def inert_condition(
    network: Network, step: Step, is_dead: Callable[[Envelope], x.Expr] = lambda _: x.FALSE
) -> x.Expr:
    """Return a condition under which a step has no effect, whatever its parameters.

    That is, it is disabled, or it changes no variable, fails no assertion and sends only dead messages.
    `is_dead` gives the condition under which a sent message is dead. By default none is.
    """
    if step.action.name in network.fired:
        body_is_inert: x.Expr = x.FALSE  # a property sees that the step runs at all
    else:
        translator = _Translator(network, step, is_dead)
        body_is_inert = translator.translate_block(step.body, x.TRUE, {_END_OF_STEP: x.TRUE})
    return simplify(quantify(x.Quantifier.FORALL, step.params, implies(step.guard, body_is_inert)))


class _Translator:
    """Translates the code of a step into the condition that it has no effect."""

    def __init__(self, network: Network, step: Step, is_dead: Callable[[Envelope], x.Expr]) -> None:
        self._network = network
        self._step = step
        self._is_dead = is_dead

    def translate_block(self, block: s.Block, rest: x.Expr, exits: Mapping[str, x.Expr]) -> x.Expr:
        """Return the condition that neither a block nor the code after it has an effect.

        `rest` is the condition for the code after the block, and `exits` has the one after each label.
        """
        for statement in reversed(block):
            if s.blocks_of(statement) and not _may_jump(statement):
                # All branches continue with the same code, so one copy of its condition is enough.
                rest = conj(self._translate(statement, x.TRUE, exits), rest)
            else:
                rest = self._translate(statement, rest, exits)
        return simplify(rest)

    def _translate(
        self, statement: s.Statement, rest: x.Expr, exits: Mapping[str, x.Expr]
    ) -> x.Expr:
        """Return the condition that a statement has no effect, and that `rest` holds after it.

        This is a weakest precondition, but simpler: without an effect the state never changes, so
        `a := v` only adds the test `a == v`. `exits` has the condition for the code after each label that
        a jump may lead to.
        """
        if message := self._network.sent_by(statement):
            parts = (message.sender, message.receiver, *message.fields)
            return conj(defined(*parts), self._is_dead(message), rest)

        match statement:
            case s.Mark(kind):
                # A crash that interrupts a step before any effect equals a crash between steps.
                is_crash = self._step.crashes and kind == self._step.action.origin.fault
                return x.TRUE if is_crash else rest
            case s.Assign(place, value) if not isinstance(value, x.Observe):
                return conj(x.equal(place.value, value), rest)
            case s.Let(name, value):
                return conj(defined(value), x.substitute(rest, {name: value}))
            case s.Pick(name, type_, domain, where):
                choice = y.Param(name, type_, domain)
                return quantify(x.Quantifier.FORALL, [choice], implies(where, rest))
            case s.Choose(branches):
                return conj(*(self.translate_block(branch, rest, exits) for branch in branches))
            case s.If(condition, then, otherwise):
                if_true = self.translate_block(then, rest, exits)
                if_false = self.translate_block(otherwise, rest, exits)
                return x.Cond(condition, if_true, if_false, t.BOOL)
            case s.For(name, type_, domain, body):
                element = y.Param(name, type_, domain)
                # Inert iterations all start from the same state, so each can be tested by itself.
                iteration = self.translate_block(body, x.TRUE, exits)
                return conj(quantify(x.Quantifier.FORALL, [element], iteration), rest)
            case s.While(condition):
                return conj(x.negation(condition), rest)  # any iteration counts as an effect
            case s.Require(condition):
                # A step that blocks has no successor, and so no effect.
                return implies(condition, rest)
            case s.Assert(condition):
                return conj(condition, rest)
            case s.Scoped(label, body):
                return self.translate_block(body, rest, {**exits, label: rest})
            case s.Leave(label):
                return exits[label]
        return x.FALSE  # anything else, such as an event of a history, is an effect


def _may_jump(statement: s.Statement) -> bool:
    return any(isinstance(inner, s.Leave) for inner in s.walk((statement,)))
