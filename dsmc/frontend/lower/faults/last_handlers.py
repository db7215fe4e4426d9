"""Finds the synchronous handlers after which a step has nothing left to do with their node.

Example: a step ends with `send Append to follower`, and that handler ends with `reply Stored`. Nothing runs
after either handler, so a crash after its last effect leads to the same state as a crash after the step.

A step may also end with a broadcast, if the receivers only reply. The remaining receivers then cannot tell
whether an earlier one has crashed. If the sender crashes on a reply, its broadcast has reached only some
nodes, which is one of its own crash points.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import Frozen
from dsmc.frontend.lower.faults.noticed import list_step_conditions
from dsmc.frontend.lower.network.synchronous import list_synchronous_sends, takes_synchronous
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program, Step


class _Caller(Frozen):
    """Code that may send synchronous messages."""

    body: s.Block
    #: The kind of synchronous message that it handles, or "" if it begins a step.
    takes: str
    #: Whether a crash of its node can interrupt a broadcast in it.
    is_interruptible: bool


def is_handled_last(kind: str, program: Program, waiting: frozenset[str] = frozenset()) -> bool:
    """Is every handler of a synchronous message the last code of its step that concerns its node?

    The kinds in `waiting` are being checked already, since handlers may call each other.
    """
    if kind in waiting:
        return True
    for caller in _list_callers(program):
        sends = list_synchronous_sends(caller.body, program).count(kind)
        if not sends:
            continue
        last = [
            st for st in _list_last(caller.body) if kind in list_synchronous_sends((st,), program)
        ]
        if len(last) < sends:
            return False
        if any(isinstance(statement, s.Broadcast) for statement in last):
            if caller.takes or not (caller.is_interruptible and _is_only_answered(kind, program)):
                return False
        elif caller.takes and not is_handled_last(caller.takes, program, waiting | {kind}):
            return False
    return True


def _list_callers(program: Program) -> Iterator[_Caller]:
    for step in program.steps:
        if not step.origin.is_interrupted:
            takes = step.receive.kind if step.receive and takes_synchronous(step, program) else ""
            yield _Caller(step.body, takes, step.origin.node == SELF and not step.is_shared)
    for code in program.codes:  # a restart may not be a step yet
        yield _Caller(tuple(st for hook in code.on_restart for st in hook.body), "", True)


def _list_last(block: s.Block) -> Iterator[s.Statement]:
    """Yield the sends and broadcasts after which some code always ends."""
    for statement in block[-1:]:
        if isinstance(statement, s.Send | s.Broadcast):
            yield statement
        elif isinstance(statement, s.If | s.Choose | s.Scoped):
            for inner in s.blocks_of(statement):
                yield from _list_last(inner)


def _is_only_answered(kind: str, program: Program) -> bool:
    """Do the handlers of a message keep to their own nodes, apart from a reply that ends the exchange?"""
    if program.promises:  # an observer would see whether a crash precedes the events of other nodes
        return False
    for handler in _list_handlers(kind, program):
        sent = list_synchronous_sends(handler.body, program)
        replies = tuple(st for st in _list_last(handler.body) if _is_reply(st, handler))
        if len(list_synchronous_sends(replies, program)) < len(sent):
            return False
        answered = [step for reply in sent for step in _list_handlers(reply, program)]
        if any(list_synchronous_sends(step.body, program) for step in answered):
            return False
        if not all(reads_no_other_node(step, program) for step in (handler, *answered)):
            return False
    return True


def _list_handlers(kind: str, program: Program) -> list[Step]:
    whole = (step for step in program.steps if not step.origin.is_interrupted)
    return [step for step in whole if step.receive and step.receive.kind == kind]


def _is_reply(statement: s.Statement, handler: Step) -> bool:
    match statement:
        case s.Send(to=x.Local(name)) if handler.receive:
            return name == handler.receive.sender
        case _:
            return False


def reads_no_other_node(step: Step, program: Program) -> bool:
    """Return whether a step reads no other node, as ghost code, an `assert` or a detector can."""
    owned = {variable.name for variable in program.variables if variable.owner}
    reads = own_reads = 0
    for part in (part for e in list_step_conditions(step) for part in x.walk(e)):
        match part:
            case x.Global(name) if name in owned:
                reads += 1
            case x.Apply(Op.GET, (x.Global(name), x.Local(node))) if name in owned:
                if node == SELF:
                    own_reads += 1
    return reads == own_reads
