"""Warns of writes that are recorded so that `atomicity` cannot see a violation.

With `for k in Key { atomic { tx.write(k, 1); rows[k] := 1 } }`, a crash after the first iteration leaves
half a transaction on disk. But the history has only the first write, so it appears to be whole.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.guarantees import find_history
from dsmc.frontend.lower.requests.local import is_event
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.faults import STOPPING
from dsmc.ir.fresh import code_of
from dsmc.ir.history import RECOVER, RowsPromise
from dsmc.ir.protocol import Program
from dsmc.ir.system import Storage

_SURVIVES_CRASH = (Storage.STABLE, Storage.BUFFERED, Storage.SHARED)


def check_writes(program: Program) -> Iterator[Diagnostic]:
    """Warn of each `atomic` that records and stores part of a transaction. Needs: no procedures."""
    lasting = {v.name for v in program.variables if v.storage in _SURVIVES_CRASH}
    for promise in program.promises:
        history = find_history(program, promise)
        is_judged = isinstance(promise, RowsPromise) or history.method(RECOVER) is not None
        if promise.guarantee != "atomicity" or not is_judged:
            continue
        key_type, _ = history.get_row_types()
        if t.size(key_type) == 1:
            continue
        for code in code_of(program):
            for block in _list_partial_blocks(code, history.name, is_followed=True):
                if lasting & s.assigned(block.body):
                    yield _describe(block, history.name)
        if isinstance(promise, RowsPromise):
            yield from _check_single_writes(program, promise)


def _check_single_writes(program: Program, promise: RowsPromise) -> Iterator[Diagnostic]:
    """Warn of each handler that records one write as it stores it, since the others may never come."""
    history = promise.history
    functions = {function.name: function for function in program.functions}
    stored = looked_at([promise.rows], functions)
    for code in program.codes:
        # If the only store can crash before it stores a recorded write, that run shows the tear.
        if code.role.size == 1 and _may_crash_within_step(program, code.role):
            continue
        for handler in code.handlers:
            write = _find_single_write(handler.body, history)
            if write is not None and not s.assigned(handler.body).isdisjoint(stored):
                yield Diagnostic(
                    "D865",
                    "`atomicity` cannot see that the other writes of this transaction never arrive",
                    write.span,
                    "recorded only when it is stored",
                    f"record every `{history}.write` of a transaction before the first is stored",
                )


def _may_crash_within_step(program: Program, role: t.Role) -> bool:
    crashes = [fault for fault in program.faults if fault.name in STOPPING and fault.role == role]
    return any("between steps" not in fault.flags for fault in crashes)


def _find_single_write(code: s.Block, history: str) -> s.Statement | None:
    """Return the write of some code that records only one, and neither begins nor commits."""
    writes = []
    for statement in s.walk(code):
        if is_event(statement, history, "begin") or is_event(statement, history, "commit"):
            return None
        if isinstance(statement, s.For | s.While) and _records(statement, history, "write"):
            return None
        if is_event(statement, history, "write"):
            writes.append(statement)
    return writes[0] if len(writes) == 1 else None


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
