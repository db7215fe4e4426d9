"""Finds statements that PostgreSQL would refuse, because their transaction has failed.

Example: `db.begin(); try { db.insert(k, v) } catch duplicate_key { db.read(k) }`. After the error, the
server accepts nothing but the end of the transaction. `Database` has already closed it, so it would run the
read by itself and give it a result.

An exception that leaves the `try` with the `begin`, or ends the code, stands for a rollback. So only an
*inner* `try`, which has no `begin`, can leave a thread in a failed transaction. We follow every path from
its `catch`. Code often notes the error in a local and tests that later, so a path also knows the literal
values of the locals that an inner `try` assigns.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.source import Span
from dsmc.frontend.lower.transactions.analysis import Transactions
from dsmc.frontend.pitfalls.database_calls import (
    MAY_THROW,
    Call,
    find_call,
    hide_database_code,
    list_calls,
)
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.flow import Flow
from dsmc.ir.simplify import simplify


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
