"""Checks an `atomic` block that joins events to an operation of a `Store`.

Example: `atomic { if kv.put_if_absent(owner, self) { tx.commit } }` records the commit in the step in which
the store writes, as the code of a server would.

No real client can act in that step. So the block must not change what the design can do: it may record, and
keep the result in local variables, but neither assign nor test anything that others see. The variables that
its arguments read are read in an earlier step, as for any call.

`lower/late_events.py` handles a request that the store executes after its client has given up.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.components import STORE, STORE_READS, STORE_WRITES
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck import statements
from dsmc.frontend.typecheck.expressions import visible_procedures
from dsmc.frontend.typecheck.scope import Scope
from dsmc.frontend.typecheck.statements import places
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.history import BEGIN, RECOVER, UNKNOWN
from dsmc.ir.names import SELF, own
from dsmc.ir.system import Storage
from dsmc.ir.total import total
from dsmc.ir.traversal import rewrite_block, walk_with_calls

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.statements import Frame

#: The kinds of history whose events can stand for the effect of a request.
_HISTORIES = ("transactions", "saga", "commit", "broadcast")
#: The events of a transaction that say what its client or a recovering node does.
_CLIENT_EVENTS = (BEGIN, UNKNOWN, RECOVER)
_LOCAL = s.Let | s.SetLocal | s.If | s.For | s.Assert | s.CallProc | s.Return
#: These would get the errors of a plain `atomic` block, or leave the block.
_JUMPS = ast.ReturnStatement | ast.BreakStatement | ast.StopStatement
_AFTER_THE_BLOCK = (
    "move it out of the block; to use the result there, assign it to a local `var` in the block"
)


def list_operations(
    scope: Scope, body: ast.Block, frame: Frame
) -> list[tuple[ast.Call, ast.Procedure]]:
    """Return the calls of a standard `Store` that the user has written in a block."""
    operations = []
    for node in inside(body):
        if not (isinstance(node, ast.Call) and isinstance(node.function, ast.Name)):
            continue
        callee = visible_procedures.find(scope, node.function.ident.text, frame.env)
        is_of_store = callee and callee.span.source.name == STORE.source_name
        if callee and is_of_store and callee.needs_thread and not callee.is_callback:
            operations.append((node, callee))
    return operations


def check_block(scope: Scope, written: ast.Block, frame: Frame) -> s.Block:
    """Check a block with an operation. Return the step that reads its variables, if any, and its own."""
    (call, operation), *others = list_operations(scope, written, frame)
    name = operation.name.span.text
    if others:
        message = "one `atomic` block cannot have two operations of a store"
        help = "give each operation a block of its own; other clients can act between them"
        _reject(scope, others[0][0].span, message, help)
        return ()
    if name not in (*STORE_READS, *STORE_WRITES):
        _reject(scope, call.span, f"events cannot join `{name}`", "record them after the call")
        return ()
    for node in inside(written):
        if isinstance(node, _JUMPS):
            _reject_client_step(scope, node.span)
            return ()

    inner = replace(frame.inside_atomic(), joined_call=call.span)
    errors = len(scope.problems)
    body = statements.block(scope, written, inner)
    if len(scope.problems) > errors or not body:
        return ()
    request, *record = body
    if not isinstance(request, s.CallProc) or request.span != call.span:
        message = "the operation of a store must come first in its `atomic` block"
        help = "move the earlier code before the block, or its events after the operation"
        _reject(scope, call.span, message, help)
        return ()

    reader = _EarlyReader(scope, frame, operation.instance, tuple(record))
    request = replace(request, args=tuple(map(reader.read_argument, request.args)))
    recording = rewrite_block(tuple(record), reader.read_for_event)
    _check_recording(scope, recording, call.span)

    store = operation.name.text.removesuffix(f".{name}")
    is_late = name in STORE_WRITES and _has_unknown_outcomes(scope, store)
    if is_late:
        _delegate_transactions(scope, recording)
    mark = s.Mark(s.JOINED, reader.assigned, store if is_late else "")
    step = s.Atomic((mark.at(call.span), request, *recording))
    if not reader.reads:
        return (step,)
    first_read, *other_reads = reader.reads  # those without a place belong to its step
    return (first_read.at(call.span), *other_reads, step)


class _EarlyReader:
    """Moves the reads of variables out of a block, into `reads`."""

    def __init__(self, scope: Scope, frame: Frame, store: str, record: s.Block) -> None:
        self._scope = scope
        self.reads: list[s.Statement] = []
        written = {st.name for st in s.find_all(record, s.SetLocal)}
        outer = [value for value in frame.env.names.values() if isinstance(value, x.Local)]
        #: The mutable locals of the surrounding code that the block assigns.
        self.assigned = tuple(local for local in outer if local.name in written)
        self._known = {SELF, *(local.name for local in outer)} - written
        # An event would be expected to see these as the operation leaves them.
        self._late = {
            variable.name
            for variable in scope.variables.values()
            if variable.storage is Storage.GHOST or variable.subject == store
        }

    def read_argument(self, argument: x.Expr) -> x.Expr:
        """Return a local with the value of an expression, unless that reads no variable."""
        if not looked_at((argument,), self._scope.functions):
            return argument
        local = x.Local(self._scope.fresh(own("argument read")), argument.type)
        self.reads.append(s.Let(local.name, argument))
        return local

    def read_for_event(self, statement: s.Statement) -> s.Block:
        """Return an event with locals in place of its variables. Other statements stay as they are."""
        if not isinstance(statement, s.Event):
            return (statement,)
        return s.map_exprs((statement,), self._read_parts)

    def _read_parts(self, e: x.Expr) -> x.Expr:
        functions = self._scope.functions
        is_known = x.free_names(e) <= self._known and self._late.isdisjoint(
            looked_at((e,), functions)
        )
        if is_known and total(e, functions) and not isinstance(e, x.Make):
            return self.read_argument(e)
        return x.map_children(self._read_parts, e)


def _check_recording(scope: Scope, recording: s.Block, call: Span) -> None:
    """Reject each statement after the operation that does more than record it."""
    for statement in walk_with_calls(recording, scope.procs):
        span = statement.span if statement.span.source.name else call
        if not _only_records(scope, statement):
            _reject_client_step(scope, span)
            return
        for variable in _list_plain_reads(scope, statement):
            message = f"this cannot read `{variable}` in the step of the store"
            _reject(scope, span, message, "read it into a local with `let`, before the block")
            return


def _only_records(scope: Scope, statement: s.Statement) -> bool:
    match statement:
        case s.Assign(place):
            return places.is_ghost(scope, place.value)
        case s.Event(name, "does", method):
            kind = scope.histories[name].object
            is_of_client = kind == "transactions" and method in _CLIENT_EVENTS
            return kind in _HISTORIES and not is_of_client
    return isinstance(statement, _LOCAL | s.Atomic)


def _list_plain_reads(scope: Scope, statement: s.Statement) -> list[str]:
    """Return the variables other than ghosts that a statement reads, outside its blocks."""
    names = looked_at(s.exprs_of(statement), scope.functions)
    ghosts = {v.name for v in scope.variables.values() if v.storage is Storage.GHOST}
    return [name for name in names if name not in ghosts]


def _has_unknown_outcomes(scope: Scope, store: str) -> bool:
    budget = scope.constants.get(f"{store}.UNKNOWN_OUTCOMES")
    return budget is None or budget.value != 0


def _delegate_transactions(scope: Scope, recording: s.Block) -> None:
    """Let a transaction outlive its client's crash, since the store may still record its events."""
    for statement in walk_with_calls(recording, scope.procs):
        if isinstance(statement, s.Event):
            history = scope.histories[statement.history]
            if history.object == "transactions":
                scope.histories[history.name] = replace(history, delegated=True)


def _reject_client_step(scope: Scope, span: Span) -> None:
    message = "this is a step of the client, so it cannot be atomic with an operation of a store"
    _reject(scope, span, message, _AFTER_THE_BLOCK)


def _reject(scope: Scope, span: Span, message: str, help: str) -> None:
    scope.problems.add("D547", span, message, help=help)
