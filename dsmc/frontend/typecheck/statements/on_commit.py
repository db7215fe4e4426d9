"""`on commit { … }`: ghost updates and events that take effect with the commit of a transaction."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck import statements
from dsmc.frontend.typecheck.scope import Scope
from dsmc.frontend.typecheck.statements import places
from dsmc.ir import stmt as s
from dsmc.ir.stmt import Transact
from dsmc.ir.traversal import walk_with_calls

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.statements import Frame

_WAITING = ast.AwaitStatement | ast.Require | ast.Receive | ast.Lock | ast.Sleep
#: Other statements that would get the errors of an `atomic` block.
_MISPLACED = ast.Loop | ast.BreakStatement | ast.StopStatement | ast.ReturnStatement | ast.OnCommit
_HARMLESS = s.Let | s.If | s.For | s.Assert | s.CallProc | s.Return
_CONTENTS = (
    "it may have ghost updates, saga and `deliver` events, `let`, `if`, `match`, `for` and `assert`"
)


def check_block(scope: Scope, written: ast.OnCommit, frame: Frame) -> s.Block:
    """Check an `on commit` block, and return it as an `Atomic` that begins with the mark `ON_COMMIT`."""
    head = Span(written.span.source, written.span.start, written.body.span.start)
    if frame.atomic:
        message = "`on commit` is not allowed in `atomic`, which takes effect at once"
        scope.problems.add("D545", head, message, help="move it before or after the block")
        return ()
    if frame.style is not statements.Style.PROCESS:
        _refuse_without_transaction(scope, head, "this code runs as one step")
        return ()
    parts = inside(written.body)
    if refused := [part for part in parts if isinstance(part, _WAITING | _MISPLACED)]:
        for part in refused:
            _refuse_part(scope, part, waits=isinstance(part, _WAITING))
        return ()
    inner = replace(frame.inside_atomic(), env=replace(frame.env, ghost=True))
    body = statements.block(scope, written.body, inner)
    for statement in walk_with_calls(body, scope.procs):
        if not _is_allowed(scope, statement):
            place = statement if statement.span.source.name else written
            _refuse_part(scope, place, waits=isinstance(statement, s.Require))
    mark = s.Mark(s.ON_COMMIT, (), written.instance.text if written.instance else "")
    return (s.Atomic((mark.at(head), *body)),)


def check_instances(scope: Scope, thread: s.Block) -> None:
    """Check that each `on commit` block of a thread belongs to exactly one instance."""
    if scope.problems:  # a call with an error is missing from the code
        return
    marks = [st for st in walk_with_calls(thread, scope.procs) if isinstance(st, s.Mark)]
    begun = list(dict.fromkeys(mark.text for mark in marks if mark.kind == Transact.BEGIN))
    for mark in (mark for mark in marks if mark.kind == s.ON_COMMIT):
        if not begun:
            _refuse_without_transaction(scope, mark.span, "its thread never begins one")
        elif mark.text not in begun and (mark.text or len(begun) > 1):
            message = "this thread has transactions of several instances"
            if mark.text:
                message = f"this thread has no transaction of `{mark.text}`"
            forms = " or ".join(f"`on commit of {name} {{ … }}`" for name in begun)
            scope.problems.add("D545", mark.span, message, help=f"write {forms}")


def _is_allowed(scope: Scope, statement: s.Statement) -> bool:
    match statement:
        case s.Assign(place):
            return places.is_ghost(scope, place.value)
        case s.Event(history):
            return scope.histories[history].is_saga or statement.does("deliver")
    return isinstance(statement, _HARMLESS)


def _refuse_part(scope: Scope, part: Node, *, waits: bool) -> None:
    message = "`on commit` cannot wait" if waits else "this is not allowed in `on commit`"
    label = "the block runs within the step of the commit" if waits else ""
    scope.problems.add(
        "D544", part.span, message, label=label, help=f"move it out of the block; {_CONTENTS}"
    )


def _refuse_without_transaction(scope: Scope, head: Span, reason: str) -> None:
    help = "put it between `begin` and `commit`, or write `atomic { … }` to take effect at once"
    scope.problems.add("D545", head, "`on commit` needs a transaction", label=reason, help=help)
