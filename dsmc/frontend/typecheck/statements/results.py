"""Procedure results: `return e`, and calls inside expressions, which run before their statement."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any

from dsmc.base.frozen import Node, replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import children
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.expressions import types, visible_procedures
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.frontend.typecheck.statements import procedures
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import reads_state
from dsmc.ir.names import is_within, name_stand_in, numbered, own

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.statements import Frame

#: The parts of statements and expressions that are evaluated exactly once, in order.
_EAGER: dict[Any, tuple[str, ...]] = {
    ast.Let | ast.LocalVariable | ast.ReturnStatement: ("value",),
    ast.Assign: ("target", "value"),
    ast.Negated | ast.Negative | ast.Something | ast.Opened | ast.NamedArgument: ("value",),
    ast.IfStatement | ast.AssertStatement | ast.Conditional: ("condition",),
    ast.MatchStatement | ast.MatchValue: ("subject",),
    ast.ForStatement | ast.Pick: ("domain",),
    ast.Send | ast.Broadcast: ("message", "to"),
    ast.Sleep: ("duration",),
    ast.Reply: ("message",),
    ast.Emit: ("arguments",),
    ast.Event: ("arguments", "result"),
    ast.Call: ("function", "arguments"),
    ast.Binary: ("left", "right"),
    ast.Member | ast.Numbered: ("of",),
    ast.Index: ("of", "key"),
    ast.OpenSlice: ("of", "low", "high"),
    ast.Interval: ("low", "high"),
    ast.TupleValue | ast.SetValue | ast.SeqValue | ast.MapValue: ("items",),
    ast.Entry: ("key", "value"),
    ast.MapUpdate: ("of", "entries"),
    ast.RecordUpdate: ("of", "updates"),
    ast.Update: ("value",),
}


@functools.cache
def _get_eager_fields(kind: type) -> tuple[str, ...]:
    return next((fields for kinds, fields in _EAGER.items() if issubclass(kind, kinds)), ())


def find_callee(scope: Scope, node: Node, env: Env) -> ast.Procedure | None:
    """The procedure that a node calls, if it returns a value."""
    match node:
        case ast.Call(ast.Name(ident)):
            callee = visible_procedures.find(scope, ident.text, env)
            if callee and callee.result:
                return callee
    return None


class CallHoister:
    """Moves the calls out of one statement. `frame` binds their results."""

    def __init__(self, scope: Scope, frame: Frame) -> None:
        self._scope = scope
        self.frame = frame
        self.calls: list[s.Statement] = []

    def rewrite(self, node: Any) -> Any:
        """Return the node with a name in place of each call that it is sure to evaluate."""
        if isinstance(node, ast.CallStatement):
            return replace(node, call=self.rewrite(node.call))
        kind: type = type(node)
        fields = _get_eager_fields(kind)
        if isinstance(node, ast.Binary) and node.op in ("and", "or", "implies"):
            fields = ("left",)  # the right operand may be skipped
        earlier_frame = self.frame
        changed = {field: self._hoist(getattr(node, field)) for field in fields}
        has_hoisted = self.frame is not earlier_frame
        return replace(node, **changed) if has_hoisted else node

    def call(self, node: ast.Expr, name: str) -> x.Local:
        """Add a call to `calls`, after those in its arguments. Return the local that has its result."""
        scope = self._scope
        call = self.rewrite(node)
        callee = find_callee(scope, call, self.frame.env)
        assert callee is not None
        assert callee.result is not None

        unique = scope.fresh(name)
        if (callee.is_hidden or callee.is_callback) and name == callee.name.text:
            # The user has not named this result, so it stays internal. `own("field.x")` is taken: it is
            # the field `x` of the message that is being handled.
            unique = name_stand_in(unique) if is_within(unique, "field") else own(unique)
        result = x.Local(unique, types.resolve(scope, callee.result))
        for statement in procedures.call(scope, callee.name, call.arguments, self.frame, node.span):
            assert isinstance(statement, s.CallProc)
            self.calls.append(replace(statement, result=result.name).at(node.span))
        return result

    def is_continued_by(self, rest: s.Block) -> bool:
        """Does the rest of the statement belong to the step of its last call?

        It does if that is atomic or hidden, and the rest only binds or tests local values.
        """
        last = self.calls[-1] if self.calls else None
        if not (isinstance(last, s.CallProc) and rest):
            return False
        called = self._scope.procs[last.procedure]
        is_local = isinstance(rest[0], s.Let | s.SetLocal | s.If)
        is_local = is_local and not any(map(reads_state, s.exprs_of(rest[0])))
        return is_local and (called.is_atomic or called.is_hidden)

    def _hoist(self, part: Any) -> Any:
        """Like `rewrite`, for a part that may itself be a call, or a tuple of parts."""
        if isinstance(part, tuple):
            return tuple(map(self._hoist, part))
        callee = find_callee(self._scope, part, self.frame.env)
        if callee is None:
            return self.rewrite(part)
        result = self.call(part, callee.name.text)
        key = numbered(result.name, 0)  # not a name that a spec can write
        self.frame = self.frame.bind(key, result)
        return ast.Name(ast.Ident(key).at(part.span)).at(part.span)


def check_return(scope: Scope, written: ast.ReturnStatement, frame: Frame) -> s.Block:
    """Check a `return`, and return the statement that stores its value, if it has one."""
    result = frame.result
    if written.value is not None and result is not None:
        value = expressions.check(scope, written.value, frame.env, result.type, "the result")
        return (s.SetLocal(result.name, result.type, value),)
    if result is not None:
        scope.problems.add("D520", written.span, "this `return` needs a value")
    elif written.value is not None:
        message = "only a procedure with a result type can return a value"
        scope.problems.add("D520", written.span, message, help="write `proc name(…): T { … }`")
    return ()


def may_fall_through(node: Node | None) -> bool:
    """Can control reach the end of a statement?"""
    match node:
        case ast.ReturnStatement() | ast.StopStatement() | ast.ThrowStatement() | ast.Broken():
            return False
        case ast.Block(items):
            return all(map(may_fall_through, items))
        case ast.IfStatement(_, then, orelse):
            return may_fall_through(then) or may_fall_through(orelse)
        case ast.Interruptible(body):
            return may_fall_through(body)
        case ast.TryStatement():
            return any(map(may_fall_through, children(node)))
        case ast.Either(parts) | ast.Receive(parts) | ast.MatchStatement(_, parts):
            return any(may_fall_through(getattr(part, "body", part)) for part in parts)
        case (
            ast.Lock(body=inner) | ast.Atomic(inner) | ast.Labelled(_, inner) | ast.Catch(_, inner)
        ):
            return may_fall_through(inner)
        case ast.Loop(body) | ast.WhileStatement(ast.Truth(True), body):
            return _breaks(body)
    return True


def _breaks(node: Node) -> bool:
    if isinstance(node, ast.Loop | ast.WhileStatement | ast.ForStatement):
        return False
    return isinstance(node, ast.BreakStatement) or any(map(_breaks, children(node)))
