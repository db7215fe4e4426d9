"""Finds statements that do not get from a transaction what their author would expect.

Example: `db.read_for_update(k)` without a `begin` releases its lock at once, and `sold += 1` on a ghost in
a transaction may or may not wait for the commit. The warnings come from the analysis by which lowering
places these effects, run on the same code, so they describe what the search will do.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from dsmc.base.diagnostics import Diagnostic, Mistakes, Note
from dsmc.base.frozen import cache_on_node
from dsmc.base.source import Span
from dsmc.frontend.lower.faults.fail import fail
from dsmc.frontend.lower.flow.titles import title
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.lower.transactions.analysis import Transactions, analyse, list_marks
from dsmc.frontend.pitfalls.database_calls import mark_calls
from dsmc.frontend.pitfalls.failed_transactions import check_failed_transactions
from dsmc.frontend.pitfalls.late_steps import check_late_steps
from dsmc.ir import stmt as s
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import Program

#: The help does not quote a longer statement.
_LONGEST_UPDATE = 40


def check_transactions(written: Program) -> Iterator[Diagnostic]:
    """Warn of locks that end with their statement, and of effects whose time is unclear or too late."""
    if not any(any(list_marks(block)) for block in code_of(written)):
        return
    program = inline_marked_calls(written)
    processes = [process for code in program.codes for process in code.processes]

    # One `on commit` block may be inlined in several places, and any instance may defer it.
    is_deferred: dict[Span, bool] = {}
    for process in processes:
        body, analyses = analyse(program, process)
        for analysis in analyses:
            yield from _check_instance(analysis, is_named=len(analyses) > 1)
            yield from check_late_steps(program, body, analysis)
            yield from check_failed_transactions(body, analysis)
            for block, may_be_open in analysis.list_blocks():
                is_deferred[block.span] = is_deferred.get(block.span, False) or may_be_open

    never_deferred = [span for span in is_deferred if not is_deferred[span]]
    for span in never_deferred:
        yield Diagnostic(
            "D850",
            "this `on commit` block runs outside a transaction",
            span,
            "it takes effect at once",
            "put it between `begin` and `commit`, or write `atomic { … }`",
        )


def _check_instance(analysis: Transactions, *, is_named: bool) -> Iterator[Diagnostic]:
    """Check one instance in one process. It `is_named` in the help if the process uses others too."""
    name = analysis.instance
    for mark in analysis.list_unprotected():
        yield Diagnostic(
            "D850",
            f"this statement runs outside a transaction of `{name}`",
            mark.span,
            "its lock is released at once",
            f"call `{name}.begin()` first; another table shares it only if declared `with` this one",
        )
    for update, reason in analysis.list_unmarked():
        yield _warn_unmarked(update, reason, name, is_named=is_named)


@cache_on_node
def inline_marked_calls(written: Program) -> Program:
    """Return the program with its procedures inlined, and a mark after each call of a database.

    It has the throws of faults, as after lowering, since they can lead a transaction into a `catch`.
    """
    program = written
    with suppress(Mistakes):  # lowering reports them
        program = fail(written)
    return procs(mark_calls(program))


def _warn_unmarked(
    update: s.Assign, reason: s.Statement | None, instance: str, *, is_named: bool
) -> Diagnostic:
    """Describe a ghost update. If it does not wait for the commit, `reason` is the statement to blame."""
    text = title(update)
    if len(text) > _LONGEST_UPDATE or not _is_written(update):
        text = "…"
    deferring = f"on commit of {instance}" if is_named else "on commit"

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
    """Return whether an update stands at its span. One in a hidden procedure has the span of the call."""
    value = update.value.span
    if not value.source.name:
        return True
    return value.source == update.span.source and update.span.start <= value.start < update.span.end
