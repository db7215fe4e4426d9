"""Finds the changes of a database that bypass its operations.

Example: `db.rows[k] := 0` in an action can overwrite a committed row, and `serializable(db)` still holds.
Only the component's own code records events, so each other assignment to the rows is missing from the
history. That is harmless only in the initial state, before any transaction has begun.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of
from dsmc.ir.history import DATABASE
from dsmc.ir.protocol import Program


def check_direct_writes(written: Program) -> Iterator[Diagnostic]:
    """Warn of assignments to the `rows` of a recorded table after the initialisation."""
    if not any(history.is_database for history in written.histories):
        return
    statements = list_running_code(written)
    tables = {f"{table}.rows": table for table in _list_recorded_tables(statements)}

    for statement in statements:
        if not isinstance(statement, s.Assign) or is_prelude(statement.span.source):
            continue
        if table := tables.get(statement.place.base.name):
            yield Diagnostic(
                "D867",
                f"the guarantees of `{table}` do not see this change of its rows",
                statement.span,
                "it belongs to no transaction",
                f"use `{table}.write` or `{table}.delete`, or set the first rows in `init`",
            )


def list_running_code(written: Program) -> list[s.Statement]:
    """Return the statements outside `init` and `start`."""
    codes = tuple(replace(code, start=()) for code in written.codes)
    blocks = code_of(replace(written, starts=(), codes=codes))
    return [statement for block in blocks for statement in s.walk(block)]


def _list_recorded_tables(statements: list[s.Statement]) -> Iterator[str]:
    for statement in statements:
        match statement:
            case s.Event(kind=kind, args=(_, table, *_)) if kind == DATABASE:
                assert isinstance(table.type, t.Enum)
                yield table.type.name
