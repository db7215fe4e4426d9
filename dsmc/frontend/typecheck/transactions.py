"""`transaction.begin(key, undo)` and the other statements by which a component declares its transactions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, procedures
from dsmc.frontend.typecheck.expansion.renaming import TransactionCall
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.stmt import Transact

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.statements import Frame

_PARAMETERS = {"begin": 2, "commit": 1, "abort": 1, "detach": 0, "expect": 0}


def check_call(scope: Scope, call: TransactionCall, frame: Frame) -> s.Block:
    """Return the statement's mark. That of `begin` is the body of a `Try`, whose handler is the undo."""
    kind, arguments = call.kind, [a for a in call.arguments if not isinstance(a, ast.NamedArgument)]
    undo = arguments[1].ident if arguments[1:] and isinstance(arguments[1], ast.Name) else None
    has_undo = undo is not None and procedures.find(scope, undo.text, frame.env) is not None
    fits = _PARAMETERS.get(kind) == len(arguments) == len(call.arguments)
    if not fits or has_undo != (kind == "begin"):
        help = (
            "write `begin(key, procedure)`, `commit(key)`, `abort(key)`, `detach()` or `expect()`"
        )
        scope.problems.add("D542", call.span, "this is no statement of `transaction`", help=help)
        return ()
    if (kind == "begin" or frame.thread is not None) and not frame.atomic:
        message = f"`transaction.{kind}` is allowed only inside `atomic`"
        scope.problems.add("D542", call.span, message + ", in a thread" * (kind == "begin"))
        return ()
    keys = tuple(_check_key(scope, call.instance, key, frame) for key in arguments[:1])
    mark = s.Mark(Transact[kind.upper()], keys, call.instance).at(call.span)
    if undo is None:
        return (mark,)
    rollback = s.Atomic(procedures.call(scope, undo, (), frame, call.span)).at(call.span)
    return (s.Try((mark,), (rollback,)),)


def _check_key(scope: Scope, instance: str, key: ast.Expr, frame: Frame) -> x.Expr:
    """All keys of an instance have one small type."""
    found = expressions.infer(scope, key, frame.env)
    expected = scope.transaction_keys.setdefault(instance, found.type)
    if t.UNKNOWN not in (found.type, expected) and (
        found.type != expected or not isinstance(t.set_of(expected), t.Set)
    ):
        message = f"the keys of all transactions need one type, of at most {t.MAX_DENSE} values"
        scope.problems.add("D542", key.span, message, label=f"this is a `{t.show(found.type)}`")
    return found
