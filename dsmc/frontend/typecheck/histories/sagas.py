"""Requires a saga to say when it begins.

A guarantee sees only recorded events. Without `begin`, an order that is lost before its first step leaves
none.
"""

from __future__ import annotations

from collections.abc import Container, Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.guarantees import list_events
from dsmc.ir.history import BEGIN, History
from dsmc.ir.protocol import Program


def require_begins(program: Program, judged: Container[str]) -> Iterator[Diagnostic]:
    """Yield an error for each `judged` saga that records events, but never its beginning."""
    for history in program.histories:
        lacks_begin = history.is_saga and history.method(BEGIN) is None
        if lacks_begin and history.name in judged and list_events(program, history.name):
            yield _ask_for_begin(history)


def _ask_for_begin(saga: History) -> Diagnostic:
    recorder = f"{saga.name}[self]" if saga.delegated else saga.name
    return Diagnostic(
        "D641",
        f"the saga `{saga.name}` never records its `begin`",
        saga.span,
        "a saga that is lost before its first step would go unnoticed",
        f"write `{recorder}.begin` where the orchestrator accepts the saga,"
        " in the `atomic` or the transaction that first saves it,"
        f" and make sure that a saga which fails records `{recorder}.end` too",
    )
