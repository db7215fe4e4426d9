"""`throw` and `try`, with the errors that they name."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, patterns, statements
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


def check_throw(scope: Scope, written: ast.ThrowStatement, frame: Frame) -> s.Block:
    """Return the `Throw` of an error, or of an exception without a name."""
    return (s.Throw(_name_error(scope, written.error, frame) if written.error else ""),)


def check_try(scope: Scope, written: ast.TryStatement, frame: Frame) -> s.Block:
    """Return a `Try` for each arm. An arm runs outside the later ones, which do not catch its throws."""
    made = statements.block(scope, written.body, frame)
    arms: list[tuple[tuple[str, ...], s.Block]] = []
    caught: set[str] = set()
    for arm in written.catches:
        errors = tuple(_name_error(scope, error, frame) for error in arm.errors)
        for error, name in zip(arm.errors, errors, strict=True):
            if name and name in caught:
                scope.problems.add("D202", error.span, f"`{error.span.text}` is caught twice")
            caught.add(name)
        arms.append((errors, statements.block(scope, arm.body, frame)))
    _check_names(scope, written, arms, made)
    if written.handler is not None:
        arms.append(((), statements.block(scope, written.handler, frame)))
    *first, (errors, last) = arms
    names = [scope.fresh(own("arm")) for _ in first]
    for name, (named, _) in zip(names, first, strict=True):
        made = (s.Try(made, (s.Leave(name),), named),)
    made = (s.Try(made, last, errors),)
    for name, (_, handler) in zip(names, first, strict=True):
        end = scope.fresh(own("tried"))
        made = (s.Scoped(end, (s.Scoped(name, (*made, s.Leave(end))), *handler)),)
    return made


def _check_names(
    scope: Scope,
    written: ast.TryStatement,
    arms: list[tuple[tuple[str, ...], s.Block]],
    body: s.Block,
) -> None:
    """Warn of an unqualified name that may be meant for an error that no arm names."""
    if not arms:
        return
    statements = walk_with_calls(body, scope.procs)
    thrown = {statement.error for statement in statements if isinstance(statement, s.Throw)}
    caught = {error for errors, _ in arms for error in errors}
    for arm, (errors, _) in zip(written.catches, arms, strict=True):
        for name, error in zip(arm.errors, errors, strict=True):
            if error and isinstance(name, ast.Name):
                patterns.check_caught(scope, name.ident, error, thrown - (caught - {error}))


def _name_error(scope: Scope, written: ast.Expr, frame: Frame) -> str:
    """Return the name of an enum member that no member of another enum has."""
    if isinstance(written, ast.Name) and not scope.members.get(written.ident.text):
        found = None
    else:
        found = simplify(expressions.infer(scope, written, frame.env))
    if isinstance(found, x.Lit) and isinstance(found.type, t.Enum | t.Message):
        return f"{found.type.name}.{show(found.type, found.value)}"
    if found is None or not isinstance(found.type, t.Unknown):
        message = f"`{written.span.text}` is not an error: a member of an enum, without fields"
        scope.problems.add("D541", written.span, message, help=_HELP)
    return ""
