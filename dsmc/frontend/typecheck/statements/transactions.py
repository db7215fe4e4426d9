"""`transaction.begin(key, undo)` and the other statements by which a component declares its transactions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.expansion.markers import TransactionCall
from dsmc.frontend.typecheck.expressions import visible_procedures
from dsmc.frontend.typecheck.scope import Scope
from dsmc.frontend.typecheck.statements import procedures
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.stmt import Transact

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.statements import Frame


def check_call(scope: Scope, call: TransactionCall, frame: Frame) -> s.Block:
    """Return the statement's mark. That of `begin` is the body of a `Try`, whose handler is the undo."""
    key: ast.Expr | ast.NamedArgument | None = None
    undo: ast.Ident | None = None
    match call.kind, call.arguments:
        case "begin", (key, ast.Name(undo)):
            is_valid = visible_procedures.find(scope, undo.text, frame.env) is not None
        case "commit" | "abort", (key,):
            is_valid = True
        case "detach" | "expect", ():
            is_valid = True
        case _:
            is_valid = False
    if not is_valid or isinstance(key, ast.NamedArgument):
        help = (
            "write `begin(key, procedure)`, `commit(key)`, `abort(key)`, `detach()` or `expect()`"
        )
        scope.problems.add("D542", call.span, "this is no statement of `transaction`", help=help)
        return ()
    if (call.kind == "begin" or frame.thread is not None) and not frame.atomic:
        message = f"`transaction.{call.kind}` is allowed only inside `atomic`"
        if call.kind == "begin":
            message += ", in a thread"
        scope.problems.add("D542", call.span, message)
        return ()

    keys = () if key is None else (_check_key(scope, call.instance, key, frame),)
    mark = s.Mark(Transact[call.kind.upper()], keys, call.instance).at(call.span)
    if undo is None:
        return (mark,)
    rollback = s.Atomic(procedures.call(scope, undo, (), frame, call.span)).at(call.span)
    return (s.Try((mark,), (rollback,)),)


def _check_key(scope: Scope, instance: str, written: ast.Expr, frame: Frame) -> x.Expr:
    """Check the key of a transaction. All keys of an instance must have one small type."""
    key = expressions.infer(scope, written, frame.env)
    expected = scope.transaction_keys.setdefault(instance, key.type)
    if t.UNKNOWN in (key.type, expected):
        return key
    is_small = isinstance(t.set_of(expected), t.Set)
    if key.type != expected or not is_small:
        message = f"the keys of all transactions need one type, of at most {t.MAX_DENSE} values"
        scope.problems.add("D542", written.span, message, label=f"this is a `{t.show(key.type)}`")
    return key
