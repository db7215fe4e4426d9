"""`min` and `max` of tuples, in lexicographic order."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.typecheck.conversion import convert
from dsmc.frontend.typecheck.expressions import operators
from dsmc.frontend.typecheck.scope import Scope
from dsmc.frontend.typecheck.sharing import share
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Form
from dsmc.ir.signatures import join_all


def is_ordered(of: t.Type) -> bool:
    """Is it a number, or a tuple of ordered types?"""
    return all(isinstance(part, t.Int | t.Tuple) for part in t.inside(of))


def select(scope: Scope, word: str, args: list[x.Expr], span: Span) -> x.Expr | None:
    """Return `max(a, b)` or `min(a, b)`, or None if the two cannot be compared."""
    of = join_all([arg.type for arg in args])
    if of is None or not is_ordered(of):
        return None

    def choose(a: x.Expr, b: x.Expr) -> x.Expr:
        comparison = ">=" if word == "max" else "<="
        takes_first = operators.apply(scope, (Form.INFIX, comparison), [a, b], span)
        return x.Cond(takes_first, convert(scope, a, of, span), convert(scope, b, of, span), of)

    return share(scope, choose, *args)


def fold(scope: Scope, word: str, binders: tuple[x.Binder, ...], body: x.Expr) -> x.Expr:
    """Return the `min` or `max` of a tuple over some binders, by finding one component at a time.

    `max((a, b) for p in S)` becomes `let m = max(a for p in S): (m, max(b for p in S if a == m))`.
    No order of iteration is involved, so symmetry is preserved.
    """
    *outer, innermost = binders
    lets: list[tuple[str, x.Expr]] = []
    ties = [innermost.where]  # the conditions for being best in all components so far

    def find_best(part: x.Expr) -> x.Expr:
        of = part.type
        if isinstance(of, t.Tuple):
            components = [x.Field(part, 0, index, item) for index, item in enumerate(of.items)]
            return x.Make(of, tuple(map(find_best, components)))
        best = x.Local(scope.fresh(word), of)
        among_ties = (*outer, replace(innermost, where=x.conjunction(ties)))
        lets.append((best.name, x.Fold(x.Quantifier(word), among_ties, part, of)))
        ties.append(x.equal(part, best))
        return best

    result = find_best(body)
    for name, value in reversed(lets):
        result = x.Let(name, value, result, result.type)
    return result
