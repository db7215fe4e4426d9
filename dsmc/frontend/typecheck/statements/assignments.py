"""Statements that change a place: assignments, and functions that are called on what they change."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, sparse_sets
from dsmc.frontend.typecheck.conversion import POISON, convert
from dsmc.frontend.typecheck.expressions import operators, partial_maps
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.frontend.typecheck.statements import places
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import Form, Op
from dsmc.ir.types import Type


def assign(
    scope: Scope, target: ast.Expr, op: str, value: ast.Expr, env: Env, span: Span
) -> tuple[s.Statement, ...]:
    """`x := e`, `x += e`, `x -= e`"""
    place = places.resolve(scope, target, env)
    if place is None or isinstance(place.type, t.Unknown):
        expressions.infer(scope, value, replace(env, ghost=True))
        return ()
    if places.is_ghost(scope, place):
        env = replace(env, ghost=True)
    if op == ":=":
        e = expressions.check(scope, value, env, place.type, "the value")
    else:
        e = _changed(scope, place, op, value, env, span)
    return () if isinstance(e.type, t.Unknown) else (places.write(scope, place, e),)


def update(
    scope: Scope, target: ast.Expr, ident: ast.Ident, call: ast.Call, env: Env
) -> tuple[s.Statement, ...]:
    """`clock.tick()`"""
    if ident.text == "send" and ident.text not in scope.functions_named:
        help = (
            f"write `send {', '.join(a.span.text for a in call.arguments)} to {target.span.text}`"
        )
        scope.unknown(ident.text, ident.span, "method", (), help=help)
        return ()
    place = places.resolve(scope, target, env)
    if place is None:
        return ()
    if places.is_ghost(scope, place):
        env = replace(env, ghost=True)
    e = expressions.check(scope, call, env, place.type, f"the result of `{ident.text}`")
    return () if isinstance(e.type, t.Unknown) else (places.write(scope, place, e),)


def _changed(scope: Scope, place: x.Expr, op: str, value: ast.Expr, env: Env, span: Span) -> x.Expr:
    """The value of a place after `+=` or `-=`."""
    now = replace(place).at(span)
    adds = op == "+="
    match place.type:
        case t.Int():
            args = [now, expressions.infer(scope, value, env)]
            e = operators.apply(scope, (Form.INFIX, op[0]), args, span)
            return convert(scope, e, place.type, span, "the result")
        case t.Set(of):
            may_be_role = isinstance(value, ast.Name) and isinstance(of, t.Role | t.NodeId)
            is_whole = _count_braces(value) > _count_sets(of) or may_be_role
            e = expressions.infer(scope, value, env, place.type if is_whole else of)
            if _count_sets(e.type) <= _count_sets(of):
                e = x.Make(place.type, (convert(scope, e, of, value.span, "the element"),))
            e = convert(scope, e, place.type, value.span)
            return _joined(Op.UNION if adds else Op.MINUS, now, e, place.type)
        case t.Map() if t.is_partial(place.type) and not adds:
            return partial_maps.call(scope, "remove", now, value, env)
        case t.Record() if element := t.element_of(place.type):
            is_whole = _count_braces(value) > _count_sets(element)
            e = expressions.infer(scope, value, env, place.type if is_whole else element)
            if _count_sets(e.type) <= _count_sets(element):
                e = convert(scope, e, element, value.span, "the element")
                return sparse_sets.update(now, e, adds=adds)
            args = [now, convert(scope, e, place.type, value.span)]
            return operators.apply(scope, (Form.INFIX, "union" if adds else "minus"), args, span)
        case t.Seq(of) if adds:
            e = expressions.infer(scope, value, env, of)
            if not isinstance(e.type, t.Seq) or isinstance(of, t.Seq):
                e = x.Make(t.Seq(of, 1), (convert(scope, e, of, value.span, "the element"),))
            if isinstance(e.type, t.Unknown) or any(a == POISON for a in x.children(e)):
                return POISON
            longer = operators.apply(scope, (Form.INFIX, "+"), [now, e], span)
            return convert(scope, longer, place.type, span)
        case t.Bag(of, bound):
            e = expressions.check(scope, value, env, of, "the element")
            if not adds:
                return _joined(Op.BAG_REMOVE, now, e, place.type)
            grown = t.Bag(of, None if bound is None else bound + 1)
            return convert(scope, _joined(Op.BAG_ADD, now, e, grown), place.type, span)
        case _:
            scope.problems.add(
                "D307",
                span,
                f"`{op}` cannot be applied to `{t.show(place.type)}`",
                help="it applies to numbers, sets, sequences and bags; `-=` also to partial maps",
            )
            return POISON


def _count_braces(value: ast.Expr) -> int:
    """How deeply are set literals nested? An operand that can be an element is one."""
    match value:
        case ast.SetValue(items):
            return 1 + max(map(_count_braces, items), default=0)
        case ast.SetComprehension(item):
            return 1 + _count_braces(item)
    return 0


def _count_sets(of: Type) -> int:
    """How deeply are sets nested in a type? A partial map counts, because it can be written `{}`."""
    element = t.element_of(of)
    return int(t.is_partial(of)) if element is None else 1 + _count_sets(element)


def _joined(op: Op, now: x.Expr, e: x.Expr, of: Type) -> x.Expr:
    if any(isinstance(part.type, t.Unknown) for part in x.walk(e)):
        return POISON
    return x.Apply(op, (now, e), of)
