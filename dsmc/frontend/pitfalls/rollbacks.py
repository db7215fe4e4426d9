"""Finds events that a rollback erases, although an effect of the same transaction remains.

Example: in `db.begin(); cards.put(k, v); s.step(charge); db.rollback()`, the step waits for the commit, and
so never happens. The card stays charged, but `all_or_compensated` holds.

We follow every path of each thread, and note the waiting events and the outside effects since `begin`.
An *outside effect* is a message, a write to another database, or a write to a shared or durable variable,
such as that of a store or a queue. A volatile variable is the thread's own bookkeeping, and does not count.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.source import Span
from dsmc.frontend.lower.transactions import (
    Transactions,
    analyse,
    list_marks,
    list_outside_variables,
)
from dsmc.frontend.pitfalls.database_calls import MAY_WRITE, find_call
from dsmc.frontend.pitfalls.transactions import inline_marked_calls
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import stmt as s
from dsmc.ir.flow import Flow
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import Program
from dsmc.ir.system import SAVED

#: The events that stand for an effect. If the `end` of a saga is lost, its guarantee notices that.
_EFFECT_EVENTS = ("step", "compensate", "deliver")
_ENDINGS = (s.Transact.COMMIT, s.Transact.ABORT, s.Transact.DETACH)
_STORE = "prelude/std/store.dsm"
#: The fact that is true on every path. Each other fact is the `id` of an event or an outside effect.
_REACHED = 0


def check_rollbacks(written: Program) -> Iterator[Diagnostic]:
    """Warn once of each unmarked event that shares a transaction with an outside effect."""
    has_events = any(history.object in ("saga", "broadcast") for history in written.histories)
    instances = {mark.text for block in code_of(written) for mark in list_marks(block)}
    if not has_events or not instances:
        return
    program = inline_marked_calls(written)
    outside = _list_outside_variables(program, instances)
    processes = [process for code in program.codes for process in code.processes]

    warnings: dict[Span, Diagnostic] = {}
    for process in processes:
        body, analyses = analyse(program, process)
        for analysis in analyses:
            review = _TransactionReview(analysis, outside)
            review.run(body, {_REACHED})
            for event, effect in review.at_risk.items():
                warning = _warn(event, effect, analysis.instance, is_named=len(analyses) > 1)
                warnings.setdefault(event, warning)
    yield from warnings.values()


def _list_outside_variables(program: Program, instances: set[str]) -> set[str]:
    """Return the shared and durable variables whose changes no rollback undoes."""
    outside = list_outside_variables(program, instances, SAVED)
    for variable in program.variables:
        # Even a read of a `Store` changes its hidden variables, such as the budget of stale reads.
        if variable.is_hidden and variable.span.source.name == _STORE:
            outside.discard(variable.name)
    return outside


class _TransactionReview(Flow[int]):
    """Pairs the waiting events with the outside effects, in the transactions of one instance and thread."""

    def __init__(self, analysis: Transactions, outside_variables: set[str]) -> None:
        super().__init__()
        self._analysis = analysis
        self._outside_variables = outside_variables
        #: The places of the events and of the outside effects, by their `id`.
        self._events = {
            id(effect): effect.span
            for effect in analysis.list_effects()
            if isinstance(effect, s.Event) and effect.does(*_EFFECT_EVENTS)
        }
        self._effects: dict[int, Span] = {}
        #: The place of each event that may be lost, with that of an effect which would stay.
        self.at_risk: dict[Span, Span] = {}

    def visit(self, statement: s.Statement, facts: set[int]) -> set[int]:
        if not self._analysis.is_reached(statement):
            return set()
        if s.find_commit_mark(statement):
            return facts  # it states its intent
        match statement:
            case s.Try((s.Mark(s.Transact.BEGIN, _, instance),)):  # its handler is the rollback
                return {_REACHED} if instance == self._analysis.instance else facts

        if not self._analysis.may_be_open_at(statement) or self._ends_transaction(statement):
            facts = {_REACHED}
        elif id(statement) in self._events:
            facts = self._pair_with_earlier(id(statement), facts)
        elif self._is_outside_effect(statement):
            self._effects[id(statement)] = self._locate(statement)
            facts = self._pair_with_earlier(id(statement), facts)
        return super().visit(statement, facts)

    def _pair_with_earlier(self, current: int, facts: set[int]) -> set[int]:
        """Add an event or effect to the facts, and pair it with those of the other kind."""
        if current in self._events:
            pairs = [(current, effect) for effect in self._effects if effect in facts]
        else:
            pairs = [(event, current) for event in self._events if event in facts]
        for event, effect in pairs:
            self.at_risk.setdefault(self._events[event], self._effects[effect])
        return facts | {current}

    def _ends_transaction(self, statement: s.Statement) -> bool:
        if not isinstance(statement, s.Mark) or statement.kind not in _ENDINGS:
            return False
        return statement.text == self._analysis.instance

    def _is_outside_effect(self, statement: s.Statement) -> bool:
        if call := find_call(statement):
            is_write = call.operation in MAY_WRITE
            return is_write and call.database != self._analysis.instance
        if isinstance(statement, s.Assign):
            is_outside = statement.place.base.name in self._outside_variables
            return is_outside or self._analysis.is_direct_write(statement)
        return isinstance(statement, s.Send | s.Broadcast)

    def _locate(self, statement: s.Statement) -> Span:
        """Return the place of a statement in the spec. For the library's code, that is the call."""
        spans = (inner.span for inner in (statement, *reversed(self.around)))
        in_spec = (span for span in spans if span.source.name and not is_prelude(span.source))
        return next(in_spec, statement.span)


def _warn(event: Span, effect: Span, instance: str, *, is_named: bool) -> Diagnostic:
    deferring = f"on commit of {instance}" if is_named else "on commit"
    return Diagnostic(
        "D857",
        "a rollback erases this event, but not everything that its transaction did",
        event,
        f"it waits for the commit of `{instance}`",
        "if it stands for the effect that stays, record it where that happens, such as in the handler"
        f" of a call; write `atomic {{ {event.text} }}` only if the effect is certain here, which it is"
        f" not after a timeout; if it stands for the rows, write `{deferring} {{ {event.text} }}`",
        (Note(effect, "this effect stays after a rollback"),),
    )
