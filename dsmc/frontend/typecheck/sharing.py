"""Binds the operands of an expansion by `let`, if repeating or skipping them would do harm.

An expansion that repeats an operand would double in size at each level of nesting. One that skips an operand
would hide its range error.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import islice

from dsmc.frontend.typecheck.scope import Corrected, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.total import total

#: An operand of at most this many nodes is copied, which leaves its shape visible to the analyses.
_MAX_COPIED = 40


def share(scope: Scope, expand: Callable[..., x.Expr], *operands: x.Expr) -> x.Expr:
    """Return `expand(*operands)` with large operands bound by `let`. It must evaluate them all."""

    def is_large(operand: x.Expr) -> bool:
        return len(list(islice(x.walk(operand), _MAX_COPIED + 1))) > _MAX_COPIED

    return _bind_operands(scope, expand, operands, is_large)


def evaluate_first(scope: Scope, expand: Callable[..., x.Expr], *operands: x.Expr) -> x.Expr:
    """Return `expand(*operands)`, which may skip an operand, without losing a range error in that operand."""

    def can_fail(operand: x.Expr) -> bool:
        return not total(operand, scope.functions)

    if any(map(can_fail, operands)):
        scope.corrected.add(Corrected.SKIPPED_OPERAND)
    return _bind_operands(scope, expand, operands, can_fail)


def _bind_operands(
    scope: Scope,
    expand: Callable[..., x.Expr],
    operands: tuple[x.Expr, ...],
    needs_name: Callable[[x.Expr], bool],
) -> x.Expr:
    bound: dict[str, x.Expr] = {}

    def bind(operand: x.Expr) -> x.Expr:
        if not needs_name(operand):
            return operand
        name = scope.fresh("operand")
        bound[name] = operand
        return x.Local(name, operand.type).at(operand.span)

    result = expand(*map(bind, operands))
    if not isinstance(result.type, t.Unknown):
        for name, operand in reversed(bound.items()):
            result = x.Let(name, operand, result, result.type).at(result.span)
    return result
