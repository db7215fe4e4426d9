"""Finds a saga's `begin` that comes too late.

Example: `status := pending; outbox := some(charge); s.begin` in a node that can crash. A crash after the
first write leaves a pending order without its row. But no saga has begun, so the guarantee holds.

A `begin` that comes too early hides nothing. It causes a violation, whose trace says where it belongs.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.source import Span
from dsmc.frontend.lower.analyses.routines import is_wait
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.pitfalls.database_calls import (
    MAY_WRITE,
    Call,
    find_call,
    hide_database_code,
    mark_calls,
)
from dsmc.frontend.pitfalls.traffic import list_routine_bodies
from dsmc.ir import stmt as s
from dsmc.ir.faults import STOPPING
from dsmc.ir.flow import Flow
from dsmc.ir.history import BEGIN_SAGA
from dsmc.ir.protocol import Program, RoleCode
from dsmc.ir.simplify import simplify_block
from dsmc.ir.system import SAVED


def check_begins(written: Program) -> Iterator[Diagnostic]:
    """Warn of each `begin` that a crash can separate from a saved write before it."""
    if not any(history.is_saga for history in written.histories):
        return
    program = procs(mark_calls(written))
    own_variables = (variable for variable in program.variables if not variable.is_in_component)
    search = _LateBegins({variable.name for variable in own_variables if variable.storage in SAVED})
    for code in program.codes:
        for body in _list_interruptible(program, code):
            search.run(simplify_block(hide_database_code(body)), {_Path()})

    for begin, write in search.found.items():
        yield Diagnostic(
            "D819",
            "a crash can come between this `begin` and the write that saves the saga",
            begin,
            "the saga is then saved, but nothing requires it to end",
            "record `begin` in one `atomic { … }` or transaction with that write",
            (Note(write, "this is saved first"),),
        )


def _list_interruptible(program: Program, code: RoleCode) -> list[s.Block]:
    """Return the code of a role in the middle of which a node can crash. Recovery begins no new saga."""
    stopping = (fault for fault in program.faults if fault.name in STOPPING and fault.limit != 0)
    crashes = [fault for fault in stopping if fault.role == code.role]
    if any("between steps" not in crash.flags for crash in crashes):
        return list(list_routine_bodies(code))
    return [process.body for process in code.processes] if crashes else []


class _Path(NamedTuple):
    """What some code has done since it last waited for a request."""

    first_write: Span | None = None
    has_begun: bool = False
    is_in_transaction: bool = False

    def save(self, write: Span) -> _Path:
        """Return the path after a write that survives a crash."""
        return self if self.has_begun or self.first_write else self._replace(first_write=write)

    def call(self, call: Call) -> _Path:
        """Return the path after a call of a database. `D851` reports an event that follows a commit."""
        if call.operation in ("begin", "commit", "rollback"):
            return self._replace(is_in_transaction=call.operation == "begin")
        is_saved = call.operation in MAY_WRITE and not self.is_in_transaction
        return self.save(call.place) if is_saved else self


class _LateBegins(Flow[_Path]):
    """Finds the `begin` events that follow a write to a database or to one of the `saved` variables."""

    def __init__(self, saved: set[str]) -> None:
        super().__init__()
        self._saved = saved
        #: The place of the write, by the place of the event.
        self.found: dict[Span, Span] = {}

    def visit(self, statement: s.Statement, facts: set[_Path]) -> set[_Path]:
        """See `Flow`. No crash splits an `atomic` block, so it counts as one statement."""
        if call := find_call(statement):
            return {path.call(call) for path in facts}
        if is_wait(statement):
            facts = {_Path(is_in_transaction=path.is_in_transaction) for path in facts}
        if not isinstance(statement, s.Atomic | s.Event | s.Assign):
            return super().visit(statement, facts)

        if begin := _find_begin(statement):
            if writes := [path.first_write for path in facts if path.first_write]:
                self.found[begin.span] = min(writes, key=lambda write: write.start)
            return {path._replace(first_write=None, has_begun=True) for path in facts}
        if self._saved & s.assigned((statement,)):
            return {path.save(statement.span) for path in facts}
        return facts


def _find_begin(statement: s.Statement) -> s.Event | None:
    events = s.find_all((statement,), s.Event)
    return next((event for event in events if event.method == BEGIN_SAGA), None)
