"""Describes the code around a statement, as far as it decides whether a choice there is free.

Fairness counts only steps that change the state. If a branch of an `either` would change nothing, or
its step would block later, then fairness forces another branch.

Example: `timeout t { either { skip } or { tx.abort } }` must eventually abort, so that is no free choice.
In a plain `action`, which has no fairness, it is one.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.flow.merging import continues_step
from dsmc.frontend.lower.routines import Sending, list_kinds
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.flow import Jump
from dsmc.ir.protocol import MessageDecl, NetworkKind
from dsmc.ir.simplify import simplify

_EFFECTS = s.Assign | Sending | s.Sync | s.Event | s.Atomic
_STEPS = _EFFECTS | s.Await | s.Require | s.Pick | s.Choose | s.Receive | s.Lock | s.For


class Context(Frozen):
    """The position of a statement in its step and its thread."""

    is_atomic: bool
    #: Whether the step cannot stutter, or has no fairness, whichever branch it takes.
    is_free: bool
    #: The rest of the statement's own block.
    following: s.Block = ()
    #: In atomic code, the statements of the same step that may run before and after.
    before: s.Block = ()
    after: s.Block = ()
    #: The kind of message that the step has taken. Sending it again may restore the state.
    received: str = ""

    def enter_statement(self, block: s.Block, position: int) -> Context:
        """Return the context of one statement of a block that has this context."""
        earlier = block[:position]
        later = block[position + 1 :]
        here = replace(self, following=later)
        if self.is_atomic:
            return replace(here, before=(*self.before, *earlier), after=(*later, *self.after))
        return replace(here, is_free=self.is_free or any(map(_has_step, earlier)))

    def enter_block(self, statement: s.Statement, block: s.Block) -> Context:
        """Return the context of a block inside a statement that has this context."""
        match statement:
            case s.Atomic():
                return replace(self, is_atomic=True)
            case s.For() | s.While() if self.is_atomic:  # further iterations may follow
                return replace(self, after=(statement, *self.after))
            case s.Try(body, handler) if self.is_atomic and block is handler:
                return replace(self, before=(*self.before, *body))
            case s.Try(_, handler) if self.is_atomic:
                return replace(self, after=(*handler, *self.after))
            case s.Loop() | s.While():  # an iteration may end where it began
                return replace(self, is_free=is_step(statement))
            case s.Choose():  # a branch begins at the control point of the choice
                return self
        return self if self.is_atomic else replace(self, is_free=self.is_free or is_step(statement))


def find_handler_context(message: MessageDecl, body: s.Block) -> Context:
    """Return the context of a handler. Taking a message in flight is a change, unless it is sent again."""
    kind = message.kind.name
    is_in_flight = message.network is not NetworkKind.SYNCHRONOUS
    sends = (statement for statement in s.walk(body) if isinstance(statement, Sending))
    is_resent = any(kind in list_kinds(send.message) for send in sends)
    return Context(is_atomic=True, is_free=is_in_flight and not is_resent, received=kind)


def is_step(statement: s.Statement) -> bool:
    """Return whether a thread certainly has a control point at a statement."""
    if isinstance(statement, s.If | s.While):
        return not (isinstance(simplify(statement.condition), x.Lit) or continues_step(statement))
    return isinstance(statement, _STEPS) and not continues_step(statement)


def _has_step(statement: s.Statement) -> bool:
    return any(map(is_step, list_certain((statement,))))


def list_certain(block: s.Block) -> Iterator[s.Statement]:
    """Yield the statements that run on every path through a block, up to the first that may jump."""
    for statement in block:
        if isinstance(statement, s.Scoped | s.Labelled | s.Try):
            yield from list_certain(statement.body)
        else:
            yield statement
        parts = list(s.walk((statement,)))
        inner_jumps = {s.Leave(part.name) for part in parts if isinstance(part, s.Scoped)}
        if any(isinstance(part, Jump) and part not in inner_jumps for part in parts):
            return
