"""Requires a saga to say when it begins.

A guarantee sees only recorded events. Without `begin`, an order that is lost before its first step leaves
none.
"""

from __future__ import annotations

from dsmc.frontend.guarantees import list_events
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir.history import BEGIN, History
from dsmc.ir.protocol import Program


def require_begins(scope: Scope, program: Program) -> None:
    """Report each saga that a guarantee reads and that records events, but never its beginning."""
    judged = {promise.history for promise in program.promises}
    for history in program.histories:
        lacks_begin = history.is_saga and history.method(BEGIN) is None
        if lacks_begin and history.name in judged and list_events(program, history.name):
            _ask_for_begin(scope, history)


def _ask_for_begin(scope: Scope, saga: History) -> None:
    recorder = f"{saga.name}[self]" if saga.delegated else saga.name
    scope.problems.add(
        "D641",
        saga.span,
        f"the saga `{saga.name}` never records its `begin`",
        label="a saga that is lost before its first step would go unnoticed",
        help=f"write `{recorder}.begin` where the orchestrator accepts the saga,"
        " in the `atomic` or the transaction that first saves it,"
        f" and make sure that a saga which fails records `{recorder}.end` too",
    )
