"""Names the handlers whose transactions an isolation guarantee never sees overlap.

Example: `on Like { db.begin(); …; db.commit() }` runs once at a time on its node. With one node, no update
is lost at any level, although a real server would handle two likes at once. That may be the design, so the
report states it as an assumption.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.frontend.guarantees import find_parts
from dsmc.histories.declarations import Family
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.names import written
from dsmc.ir.protocol import Program
from dsmc.ir.traversal import walk_with_calls

_OF_ISOLATION = (Family.ISOLATION, Family.ANOMALY)


def list_serial_handlers(program: Program) -> Iterator[str]:
    """Yield each handler, action or timeout with one thread whose transactions such a guarantee judges."""
    histories = {
        promise.history
        for promise in program.promises
        if any(part.family in _OF_ISOLATION for part in find_parts(program, promise))
    }
    if not histories:
        return
    procs = {proc.name: proc for proc in program.procs}
    for code in program.codes:
        for thread in code.processes:
            is_hook = thread.is_due != x.FALSE
            if not thread.is_task or is_hook or thread.count > 1:
                continue
            if any(_records(st, histories) for st in walk_with_calls(thread.body, procs)):
                yield f"`{thread.title or written(thread.name)}` of {code.role.name}"


def _records(statement: s.Statement, histories: set[str]) -> bool:
    return isinstance(statement, s.Event) and statement.history in histories
