"""Finds events that survive the rollback of their transaction, although the rows that they report do not.

Example: in `db.begin(); db.write(k, 1); c.show(1); db.commit()`, the event takes effect at once. If the
commit fails, the replica still has the old value, but `convergent` compares the 1.

An event is suspected if its transaction writes. The warning is shown only if a search finds a run that rolls
the transaction back after it. A decision to abort and a vote are true after a rollback too, and an event in
`atomic` states that it takes effect at once. `rollbacks.py` has the opposite pitfall.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.lower.transactions import Transactions, analyse, list_marks
from dsmc.frontend.pitfalls.database_calls import MAY_WRITE, find_call, list_calls
from dsmc.frontend.pitfalls.suspect import Suspect, Witness, instrument, make_ghost, report_if
from dsmc.frontend.pitfalls.transactions import inline_marked_calls
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, read
from dsmc.ir.flow import Flow
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import Program

_REPORTING_ROWS = ("decide", "apply", "show")
_ROLLING_BACK = make_ghost("rolling_back", t.BOOL)
#: The facts of a path: it is reached, and its transaction has written. Any other is the `id` of an event.
_REACHED = 0
_WRITTEN = 1


def check_surviving_events(written: Program) -> Iterator[Suspect]:
    """Suspect each unmarked event of a judged history that reports the writes of an open transaction."""
    judged = {promise.history for promise in written.promises}
    histories = {h.name for h in written.histories if h.object in ("commit", "replicas")} & judged
    if not histories or not any(any(list_marks(block)) for block in code_of(written)):
        return
    program = inline_marked_calls(written)

    suspected: list[tuple[Span, str]] = []
    for process in (process for code in program.codes for process in code.processes):
        body, analyses = analyse(program, process)
        for analysis in analyses:
            is_database = any(call.database == analysis.instance for call in list_calls(body))
            review = _WritingTransactions(analysis, histories, sees_writes=is_database)
            review.run(body, {_REACHED})
            suspected += [(event.span, analysis.instance) for event in review.list_events()]

    for span, instance in dict.fromkeys(suspected):
        warning = Diagnostic(
            "D886",
            "this event stays in the history when its transaction rolls back",
            span,
            f"it does not wait for the commit of `{instance}`",
            "if it stands for the rows, record it after the commit, and again where the node recovers;"
            f" otherwise write `atomic {{ {span.text} }}`",
        )
        yield Suspect(warning, Witness(partial(_watch_rollback, span, instance)))


class _WritingTransactions(Flow[int]):
    """Collects the events that share a transaction of one instance with a write.

    Unless it `sees_writes`, as for a component of the user, every transaction is taken to write.
    """

    def __init__(self, analysis: Transactions, histories: set[str], *, sees_writes: bool) -> None:
        super().__init__()
        self._analysis = analysis
        self._histories = histories
        self._at_begin = {_REACHED} if sees_writes else {_REACHED, _WRITTEN}
        self._events: dict[int, s.Event] = {}
        self._with_write: set[int] = set()

    def list_events(self) -> list[s.Event]:
        """Return the events that some path has in one transaction with a write."""
        return [event for number, event in self._events.items() if number in self._with_write]

    def visit(self, statement: s.Statement, facts: set[int]) -> set[int]:
        if not self._analysis.is_reached(statement):
            return set()
        match statement:
            case s.Try((s.Mark(s.Transact.BEGIN, _, instance),)):  # its handler is the rollback
                return self._at_begin if instance == self._analysis.instance else facts

        call = find_call(statement)
        if not self._analysis.may_be_open_at(statement):
            facts = {_REACHED}
        elif call and call.database == self._analysis.instance and call.operation in MAY_WRITE:
            facts = facts | {_WRITTEN}
        elif isinstance(statement, s.Event) and self._reports_rows(statement):
            self._events[id(statement)] = statement
            facts = facts | {id(statement)}
        if _WRITTEN in facts:
            self._with_write |= facts
        return super().visit(statement, facts)

    def _reports_rows(self, event: s.Event) -> bool:
        is_marked = any(isinstance(outer, s.Atomic) for outer in self.around)
        is_judged = event.history in self._histories and event.method in _REPORTING_ROWS
        return is_judged and not is_marked and _is_untrue_after_rollback(event) != x.FALSE


def _is_untrue_after_rollback(event: s.Event) -> x.Expr:
    """Return the condition that an event reports something which a rollback undoes."""
    return event.args[0] if event.method == "decide" else x.TRUE


def _watch_rollback(span: Span, instance: str, program: Program) -> Program:
    """Return the program that reports a rollback after the event at this place.

    The event becomes an `on commit` block, and each rollback first runs such blocks with a flag set.
    """

    def watch(statement: s.Statement) -> s.Block:
        match statement:
            case s.Event() if statement.span == span:
                is_undone = conj(read(_ROLLING_BACK), _is_untrue_after_rollback(statement))
                return (s.Atomic((s.Mark(s.ON_COMMIT, (), instance), report_if(is_undone))),)
            case s.Mark(s.Transact.ABORT, _, name) if name == instance:
                return (
                    assign(_ROLLING_BACK, x.TRUE),
                    replace(statement, kind=s.Transact.COMMIT),
                    assign(_ROLLING_BACK, x.FALSE),
                    statement,
                )
        return (statement,)

    return instrument(program, _ROLLING_BACK, watch)
