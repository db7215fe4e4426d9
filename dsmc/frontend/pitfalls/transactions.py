"""Finds statements that do not get from a transaction what their author would expect.

Example: `db.read_for_update(k)` without a `begin` releases its lock at once, and `sold += 1` on a ghost in
a transaction may or may not wait for the commit. The warnings come from the analysis by which lowering
places these effects, run on the same code, so they describe what the search will do.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Mistakes, Note
from dsmc.base.frozen import cache_on_node
from dsmc.base.source import Span
from dsmc.frontend.lower.faults.fail import fail
from dsmc.frontend.lower.flow.titles import title
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.lower.transactions import Transactions, analyse, list_marks
from dsmc.frontend.pitfalls.database_calls import (
    MAY_THROW,
    Call,
    find_call,
    hide_database_code,
    list_calls,
    mark_calls,
)
from dsmc.frontend.pitfalls.late_steps import check_late_steps
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.flow import Flow
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify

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


# ---------------------------------------------------------------- failed transactions
# Finds statements that PostgreSQL would refuse, because their transaction has failed.
#
# Example: `db.begin(); try { db.insert(k, v) } catch duplicate_key { db.read(k) }`. After the error, the
# server accepts nothing but the end of the transaction. `Database` has already closed it, so it would run the
# read by itself and give it a result.
#
# An exception that leaves the `try` with the `begin`, or ends the code, stands for a rollback. So only an
# *inner* `try`, which has no `begin`, can leave a thread in a failed transaction. We follow every path from
# its `catch`. Code often notes the error in a local and tests that later, so a path also knows the literal
# values of the locals that an inner `try` assigns.


class _Path(NamedTuple):
    """What is known on one path to a statement."""

    is_open: bool = False
    #: The statement whose error has made the open transaction fail, if any.
    failure: Span | None = None
    literals: frozenset[tuple[str, x.Expr]] = frozenset()

    def close(self) -> _Path:
        return _Path(literals=self.literals)

    def evaluate(self, expression: x.Expr) -> x.Expr:
        return simplify(x.substitute(expression, dict(self.literals)))


def check_failed_transactions(body: s.Block, analysis: Transactions) -> Iterator[Diagnostic]:
    """Report the statements of one instance that may follow an error. The `body` has its calls marked."""
    database = analysis.instance
    code = hide_database_code(body)
    tries = s.find_all(code, s.Try)
    inner_tries = [tried for tried in tries if _is_inner(tried, database)]
    if not any(list_calls(tried.body) for tried in inner_tries):
        return

    assignments = s.find_all(tuple(inner_tries), s.SetLocal)
    flow = _FailureFlow(analysis, flags={assignment.name for assignment in assignments})
    flow.run(code, {_Path()})
    if analysis.inherits:
        # The transaction spans several runs of a handler, and so can its failure.
        flow.run(code, flow.run(code, {_Path(is_open=True)}))

    for refused, failure in flow.refusals.items():
        yield Diagnostic(
            "D895",
            "PostgreSQL refuses this statement, because its transaction has failed",
            refused,
            "it can follow an error without a rollback",
            f"write `{database}.rollback()` first in the `catch`, or move `{database}.begin()` into the"
            " `try`; to go on in the same transaction, use `insert_if_absent`",
            (Note(failure, "the error of this statement is caught inside the transaction"),),
        )


def _is_inner(target: s.Statement | None, database: str) -> bool:
    """Return whether the target of an exception is a `try` that begins no transaction of a database."""
    if not isinstance(target, s.Try):
        return False
    operations = (call.operation for call in list_calls(target.body) if call.database == database)
    return "begin" not in operations


class _FailureFlow(Flow[_Path]):
    """Follows the transactions of one database through code in which its calls are only marks."""

    def __init__(self, analysis: Transactions, flags: set[str]) -> None:
        super().__init__()
        self._analysis = analysis
        self._flags = flags
        #: The errors of the call whose mark comes next.
        self._errors: list[str] = []
        #: The place of each refused statement, with that of a statement whose error it may follow.
        self.refusals: dict[Span, Span] = {}

    def assume(self, condition: x.Expr, facts: set[_Path], *, holds: bool) -> set[_Path]:
        opposite = x.FALSE if holds else x.TRUE
        return {path for path in facts if path.evaluate(condition) != opposite}

    def visit(self, statement: s.Statement, facts: set[_Path]) -> set[_Path]:
        if call := find_call(statement):
            errors, self._errors = self._errors, []
            if not self._analysis.is_reached(statement):
                return set()
            return self._visit_call(call, errors, facts)

        match statement:
            case s.Mark(kind, _, error) if kind == MAY_THROW:
                self._errors.append(error)
            case s.Let(name, value) | s.SetLocal(name, _, value):
                return {self._assign(path, name, value) for path in facts}
            case s.Throw():
                return self._throw(statement, facts)
        return super().visit(statement, facts)

    def _assign(self, path: _Path, name: str, value: x.Expr) -> _Path:
        """Note the value of a flag, or of its copy. Computed values could differ in each iteration."""
        literals = {pair for pair in path.literals if pair[0] != name}
        is_copy = isinstance(value, x.Local)
        result = path.evaluate(value) if is_copy else simplify(value)
        if isinstance(result, x.Lit) and (is_copy or name in self._flags):
            literals.add((name, result))
        return path._replace(literals=frozenset(literals))

    def _throw(self, throw: s.Throw, facts: set[_Path]) -> set[_Path]:
        stays_inside = _is_inner(self.find_target(throw), self._analysis.instance)
        if not stays_inside or id(throw) in self._analysis.aborting:
            facts = {path.close() for path in facts}
        return super().visit(throw, facts)

    def _visit_call(self, call: Call, errors: list[str], facts: set[_Path]) -> set[_Path]:
        """Follow the errors of a call, and return the paths on which it succeeds."""
        if call.database != self._analysis.instance:
            for error in errors:
                self._throw(s.Throw(error), facts)
            return facts

        closed = {path.close() for path in facts}
        ends_transaction = call.operation in ("commit", "rollback")
        if not ends_transaction:
            if failures := [path.failure for path in facts if path.failure]:
                self.refusals[call.place] = min(failures, key=lambda place: place.start)
            facts = {path for path in facts if not path.failure}

        failed = {path._replace(failure=call.place) if path.is_open else path for path in facts}
        for error in errors:
            if error.endswith("duplicate_key") and call.operation != "insert":
                continue
            # An exception without a name is a lost connection, which takes its transaction along.
            self._throw(s.Throw(error), failed if error and not ends_transaction else closed)

        if call.operation == "begin":
            return {path._replace(is_open=True) for path in facts}
        return closed if ends_transaction else facts
