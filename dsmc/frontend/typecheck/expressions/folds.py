"""Quantifiers and folds: `forall`, `the`, `sum(e for x in S)`."""

from __future__ import annotations

from dsmc.base.diagnostics import did_you_mean
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON
from dsmc.frontend.typecheck.elsewhere import a_function, suggest_key
from dsmc.frontend.typecheck.expressions import binding, extrema, regrouping
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.signatures import UNBOUNDED, WIDEST, is_within_limit


def quantified(scope: Scope, e: ast.Quantified, env: Env) -> x.Expr:
    """`forall`, `exists`, `the`, `choose`"""
    binders, inner = binding.bind(scope, e.binders, None, env)
    body = expressions.truth(scope, e.body, inner, f"the body of `{e.word}`")
    quantifier = x.Quantifier(e.word)
    if any(isinstance(b.type, t.Unknown) for b in binders):
        return POISON
    if quantifier in (x.Quantifier.FORALL, x.Quantifier.EXISTS):
        regrouping.refuse_undefined_operand(scope, e, binders, [body])
        return x.Fold(quantifier, binders, body, t.BOOL)
    if len(binders) != 1:
        scope.problems.add(
            "D310",
            e.span,
            f"`{e.word}` binds exactly one variable",
            help="remove the other variables",
        )
        return POISON
    return x.Fold(quantifier, binders, body, binders[0].type)


_FOLDS = ("sum", "min", "max", "count", "bag", "seq")


def fold(scope: Scope, e: ast.Fold, env: Env) -> x.Expr:
    """`sum(e for x in S if p)` and its like"""
    word = e.function.ident.text if isinstance(e.function, ast.Name) else ""
    if word not in _FOLDS:
        scope.problems.add(
            "D310",
            e.function.span,
            f"`{word or 'this'}` does not take `… for x in S`",
            help=a_function(word)
            or did_you_mean(word, _FOLDS)
            or f"the available folds are {', '.join(_FOLDS)}",
        )
        return POISON
    binders, inner = binding.bind(scope, e.each.binders, e.each.condition, env)
    body = expressions.infer(scope, e.value, inner)
    if isinstance(body.type, t.Unknown) or any(isinstance(b.type, t.Unknown) for b in binders):
        return POISON
    most = _at_most(binders)
    match word:
        case "count" if isinstance(body.type, t.Bool) and not isinstance(e.value, ast.Name):
            scope.problems.add(
                "D301", e.value.span, "`count` counts all elements, including false ones",
                help="write the condition as a filter: `count(x for x in S if …)`",
            )  # fmt: skip
            return POISON
        case "count":
            return x.Fold(x.Quantifier.SUM, binders, x.number(1), t.Int(0, most))
        case "bag":
            return x.Fold(x.Quantifier.BAG, binders, body, t.Bag(body.type, _bound(most)))
        case "seq":
            return x.Fold(x.Quantifier.SEQ, binders, body, t.Seq(body.type, _bound(most)))
        case "min" | "max" if isinstance(body.type, t.Tuple) and extrema.is_ordered(body.type):
            return extrema.fold(scope, word, binders, body)
    if not isinstance(body.type, t.Int):
        wanted = "numbers" if word == "sum" else "numbers or tuples of numbers"
        message = f"`{word}` requires {wanted}, found `{t.show(body.type)}`"
        help = "" if word == "sum" else suggest_key(word, body.type)
        scope.problems.add("D301", e.value.span, message, help=help)
        return POISON
    if word != "sum":
        return x.Fold(x.Quantifier(word), binders, body, body.type)
    of = t.Int(min(0, most * body.type.low), max(0, most * body.type.high))
    total = x.Fold(x.Quantifier.SUM, binders, body, of)
    if is_within_limit(of) or most < UNBOUNDED or not is_within_limit(body.type):
        return total
    # A collection without a bound is seldom as long as it could be. A test of the limit at run time
    # lets the C engine run the spec.
    return x.Convert(total.at(e.span), WIDEST)


def _bound(most: int) -> int | None:
    return None if most >= UNBOUNDED else most


def _at_most(binders: tuple[x.Binder, ...]) -> int:
    """How many bindings there can be."""
    most = 1
    for binder in binders:
        of = binder.domain.type
        size = t.size(of.of) if isinstance(of, t.Set) else getattr(of, "bound", None)
        most *= UNBOUNDED if size is None else size
    return min(most, UNBOUNDED)
