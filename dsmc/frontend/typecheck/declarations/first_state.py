"""Refuses temporal formulas that read the state at another moment than they seem to.

An `ltl` formula is evaluated at the start of a run. So `asking implies eventually answered` judges only
a request in the first state, and passes a design that ignores all later ones. Therefore a formula may
read the state only under a temporal operator.

A `let` only abbreviates its expression. So `let s = x: always x >= s` compares `x` with itself, and
always holds. Therefore a `let` around a temporal operator may not read the state at all.
"""

from __future__ import annotations

from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.grouping import AMBIGUOUS
from dsmc.frontend.syntax.spans import join_lines
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import expr as x
from dsmc.ir import temporal as f
from dsmc.ir.access import reads_state


def refuse_first_state(scope: Scope, formula: f.Formula, written: ast.Expr) -> None:
    """Report the first condition of an `ltl` formula that reads the state under no temporal operator."""
    condition = _find_first_state(formula)
    if condition is None or _is_ambiguous(scope, written.span):
        return

    is_filter = not condition.span.source.name  # unrolling has made it of a `where`
    span = condition.expr.span if is_filter else condition.span
    at_start = f"`(false until ({join_lines(span)}))`"
    place = "in the body of the quantifier" if is_filter else "here"
    whole = "…" if isinstance(written, ast.ValueWithLocals) else join_lines(written.span)
    scope.problems.add(
        "D618",
        span,
        "this condition is tested only in the initial state",
        label="under no temporal operator",
        help=f"write `always ({whole})` to require the formula in every state,"
        f" or test {at_start} {place} if you mean only the start",
    )


def _is_ambiguous(scope: Scope, formula: Span) -> bool:
    """Return whether the formula lacks parentheses, which may well put the condition under an operator."""
    places = (error.span for error in scope.problems.sorted() if error.code == AMBIGUOUS)
    return any(
        place.source is formula.source and formula.start <= place.start < formula.end
        for place in places
    )


def _find_first_state(formula: f.Formula) -> f.Now | None:
    match formula:
        case f.Now(expr) if reads_state(expr):
            return formula
        case f.Not(operand):
            return _find_first_state(operand)
        case f.Both(left, right) | f.Either(left, right):
            return _find_first_state(left) or _find_first_state(right)
    return None


def refuse_snapshot(scope: Scope, local: ast.LocalValue, value: x.Expr) -> None:
    """Report a `let` around a temporal operator, if its value depends on the state."""
    if not reads_state(value):
        return
    name = local.name.text
    text = join_lines(local.value.span)
    scope.problems.add(
        "D619",
        local.span,
        "a `let` around a temporal operator cannot read the state",
        label=f"`{name}` would be read anew in each state",
        help=f"write `always (forall {name} in T where {name} == ({text}): …)` to remember the value,"
        f" with its type for `T`, or move the `let` inside, as in `always (let {name} = {text}: …)`",
    )
