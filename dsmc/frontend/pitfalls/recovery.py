"""Warns of events that are recorded so that `atomicity` or `durability` cannot see a violation.

With `for k in Key { atomic { tx.write(k, 1); rows[k] := 1 } }`, a crash after the first iteration leaves
half a transaction on disk. But the history has only the first write, so it appears to be whole.

With `tx.recover(rows)` for a partial map, a row that a crash has erased appears to be at another shard.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.guarantees import find_history, is_recovery
from dsmc.frontend.lower.requests.local import is_event
from dsmc.histories.declarations import judges_recoveries
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of
from dsmc.ir.history import RECOVER
from dsmc.ir.ops import Op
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


def check_missing_rows(program: Program) -> Iterator[Diagnostic]:
    """Warn if the only store of a history lists just the rows that it still has. Needs: no procedures."""
    judged = [
        promise.history for promise in program.promises if judges_recoveries(promise.guarantee)
    ]
    statements = [statement for code in code_of(program) for statement in s.walk(code)]
    events = [statement for statement in statements if isinstance(statement, s.Event)]
    for history in dict.fromkeys(judged):
        recoveries = [event for event in events if event.history == history and is_recovery(event)]
        stores = {t.parts(event.client.type)[0] for event in recoveries}
        has_shards = sum(store.size for store in stores if isinstance(store, t.Role)) > 1
        for event in recoveries:
            if not has_shards and _omits_absent_keys(event.args[0]):
                yield Diagnostic(
                    "D866",
                    "`atomicity` and `durability` cannot see that a row is missing",
                    event.span,
                    "only the keys that this partial map has are judged",
                    f"list every key, as in `{history}.recover([k: rows.get(k) for k in Key])`",
                )


def _omits_absent_keys(rows: x.Expr) -> bool:
    """Return whether a map has the keys of some partial map, rather than keys that the spec lists."""
    match rows:
        case x.Fold(body=x.Cond(is_listed)) if _is_partial_map(rows):
            return any(map(_is_partial_map, x.walk(is_listed)))
        case x.Fold() | x.Lit():
            return False
        case x.Apply(Op.PUT, (other_rows, *_)):
            return _omits_absent_keys(other_rows)
        case _:
            return _is_partial_map(rows)


def _is_partial_map(value: x.Expr) -> bool:
    return isinstance(value.type, t.Map) and t.is_entry(value.type.value)
