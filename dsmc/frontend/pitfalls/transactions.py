"""Statements that do not get from a transaction what their author would expect."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from dsmc.base.diagnostics import Diagnostic, Mistakes, Note
from dsmc.base.source import Span
from dsmc.frontend.lower.faults.fail import fail
from dsmc.frontend.lower.flow.titles import title
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.lower.transactions.analysis import analyse, list_marks
from dsmc.ir import stmt as s
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import Program

#: The help does not quote a longer statement.
_LONGEST_UPDATE = 40


def check_transactions(written: Program) -> Iterator[Diagnostic]:
    """Warn of locks that end with their statement, and of effects whose time is unclear or too late."""
    if not any(any(list_marks(block)) for block in code_of(written)):
        return
    program = procs(add_failures(written))
    threads = (analyse(program, p)[1] for code in program.codes for p in code.processes)
    blocks: dict[Span, bool] = {}
    for found, instances in ((one, every) for every in threads for one in every):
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
        for update, reason in found.list_unmarked():
            yield _warn_unmarked(update, reason, name, is_named=len(instances) > 1)
        for block, may_be_open in found.list_blocks():
            blocks[block.span] = blocks.get(block.span, False) or may_be_open
    for span in (span for span, may_be_open in blocks.items() if not may_be_open):
        yield Diagnostic(
            "D850",
            "this `on commit` block runs outside a transaction",
            span,
            "it takes effect at once",
            "put it between `begin` and `commit`, or write `atomic { … }`",
        )


def add_failures(program: Program) -> Program:
    """Add the throws of faults, as lowering does. They can lead a transaction into a `catch`."""
    with suppress(Mistakes):  # lowering reports them
        return fail(program)
    return program


def _warn_unmarked(
    update: s.Assign, reason: s.Statement | None, instance: str, *, is_named: bool
) -> Diagnostic:
    """`reason` is the statement for which the update does not wait."""
    text, deferring = title(update), "on commit" + f" of {instance}" * is_named
    text = text if len(text) <= _LONGEST_UPDATE and _is_written(update) else "…"
    label = f"it waits for the commit of `{instance}`, and never happens after a rollback"
    notes: tuple[Note, ...] = ()
    if reason:
        label = "it takes effect at once, and a rollback does not undo it"
        notes = (Note(reason.span, "because this reads or changes the ghost"),)
    return Diagnostic(
        "D851",
        "this ghost update in a transaction does not say when it takes effect",
        update.span,
        label,
        f"write `atomic {{ {text} }}` for at once, or `{deferring} {{ {text} }}` for with the commit",
        notes,
    )


def _is_written(update: s.Assign) -> bool:
    """The statements of a hidden procedure have the place of its call instead."""
    place, value = update.span, update.value.span
    return not value.source.name or (
        value.source == place.source and place.start <= value.start < place.end
    )
