"""Refuses a quantifier without parentheses if an undefined operand could make its two groupings differ.

Example: in `forall p in Peer: p.vote? == yes or done`, let `done` be true, and let the first peer vote no
and the second not at all. If `or done` is outside the quantifier, the first peer decides the `forall`, and
the formula is true. If it is inside, the second peer is evaluated too, and the formula is undefined.

The parser finds these quantifiers (see `syntax/grouping.py`), but only types tell what can be undefined.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.total import total


def refuse_undefined_operand(
    scope: Scope, written: ast.Quantified, binders: tuple[x.Binder, ...], body: Iterable[x.Expr]
) -> None:
    """Report a quantifier that has two groupings, if what precedes its connective may be undefined.

    The `body` is one condition, or those of a temporal formula.
    """
    error = scope.ambiguous_if_undefined.get(written.span)
    if error is None:
        return
    after_connective = Span(written.span.source, error.span.end, written.span.end)

    def drop_later_operands(e: x.Expr) -> x.Expr:
        """Both groupings first evaluate these operands at the same point, so they may be undefined."""
        if after_connective.contains(e.span):
            return x.TRUE
        return x.map_children(drop_later_operands, e)

    first, *later = binders
    if not total(first.domain, scope.functions):  # both groupings begin by evaluating it
        binders = (replace(first, domain=x.Local("domain", first.domain.type)), *later)

    for condition in body:
        earlier = x.Fold(
            x.Quantifier(written.word), binders, drop_later_operands(condition), t.BOOL
        )
        if not total(earlier, scope.functions):
            scope.problems.extend([error])
