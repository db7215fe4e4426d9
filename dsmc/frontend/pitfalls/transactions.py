"""Statements that do not get from a transaction what their author would expect."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.frontend.lower.transactions.analysis import analyse
from dsmc.ir.protocol import Program


def check_transactions(program: Program) -> Iterator[Diagnostic]:
    """Warn of locks that end with their statement, and of effects that do not coincide with the commit."""
    processes = (process for code in program.codes for process in code.processes)
    for found in (one for process in processes for one in analyse(program, process)[1]):
        name = found.instance
        for mark in found.list_unprotected():
            yield Diagnostic(
                "D850",
                f"this statement runs outside a transaction of `{name}`",
                mark.span,
                "its lock is released at once",
                f"call `{name}.begin()` first; another table shares it only if declared `with` this one",
            )
        for event in found.late.values():
            yield Diagnostic(
                "D851",
                "this event follows the commit, so other steps or a crash can come between them",
                event.span,
                f"after the commit of `{name}`",
                "move it into the transaction, where it takes effect with the commit",
            )
        for update, reason in found.list_immediate():
            yield Diagnostic(
                "D851",
                "this ghost update does not wait for the commit, and a rollback does not undo it",
                update.span,
                f"inside a transaction of `{name}`",
                "if that is intended, put its updates in `atomic { }`",
                (Note(reason.span, "because this reads or changes the ghost"),),
            )
