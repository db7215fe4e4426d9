"""Procedures: checked once for each role, process and style of code that calls them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.base.budget import spend
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.components import STORE
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck import expressions, statements
from dsmc.frontend.typecheck.conversion import convert
from dsmc.frontend.typecheck.expressions import (
    calls,
    functions,
    patterns,
    types,
    variables,
    visible_procedures,
)
from dsmc.frontend.typecheck.histories import events
from dsmc.frontend.typecheck.scope import Env, Mode, Scope
from dsmc.frontend.typecheck.statements import results
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import RESULT, THREAD
from dsmc.ir.protocol import Proc

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.statements import Frame


def call(
    scope: Scope, ident: ast.Ident, arguments: calls.Arguments, frame: Frame, span: Span
) -> tuple[s.Statement, ...]:
    """A call of a procedure."""
    node = visible_procedures.find(scope, ident.text, frame.env)
    assert node is not None
    functions.check_capture(scope, node, span)
    is_in_one_step = frame.style is not statements.Style.PROCESS
    if node.needs_thread and is_in_one_step and span != frame.joined_call:
        message = f"`{ident.text}` takes steps of its own, but this code runs as one step"
        help = "call it from a process, handler, action or timeout, outside `atomic`"
        if node.span.source.name == STORE.source_name:
            help += "; to join events to it, write the call itself first in an `atomic { … }` of such code"
        elif frame.atomic:
            help += "; for ghost updates and saga events that belong to a commit, write `on commit { … }`"
        scope.problems.add("D505", span, message, help=help)
        return ()
    written = [(argument, frame.env) for argument in calls.positional(scope, arguments)]
    left_out = [p.default for p in node.parameters[len(written) :] if p.default is not None]
    written += [(value, frame.env.left_out) for value in left_out]
    if len(written) != len(node.parameters):
        wanted = len(node.parameters)
        parameters = ", ".join(p.name.span.text for p in node.parameters)
        scope.problems.add(
            "D311",
            span,
            f"`{ident.text}` takes {wanted} argument{'s' * (wanted != 1)}, not {len(arguments)}",
            help=f"write `{ident.text}({parameters})`",
        )
        return ()
    args = tuple(
        expressions.check(scope, a, env, types.resolve(scope, p.type), f"`{p.name.text}`")
        for (a, env), p in zip(written, node.parameters, strict=True)
    )
    name = _instance(scope, node, frame, span)
    if name is None or any(isinstance(a.type, t.Unknown) for a in args):
        return ()
    if frame.sender is not None:
        args = (*args, convert(scope, frame.sender, scope.node_type(), span))
    return (s.CallProc(name, args),)


def _instance(scope: Scope, node: ast.Procedure, frame: Frame, span: Span) -> str | None:
    role, style = frame.env.role, (frame.style.name, frame.atomic, frame.sender is not None)
    threads = t.show(frame.thread.type) if frame.thread is not None else ""
    name = ".".join(map(str, (role.name if role else "", node.name.text, *style, threads)))
    if name in scope.busy:
        scope.problems.add("D509", span, f"the procedure `{node.name.text}` calls itself")
        return None
    if name not in scope.procs:
        with scope.checking(name):
            scope.procs[name] = _checked(scope, node, name, frame)
    return name


def _checked(scope: Scope, node: ast.Procedure, name: str, frame: Frame) -> Proc:
    role, frame = frame.env.role, frame.inside_atomic() if node.is_atomic else frame
    with scope.unit():
        names: dict[str, x.Expr] = {} if frame.thread is None else {THREAD: frame.thread}
        for outer in x.free_names(frame.thread) if frame.thread is not None else ():
            scope.fresh(outer)  # no local may capture the number of the thread
        parameters: list[tuple[str, t.Type]] = []
        if role is not None and frame.env.me is not None:
            names["self"] = x.Local("self", role)
        for p in node.parameters:
            unique, of = scope.fresh(p.name.text), types.resolve(scope, p.type)
            names[p.name.text] = x.Local(unique, of)
            parameters.append((unique, of))
            if node.is_handler:
                patterns.check_qualified_cases(scope, p.name, of)
        result = node.result and x.Local(RESULT, types.resolve(scope, node.result))
        if result and results.may_fall_through(node.body):
            message = f"`{node.name.text}` can end without returning a value"
            scope.problems.add(
                "D520", node.name.span, message, help="end every path with `return …`"
            )
        env = Env(names, Mode.CODE, role)
        inner = replace(frame, env=env, loops=0, procedure=True, result=result)
        if frame.sender is not None:
            parameters.append((scope.fresh("sender"), scope.node_type()))
            inner = replace(inner, sender=x.Local(*parameters[-1]))
        body = statements.block(scope, node.body, inner)
    body = (s.Atomic(body),) if node.is_atomic else body
    handles = node.name.text if node.is_handler else ""
    traits = node.is_atomic, node.is_hidden, node.is_callback, handles, frame.sender is not None
    of = result.type if result else t.UNKNOWN
    names_in_spec = node.instance, node.name.text
    return Proc(name, tuple(parameters), body, of, *traits, node.is_hook, *names_in_spec).at(
        node.span
    )


def changes_ghosts_only(
    scope: Scope,
    written: Node,
    env: Env,
    within: tuple[str, ...] = (),
    *,
    or_histories: bool = False,
) -> bool:
    """Does a statement change only ghost variables, `or_histories`? It is `within` these procedures."""
    return _assigns_ghosts_only(scope, written, env, within, or_histories=or_histories) and not any(
        results.find_callee(scope, part, env) for part in inside(written)
    )


def _assigns_ghosts_only(
    scope: Scope, written: Node, env: Env, within: tuple[str, ...], *, or_histories: bool
) -> bool:
    """Ignores the procedures that expressions call."""

    def inside(part: Node) -> bool:
        return _assigns_ghosts_only(scope, part, env, within, or_histories=or_histories)

    spend()
    match written:
        case ast.CallStatement(ast.Call(ast.Name(ident))):
            called = visible_procedures.find(scope, ident.text, env)
            if called is None or ident.text in within:
                return False
            return changes_ghosts_only(
                scope, called.body, env, (*within, ident.text), or_histories=or_histories
            )
        case ast.CallStatement(call):
            return or_histories and events.is_history(scope, call)
        case ast.Event():
            return or_histories
        case ast.Assign(target):
            return _names_ghost(scope, target, env)
        case ast.IfStatement(_, then, orelse):
            branches = [then, *([orelse] if orelse else [])]
            return all(map(inside, branches))
        case ast.Block(items):
            return all(map(inside, items))
        case ast.ForStatement(_, _, _, body) | ast.Atomic(body) | ast.OnCommit(_, body):
            return inside(body)
        case ast.Let() | ast.Skip() | ast.AssertStatement() | ast.Emit() | ast.Describe():
            return True
        case _:
            return False


def _names_ghost(scope: Scope, target: ast.Expr, env: Env) -> bool:
    while isinstance(target, ast.Member | ast.Index) and not isinstance(target.of, ast.OwnNode):
        target = target.of
    name = target.name.text if isinstance(target, ast.Member) else getattr(target, "ident", None)
    text = name.text if isinstance(name, ast.Ident) else name
    if env.role is not None and isinstance(text, str):
        own = variables.of_role(scope, env.role, text)
        if own is not None:
            return own.storage.value == "ghost"
    declared = scope.declared.get(text) if isinstance(text, str) else None
    return (
        declared is not None
        and isinstance(declared.node, ast.Variable)
        and declared.node.storage == "ghost"
    )
