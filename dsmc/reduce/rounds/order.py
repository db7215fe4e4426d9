"""Lets the steps of a closed protocol happen only in the order of their rounds.

The *position* of a step is twice its round, plus one if it leaves that round. A new variable holds the
position of the latest step, and no later step may have a lower one. For example, a step that keeps its clock
`term` gets the guard `2 * term >= position`, and begins with `position := 2 * term`.

`closure` proves that this hides no verdict.
"""

from __future__ import annotations

from collections.abc import Collection

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import (
    apply,
    assign,
    conj,
    internal,
    narrowed,
    read,
)
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.network import Envelope, Network, Step
from dsmc.reduce.rounds.closure import Closure, Stamp, Timing, scale_range
from dsmc.smt.abstraction import Prover


class Order:
    """The order of rounds. It does not constrain the `free` actions, which only adds runs."""

    def __init__(self, network: Network, closure: Closure, free: Collection[str]) -> None:
        self.closure = closure
        self._unsorted_network = network
        self._stamps = {name: stamp for name, stamp in closure.stamps.items() if name not in free}

        self._positions = _find_position_range(closure)
        self.variable = internal(own("position"), self._positions)
        self.init = assign(self.variable, x.Lit(self._positions.low, self._positions))
        #: Holds once a step has been taken that waits for the end of all rounds.
        self.is_over = x.equal(read(self.variable), x.number(self._positions.high))

        # Later analyses reason about the sorted steps, with the new variable.
        system = replace(network.system, variables=(*network.system.variables, self.variable))
        steps = [self.constrain_step(step) for step in network.steps]
        self.network = network.with_steps(system, steps)
        self.prover = Prover(system)

    def is_past(self, round_: x.Expr, *, leaving: bool = False) -> x.Expr:
        """Return the condition that the sorted run has gone beyond a round, so that no step in it may follow.

        The steps that are `leaving` a round, such as timeouts, come after its other steps, and so are past
        later.
        """
        return apply(Op.LT, _compute_position(round_, leaving=leaving), read(self.variable))

    def blocks(self, step: Step) -> x.Expr:
        """Return a condition on the node and its message under which the order disables a step."""
        stamp = self._stamps.get(step.action.name)
        return x.FALSE if stamp is None else self._is_late(stamp)

    def constrain_step(self, step: Step) -> Step:
        """Return the step, changed so that it records its round, and is disabled once that round is past.

        This is `constrain` for the form of a step that the analyses read.
        """
        stamp = self._stamps.get(step.action.name)
        if stamp is None:
            return step
        guard = self._strengthen_guard(stamp, step.guard)
        return replace(step, guard=guard, body=self._record_position(stamp, step.body))

    def constrain(self, original: str, action: y.Action) -> y.Action:
        """Return the action, changed so that it records its round, and is disabled once that round is past.

        Another reduction may have derived it from the `original` action, whose place in the order it then
        takes.
        """
        stamp = self._stamps.get(original)
        if stamp is None:
            return action
        if stamp.limit is not None:
            # The limit is a field of the received message, which this action takes as a parameter.
            stamp = replace(stamp, limit=self._translate_field(stamp.limit, action))
        guard = self._strengthen_guard(stamp, action.guard)
        return replace(action, guard=guard, body=self._record_position(stamp, action.body))

    def _translate_field(self, field: x.Expr, action: y.Action) -> x.Expr | None:
        """Turn the name of a received field, such as `term`, into `message.term` for an action.

        The message is the action's first parameter. Return None if the action receives none.
        """
        for step in self._unsorted_network.steps:
            if step.route and step.action.name == action.name:
                param = action.params[0]
                message = Envelope.in_bag(step.route.channel, x.Local(param.name, param.type))
                return x.substitute(field, step.route.bind(message))
        return None

    def _strengthen_guard(self, stamp: Stamp, guard: x.Expr) -> x.Expr:
        """Add to a guard that the step's round must not be past."""
        return conj(simplify(x.negation(self._is_late(stamp))), guard)

    def _is_late(self, stamp: Stamp) -> x.Expr:
        """Return the condition that a step would come too late, because the run has left its round behind.

        `stamp` says how the round of the step follows from its node's `clock`, such as `term`. The condition
        is for the state before the step.
        """
        match stamp.timing:
            case Timing.BEFORE:
                return self.is_past(stamp.clock)
            case Timing.LEAVING:
                return self.is_past(stamp.clock, leaving=True)
            case Timing.JOINING if stamp.limit is not None:
                # It either keeps its clock or raises it at most to the limit, a field of its message.
                return conj(self.is_past(stamp.clock), self.is_past(stamp.limit))
        # A step that comes last is never late. One that may join any round is tested at its end.
        return x.FALSE

    def _record_position(self, stamp: Stamp, body: s.Block) -> s.Block:
        """Extend a step's body so that it stores its *position*, its place in the order of rounds.

        No later step may have a lower one. If the position depends on the clock after the step, the guard
        cannot test it, so the body does that at its end.
        """
        clock = stamp.clock
        match stamp.timing:
            case Timing.BEFORE:
                return (self._assign_position(_compute_position(clock)), *body)
            case Timing.JOINING:
                return followed_by(body, *self._enter_round(clock))
            case Timing.LAST:
                return followed_by(body, self._assign_position(x.number(self._positions.high)))
            case Timing.LEAVING:
                # A step that raises its clock comes after the others of its round, and the guard has
                # allowed for that. If it keeps its clock after all, it must pass the stricter test.
                old_clock = x.Local(own("round"), clock.type)
                has_left = apply(Op.GT, clock, old_clock)
                leave = self._assign_position(_compute_position(old_clock, leaving=True))
                record = s.If(has_left, (leave,), self._enter_round(old_clock))
                return (s.Let(old_clock.name, clock), *followed_by(body, record))

    def _enter_round(self, round_: x.Expr) -> s.Block:
        """Return code that moves to a round's position, or disables the step if that is past."""
        is_in_time = x.negation(self.is_past(round_))
        return s.Require(is_in_time), self._assign_position(_compute_position(round_))

    def _assign_position(self, position: x.Expr) -> s.Statement:
        return assign(self.variable, simplify(narrowed(position, self._positions)))


def _find_position_range(closure: Closure) -> t.Int:
    """Return the type of the variable that holds a step's place in the order of rounds.

    Round `r` has the position `2r` for its ordinary steps, and `2r + 1` for those that leave it. One more
    position is for the steps that come after all rounds.
    """
    clocks = [stamp.clock for stamp in closure.stamps.values()]
    exits = [_get_range(_compute_position(clock, leaving=True)) for clock in clocks]
    first_exit = min(positions.low for positions in exits)
    last_exit = max(positions.high for positions in exits)
    # The steps within a round come just before its exit, the position of those that leave it.
    return t.Int(first_exit - 1, last_exit + 1)


def _compute_position(round_: x.Expr, *, leaving: bool = False) -> x.Expr:
    """Return `2 * round`, plus one for a step that is `leaving` the round."""
    rounds = _get_range(round_)
    position = apply(Op.MUL, x.number(2), round_, type=scale_range(rounds, factor=2, offset=0))
    if leaving:
        position = apply(
            Op.ADD, position, x.number(1), type=scale_range(rounds, factor=2, offset=1)
        )
    return simplify(position)


def _get_range(value: x.Expr) -> t.Int:
    assert isinstance(value.type, t.Int)
    return value.type
