"""Requires a saga to say when it begins, and which steps its success needs.

A guarantee sees only recorded events. Without `begin`, an order that is lost before its first step leaves
none. And an `end(true)` that names no steps cannot tell an optional step from one that was skipped.
"""

from __future__ import annotations

from dsmc.frontend.guarantees import list_events
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.conversion import POISON
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.history import BEGIN, History
from dsmc.ir.protocol import Program


def require_begins(scope: Scope, program: Program) -> None:
    """Report each saga that records events, but never its beginning."""
    for history in program.histories:
        if history.is_saga and history.method(BEGIN) is None and list_events(program, history.name):
            _ask_for_begin(scope, history)


def _ask_for_begin(scope: Scope, saga: History) -> None:
    recorder = f"{saga.name}[self]" if saga.delegated else saga.name
    scope.problems.add(
        "D641",
        saga.span,
        f"the saga `{saga.name}` never records its `begin`",
        label="a saga that is lost before its first step would go unnoticed",
        help=f"write `{recorder}.begin` where the orchestrator accepts the saga,"
        " in the `atomic` or the transaction that first saves it",
    )


def require_needed_steps(scope: Scope, saga: History, call: ast.Expr, outcome: x.Expr) -> None:
    """Report an `end(outcome)` that may state a success, since it names no steps."""
    if outcome in (x.FALSE, POISON) or saga.methods[0].asks == (t.UNKNOWN,):
        return
    (step_type,) = saga.methods[0].asks
    if isinstance(step_type, t.Int):
        steps = f"{step_type.low}..{step_type.high}"
    else:
        assert isinstance(step_type, t.Enum)
        steps = "{" + ", ".join(step_type.members) + "}"
    assert isinstance(call, ast.Call)
    (written,) = call.arguments
    scope.problems.add(
        "D642",
        call.span,
        "a success must name the steps that it needs",
        label="a skipped step would go unnoticed",
        help=f"write `{call.function.span.text}({written.span.text}, {steps})`,"
        " without the steps that are optional",
    )
