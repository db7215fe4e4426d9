"""`min` and `max` of tuples, in lexicographic order."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.typecheck import operators
from dsmc.frontend.typecheck.conversion import convert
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
    """`max(a, b)` or `min(a, b)`; None if the two cannot be compared."""
    of = join_all([arg.type for arg in args])
    if of is None or not is_ordered(of):
        return None

    def choose(a: x.Expr, b: x.Expr) -> x.Expr:
        first = operators.apply(scope, (Form.INFIX, ">=" if word == "max" else "<="), [a, b], span)
        return x.Cond(first, convert(scope, a, of, span), convert(scope, b, of, span), of)

    return share(scope, choose, *args)


def fold(scope: Scope, word: str, binders: tuple[x.Binder, ...], body: x.Expr) -> x.Expr:
    """Find one component at a time, among the ties so far. No order of iteration is involved, so
    symmetry is preserved.
    """
    lets: list[tuple[str, x.Expr]] = []
    ties = [binders[-1].where]

    def find(part: x.Expr) -> x.Expr:
        of = part.type
        if isinstance(of, t.Tuple):
            return x.Make(of, tuple(find(x.Field(part, 0, *item)) for item in enumerate(of.items)))
        best = x.Local(scope.fresh(word), of)
        among = (*binders[:-1], replace(binders[-1], where=x.conjunction(ties)))
        lets.append((best.name, x.Fold(x.Quantifier(word), among, part, of)))
        ties.append(x.equal(part, best))
        return best

    result = find(body)
    for name, value in reversed(lets):
        result = x.Let(name, value, result, result.type)
    return result
