"""Keeps an expansion that repeats an operand from doubling in size at each level of nesting."""

from __future__ import annotations

from collections.abc import Callable
from itertools import islice

from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t

#: An operand of at most this many nodes is copied, which leaves its shape visible to the analyses.
_MAX_COPIED = 40


def share(scope: Scope, expand: Callable[..., x.Expr], *operands: x.Expr) -> x.Expr:
    """Return `expand(*operands)` with large operands bound by `let`. It must evaluate them all."""
    bound: dict[str, x.Expr] = {}

    def bind(operand: x.Expr) -> x.Expr:
        first_nodes = list(islice(x.walk(operand), _MAX_COPIED + 1))
        if len(first_nodes) <= _MAX_COPIED:
            return operand
        name = scope.fresh("operand")
        bound[name] = operand
        return x.Local(name, operand.type).at(operand.span)

    result = expand(*map(bind, operands))
    if not isinstance(result.type, t.Unknown):
        for name, operand in reversed(bound.items()):
            result = x.Let(name, operand, result, result.type).at(result.span)
    return result
