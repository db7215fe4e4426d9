"""`throw` and `try`, with the errors that they name."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, statements
from dsmc.frontend.typecheck.expressions import patterns
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import own
from dsmc.ir.show import show
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import walk_with_calls

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.statements import Frame

_HELP = "name the error, as in `catch duplicate_key { … }`; a last plain `catch` takes all others"


class _Arm(NamedTuple):
    """A checked `catch`. Without `errors`, it takes every exception."""

    errors: tuple[str, ...]
    handler: s.Block


def check_throw(scope: Scope, written: ast.ThrowStatement, frame: Frame) -> s.Block:
    """Return the `Throw` of an error, or of an exception without a name."""
    return (s.Throw(_name_error(scope, written.error, frame) if written.error else ""),)


def check_try(scope: Scope, written: ast.TryStatement, frame: Frame) -> s.Block:
    """Check a `try` statement, and return its code."""
    body = statements.block(scope, written.body, frame)
    arms = []
    caught: set[str] = set()
    for arm in written.catches:
        errors = tuple(_name_error(scope, error, frame) for error in arm.errors)
        for error, name in zip(arm.errors, errors, strict=True):
            if name and name in caught:
                scope.problems.add("D202", error.span, f"`{error.span.text}` is caught twice")
            caught.add(name)
        arms.append(_Arm(errors, statements.block(scope, arm.body, frame)))
    _check_names(scope, written, arms, body)

    if written.handler is not None:
        arms.append(_Arm((), statements.block(scope, written.handler, frame)))
    return _nest_arms(scope, body, arms)


def _nest_arms(scope: Scope, body: s.Block, arms: list[_Arm]) -> s.Block:
    """Wrap a body in one `Try` for each arm.

    A later arm must not catch what an earlier one throws, so that one jumps out before it runs:

        tried: {
          arm: { try { try { BODY } catch a { leave arm } } catch b { B }; leave tried }
          A
        }
    """
    *earlier, last = arms
    labels = [scope.fresh(own("arm")) for _ in earlier]
    code = body
    for label, arm in zip(labels, earlier, strict=True):
        code = (s.Try(code, (s.Leave(label),), arm.errors),)
    code = (s.Try(code, last.handler, last.errors),)

    for label, arm in zip(labels, earlier, strict=True):
        end = scope.fresh(own("tried"))
        attempt = s.Scoped(label, (*code, s.Leave(end)))
        code = (s.Scoped(end, (attempt, *arm.handler)),)
    return code


def _check_names(scope: Scope, written: ast.TryStatement, arms: list[_Arm], body: s.Block) -> None:
    """Warn of an unqualified name that may be meant for an error that no arm names."""
    if not arms:
        return
    code = walk_with_calls(body, scope.procs)
    thrown = {statement.error for statement in code if isinstance(statement, s.Throw)}
    caught = {error for arm in arms for error in arm.errors}
    for written_arm, arm in zip(written.catches, arms, strict=True):
        for name, error in zip(written_arm.errors, arm.errors, strict=True):
            if error and isinstance(name, ast.Name):
                caught_by_others = caught - {error}
                patterns.check_caught(scope, name.ident, error, thrown - caught_by_others)


def _name_error(scope: Scope, written: ast.Expr, frame: Frame) -> str:
    """Return the name `Enum.member` of an error. Report anything else, and return nothing."""
    if isinstance(written, ast.Name) and not scope.members.get(written.ident.text):
        value = None
    else:
        value = simplify(expressions.infer(scope, written, frame.env))
    if isinstance(value, x.Lit) and isinstance(value.type, t.Enum | t.Message):
        return f"{value.type.name}.{show(value.type, value.value)}"
    is_reported = value is not None and isinstance(value.type, t.Unknown)
    if not is_reported:
        message = f"`{written.span.text}` is not an error: a member of an enum, without fields"
        scope.problems.add("D541", written.span, message, help=_HELP)
    return ""
