"""Warns of `tx.write` events that are placed so that `atomicity` cannot see a torn transaction.

Example: `for k in Key { atomic { tx.write(k, 1); rows[k] := 1 } }`. A crash after the first iteration
leaves half a transaction on disk. But the history has only the first write, so it appears to be whole.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.guarantees import find_history
from dsmc.frontend.lower.requests.local import is_event
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of
from dsmc.ir.history import RECOVER
from dsmc.ir.protocol import Program
from dsmc.ir.system import Storage

_SURVIVES_CRASH = (Storage.STABLE, Storage.BUFFERED, Storage.SHARED)


def check_writes(program: Program) -> Iterator[Diagnostic]:
    """Warn of each `atomic` that records and stores part of a transaction. Needs: no procedures."""
    lasting = {v.name for v in program.variables if v.storage in _SURVIVES_CRASH}
    for promise in program.promises:
        history = find_history(program, promise)
        if promise.guarantee != "atomicity" or history.method(RECOVER) is None:
            continue
        key_type, _ = history.get_row_types()
        if t.size(key_type) == 1:
            continue
        for code in code_of(program):
            for block in _list_partial_blocks(code, history.name, is_followed=True):
                if lasting & s.assigned(block.body):
                    yield _describe(block, history.name)


def _list_partial_blocks(code: s.Block, history: str, *, is_followed: bool) -> Iterator[s.Atomic]:
    """Yield the `atomic` blocks with a write after which the transaction may write again.

    `is_followed` says whether it may do so after the code, as when each message brings one write.
    """
    for statement in reversed(code):
        writes = _records(statement, history, "write")
        commits = _records(statement, history, "commit")
        if not isinstance(statement, s.Atomic):
            repeats = isinstance(statement, s.For | s.While | s.Loop)
            for inner in s.blocks_of(statement):
                yield from _list_partial_blocks(inner, history, is_followed=is_followed or repeats)
        elif writes and is_followed and not commits:
            yield statement
        if writes or commits:
            is_followed = writes


def _records(statement: s.Statement, history: str, method: str) -> bool:
    return any(is_event(part, history, method) for part in s.walk((statement,)))


def _describe(block: s.Atomic, history: str) -> Diagnostic:
    write = next(part for part in s.walk(block.body) if is_event(part, history, "write"))
    return Diagnostic(
        "D865",
        "`atomicity` cannot see a crash between this write and the next one of its transaction",
        write.span,
        "recorded in the same `atomic` that stores it",
        f"record `{history}.write` before the `atomic`, so that a crash can fall between the two",
    )
