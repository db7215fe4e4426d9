"""Tells from the text of a step whether it may still be disabled after it has begun.

A `require` or a `pick` can disable it, and so can a synchronous send: no handler may accept the message, or
the handler that does may block. `tried.py` needs to know where, since a disabled step cannot run partially.
A wrong "it may block" only costs code, because the step is then tried.
"""

from __future__ import annotations

from dsmc.frontend.lower.faults.cuts import STOP, stops_in
from dsmc.frontend.lower.network.synchronous import list_synchronous_sends, takes, takes_synchronous
from dsmc.frontend.lower.network.wire import can_be, list_sends
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.protocol import NetworkKind, Program, Step
from dsmc.ir.traversal import rewrite_block


class Blocking:
    """The places at which the steps of a program may block. Its crashes must not be lowered yet."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self._handlers = [step for step in program.steps if takes_synchronous(step, program)]

    def is_synchronous_send(self, statement: s.Statement) -> bool:
        """Return whether a statement is a send or a broadcast that may run handlers."""
        is_send = isinstance(statement, s.Send | s.Broadcast)
        return is_send and bool(list_synchronous_sends((statement,), self._program))

    def list_handlers(self, block: s.Block) -> list[Step]:
        """Return the handlers that may run within some code, directly or through other handlers."""
        reached: dict[str, Step] = {}
        waiting = [block]
        while waiting:
            for kind, to in list_sends(waiting.pop(), self._program):
                for handler in self._find_receivers(kind, to):
                    if handler.name not in reached:
                        reached[handler.name] = handler
                        waiting.append(handler.body)
        return list(reached.values())

    def blocks_after_stop(self, cut: s.Block) -> bool:
        """Return whether something after a `STOP` may disable the step."""
        for position, statement in enumerate(cut):
            if not stops_in((statement,)):
                continue
            if self.may_block(cut[position + 1 :]):
                return True
            if isinstance(statement, s.For | s.While) and self.may_block(statement.body):
                return True  # in a later iteration
            if any(map(self.blocks_after_stop, s.blocks_of(statement))):
                return True
        return False

    def blocks_after_send(self, body: s.Block) -> bool:
        """Return whether some code may block once it has sent a synchronous message."""

        def put_stop(statement: s.Statement) -> s.Block:
            if not self.is_synchronous_send(statement):
                return (statement,)
            if isinstance(statement, s.Broadcast):  # it may block at its second receiver
                return STOP, statement
            return statement, STOP

        return self.blocks_after_stop(rewrite_block(body, put_stop))

    def may_block(self, block: s.Block) -> bool:
        """Return whether some code may disable its step."""
        return any(map(self._may_refuse, block))

    def _may_refuse(self, statement: s.Statement) -> bool:
        match statement:
            case s.Send() | s.Broadcast():
                bodies = (handler.body for handler in self.list_handlers((statement,)))
                return any(map(self._blocks_by_itself, ((statement,), *bodies)))
            case s.Choose(branches):
                return all(map(self.may_block, branches))
        return _is_condition(statement) or any(map(self.may_block, s.blocks_of(statement)))

    def _blocks_by_itself(self, block: s.Block) -> bool:
        """Does code have a condition, or send a synchronous message that may find no handler?"""
        if any(map(_is_condition, s.walk(block))):
            return True
        return not all(self._is_accepted(*send) for send in list_sends(block, self._program))

    def _is_accepted(self, kind: str, to: t.Type) -> bool:
        """Is a message certain to be stored by the network, or to enter a handler?"""
        if self._program.message(kind).network is not NetworkKind.SYNCHRONOUS:
            return True
        roles = (role for role in self._program.roles if can_be(to, role))
        return all(any(map(_accepts_all, self._find_receivers(kind, role))) for role in roles)

    def _find_receivers(self, kind: str, to: t.Type) -> list[Step]:
        return [handler for handler in self._handlers if takes(handler, kind, to)]


def _is_condition(statement: s.Statement) -> bool:
    """Is it a `require` that may be false, or a `pick` that may find no element?"""
    match statement:
        case s.Require(condition):
            return condition != x.TRUE
        case s.Pick(_, _, x.Lit(domain), where):
            return where != x.TRUE or not domain
    return isinstance(statement, s.Pick)


def _accepts_all(handler: Step) -> bool:
    """Does a handler take every message of its kind?"""
    pattern = handler.receive
    assert pattern is not None
    compares = pattern.nested or pattern.tests or any(e is not None for e in pattern.equal)
    is_guarded = handler.guard != x.TRUE or pattern.senders != x.TRUE
    return not (compares or is_guarded) and len(handler.params) == 1
