"""Proves that no message has an effect in an earlier round than the one in which it was sent.

A *tag* of a message is an integer that is at least its sender's clock, such as `t` after `send Ask(term)`.
A handler *waits* for a tag if it has no effect unless the receiver's clock has reached it, as in
`on Ask(t) { if t == term { ... } }`. These are conditions 2 and 3 of `closure`.

An *unsent* message is a rejection that another reduction lets a node receive at any time, without a sender.
Neither its send nor its receipt needs to be ordered.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import (
    any_of,
    apply,
    conj,
    defined,
    implies,
    read,
)
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.ir.traversal import map_blocks, rewrite_block
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step
from dsmc.reduce.rounds.clocks import list_end_constants, list_fields
from dsmc.reduce.rounds.sharing import END, mark_end

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover


class Receipt(Frozen):
    """A message that a step uses: the one that it receives, or any vote of its quorum."""

    step: Step
    route: Route
    #: What is known about the message, in the state before the step.
    condition: x.Expr
    #: Renames the route's locals, to keep a vote apart from the step's own message.
    names: Mapping[str, str]


class TagProver:
    """Proves claims about the messages that the `steps` of nodes send and receive."""

    def __init__(
        self,
        network: Network,
        prover: Prover,
        steps: Sequence[Step],
        unsent: Mapping[Route, x.Expr],
        buffers: Collection[str],
    ) -> None:
        self._network = network
        self._prover = prover
        self._steps = steps
        #: The condition under which a message on a route is unsent.
        self._unsent = unsent
        #: The variables that only hold messages.
        self._buffers = buffers
        #: A condition that every message on a route meets.
        self._message_invariants = self._find_invariants()

    # ------------------------------------------------------------ sends

    def _find_invariants(self) -> dict[Route, x.Expr]:
        """Find the fields that always equal a constant of the sender or the receiver.

        An example is "the ballot of `Prepare` is `sender.index + 1`". All such equations are assumed of
        received messages, and those that a send may violate are dropped, until the rest is inductive.
        """
        guesses = {}
        for route in self._network.routes:
            pairs = itertools.product(list_fields(route), list_end_constants(self._network, route))
            guesses[route] = [x.equal(field, constant) for field, constant in pairs]

        while True:
            assumed = {route: conj(*equations) for route, equations in guesses.items()}
            proved = {}
            for route, equations in guesses.items():
                proved[route] = [
                    equation
                    for equation in equations
                    if self._holds_when_sent(route, equation, assumed)
                ]
            if proved == guesses:
                return assumed
            guesses = proved

    def _holds_when_sent(
        self, route: Route, equation: x.Expr, assumed: Mapping[Route, x.Expr]
    ) -> bool:
        """Return whether every message that is sent on a route satisfies an equation about its fields.

        This is the step of an induction over the sends: a received message may be `assumed` to satisfy
        those of its own route.
        """

        def claim(message: Envelope) -> x.Expr:
            return x.substitute(equation, route.bind(message))

        if not self._proves_of_sends(self._network.system.init, route, x.TRUE, claim):
            return False
        for step in self._steps:
            premise = assumed[step.route] if step.route else x.TRUE
            if not self._proves_of_sends(mark_end(step), route, premise, claim):
                return False
        return True

    def list_tags(self, route: Route, clocks: Mapping[str, x.Expr]) -> list[x.Expr]:
        """Return the *tags* of a route: the integers of its messages that are never below the sender's round.

        After `send Ask(term)`, the field is one. `clocks` gives the round of each action's node.
        """
        # A tag need not be a field: it may follow from who sends or receives, as `sender.index + 1` does.
        candidates = (*list_fields(route), *list_end_constants(self._network, route), x.number(0))
        tags = []
        for candidate in candidates:
            if all(self._is_tag_in(step, route, candidate, clocks) for step in self._steps):
                tags.append(candidate)
        return tags

    def _is_tag_in(
        self, step: Step, route: Route, tag: x.Expr, clocks: Mapping[str, x.Expr]
    ) -> bool:
        """Return whether `tag` is at least the sender's round in each message that a step sends on a route.

        `clocks` gives that round for each action. A message that can be received without being sent is
        exempt.
        """
        clock = clocks[step.action.name]

        def claim(message: Envelope) -> x.Expr:
            value = x.substitute(tag, route.bind(message))
            # The step may be sorted into the round of its old clock or of its new one.
            is_high_enough = conj(at_most(clock, value), at_most(x.before(clock), value))
            return any_of((self._can_arrive_unsent(message), is_high_enough))

        # If the step receives a message, assume what is known about all messages of that kind.
        premise = self._message_invariants[step.route] if step.route else x.TRUE
        return self._proves_of_sends(mark_end(step), route, premise, claim)

    def _proves_of_sends(
        self, block: s.Block, route: Route, premise: x.Expr, claim: Callable[[Envelope], x.Expr]
    ) -> bool:
        """Return whether the premise implies a claim about each message that a block sends on a route."""
        claims = []
        for statement in dict.fromkeys(s.walk(block)):
            message = self._network.sent_by(statement)
            if message is not None and route.may_carry(message):
                applies = conj(premise, route.carries(message))
                claims.append((statement, implies(applies, claim(message))))
        if not claims:
            return True
        return self._prover.proves_within(self._evaluate_fields_first(block), claims)

    def _evaluate_fields_first(self, block: s.Block) -> s.Block:
        """Put a `let` before each send for each field that may have a range error.

        Nothing reads the new local. It only makes a failing field, such as `round + 1` at its maximum, end
        the step earlier. A claim about the message is tested after that, and so need not hold in that case.
        """
        code: list[s.Statement] = []
        for statement in block:
            message = self._network.sent_by(statement)
            if message is None:
                code.append(map_blocks(statement, self._evaluate_fields_first))
                continue
            for field in message.fields:
                if not total(field, self._network.functions):
                    code.append(s.Let(own("field"), field))
            code.append(statement)
        return tuple(code)

    def _can_arrive_unsent(self, message: Envelope) -> x.Expr:
        """Return the condition that a message could also be received without being sent.

        Another reduction lets a node receive some rejections at any time. Sorting need not keep those after
        their sends.
        """
        cases = []
        for route, condition in self._unsent.items():
            if route.may_carry(message):
                meets_condition = x.substitute(condition, route.bind(message))
                cases.append(conj(route.carries(message), meets_condition))
        return any_of(cases)

    # ------------------------------------------------------------ receipts

    def waits_for(self, receipt: Receipt, tag: x.Expr, clock: x.Expr) -> bool:
        """Return whether a step has no effect unless its node's round has reached a message's `tag`.

        `on Ask(t) { if t == term { ... } }` waits for `t`, and its `clock` is `term`. The tag is at least
        the sender's round, so sorting by round then keeps every receipt that has an effect after its send.

        The clock may refer to the state before the step. Only then does a range error count as an effect,
        since a step that fails has no clock after it.
        """
        step = receipt.step
        was_sent = x.negation(self._unsent.get(receipt.route, x.FALSE))
        premise = conj(self._message_invariants[receipt.route], receipt.condition, was_sent)
        # The clock must have reached the tag, unless the message needs no sender or cannot occur here.
        may_have_effect = implies(x.renamed(premise, receipt.names), at_most(tag, clock))

        # A crash before any effect is as good as a crash between steps, which needs no message.
        body = _stop_at_crash(step.body, step.action.origin.fault) if step.crashes else step.body
        code = (*step.head, *followed_by(body, END))
        # The two are the same expression if the clock is a constant, or reads only the old state.
        counts_errors = clock == x.before(clock)

        # Where the message may have no effect, no statement may send or fail, and no write may remain.
        claims = []
        for statement in dict.fromkeys(s.walk(code)):
            if statement == END:
                is_harmless = self._build_unchanged_test(step, body)
            else:
                is_harmless = self._is_harmless(statement, counts_errors=counts_errors)
            if is_harmless != x.TRUE:
                claims.append((statement, any_of((may_have_effect, is_harmless))))
        return self._prover.proves_within(code, claims)

    def _build_unchanged_test(self, step: Step, body: s.Block) -> x.Expr:
        """Return the condition, at the end of a step's body, that it has changed only messages in flight."""
        if step.action.name in self._network.fired:
            return x.FALSE  # a property asks whether it is ever taken, so taking it is an effect
        written = sorted(s.assigned(body).difference(self._buffers))
        values = [read(self._network.system.variable(name)) for name in written]
        return conj(*(x.equal(value, x.before(value)) for value in values))

    def _is_harmless(self, statement: s.Statement, *, counts_errors: bool) -> x.Expr:
        """Return the condition that a statement neither sends nor fails. The caller checks its writes.

        A range error is a failure only if `counts_errors` is set. A send does not count if its message
        could be received at any time anyway.
        """
        match statement:
            case s.Mark():
                return x.TRUE
            case s.While():
                return x.FALSE  # it may never end
            case s.Assert(condition):
                return condition

        message = self._network.sent_by(statement)
        if message is not None:
            operands = [message.sender, message.receiver, *message.fields]
        elif isinstance(statement, s.Assign):
            operands = [*s.exprs_of(statement), statement.place.value]
        else:
            operands = s.exprs_of(statement)

        conditions = []
        if counts_errors:
            may_fail = [expr for expr in operands if not total(expr, self._network.functions)]
            conditions.append(defined(*may_fail))
        if message is not None:
            conditions.append(self._can_arrive_unsent(message))
        return conj(*conditions)


def at_most(low: x.Expr, high: x.Expr) -> x.Expr:
    """`low <= high`"""
    return apply(Op.LE, low, high)


def _stop_at_crash(block: s.Block, fault: str) -> s.Block:
    """Return a block that ends where the given one has the mark of a fault."""

    def stop(statement: s.Statement) -> s.Block:
        is_crash = isinstance(statement, s.Mark) and statement.kind == fault
        return (s.Leave() if is_crash else statement,)

    return rewrite_block(block, stop)
