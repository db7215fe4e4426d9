"""Finds the events of a saga that stand for the rows of a transaction, but follow its commit.

Example: in `db.begin(); db.write(k, reserved); db.commit(); s.step(reserve)`, a crash can come between the
commit and the event. The row is then reserved, but nothing requires a compensation.

An event after a commit may also stand for work outside the database, which must not move into the
transaction. So a step or a compensation is reported only if the transaction has more writes than such events,
and nothing between the commit and the event looks like other work.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Span
from dsmc.frontend.lower.transactions import Transactions, list_outside_variables
from dsmc.frontend.pitfalls.database_calls import MAY_WRITE, find_call
from dsmc.ir import stmt as s
from dsmc.ir.flow import AnyLoop, Flow
from dsmc.ir.history import BEGIN_SAGA
from dsmc.ir.protocol import Program
from dsmc.ir.system import SAVED

#: After one of these, the thread has turned to something else, and its events are no longer about the commit.
_MOVES_ON = s.Atomic | s.Send | s.Broadcast | s.Receive | s.Await | s.Lock | s.Throw
#: These model work whose outcome the transaction has not decided.
_CHOICES = s.Choose | s.Pick
#: Writes are counted up to this number, which stands for more than any number of steps.
_MANY = 4


def check_late_steps(
    program: Program, body: s.Block, analysis: Transactions
) -> Iterator[Diagnostic]:
    """Warn of the late events in the analysed body of a process. Needs: marked calls, no procedures."""
    finder = _LateEvents(program, analysis)
    finder.run(body, {_Path()})
    for span, event in finder.found.items():
        help = "move it into the transaction, where it takes effect with the commit"
        if event.method != BEGIN_SAGA:
            help = (
                "if it stands for the rows, move it into the transaction; if it stands for work outside"
                f" the database, leave it here and write `atomic {{ {span.text} }}`"
            )
        yield Diagnostic(
            "D851",
            "this event follows the commit, so other steps or a crash can come between them",
            span,
            f"after the commit of `{analysis.instance}`",
            help,
        )


class _Path(NamedTuple):
    """What a thread has done in its latest transaction, and since."""

    writes: int = 0
    #: The steps and compensations, each of which accounts for a write.
    steps: int = 0
    #: The `id` of the commit, once there is one.
    commit: int | None = None
    #: Whether a choice, or an effect outside the database, has followed the commit.
    has_worked_since: bool = False


class _LateEvents(Flow[_Path]):
    def __init__(self, program: Program, analysis: Transactions) -> None:
        super().__init__()
        self._analysis = analysis
        self._instance = analysis.instance
        self._sagas = {history.name for history in program.histories if history.object == "saga"}
        self._outside = list_outside_variables(program, {analysis.instance}, SAVED)
        # Only the operations of the standard `Database` are known. Any other transaction may write.
        standard = {instance.name for instance in program.instances if instance.is_standard}
        self._start = _Path(writes=0 if analysis.instance in standard else _MANY)
        self.found: dict[Span, s.Event] = {}

    def visit(self, statement: s.Statement, facts: set[_Path]) -> set[_Path]:
        """See `Flow`."""
        is_deferred = any(
            map(s.find_commit_mark, self.around)
        )  # the analysis does not enter such code
        if not (is_deferred or self._analysis.is_reached(statement)):
            return set()
        match statement:
            case s.Try((s.Mark(s.Transact.BEGIN, _, instance),)):  # its handler is the rollback
                return {self._start} if instance == self._instance else facts
            case s.Mark(s.Transact.COMMIT, _, self._instance):
                return {path._replace(commit=id(statement)) for path in facts}
            case s.Event(history) if history in self._sagas:
                is_at_once = self._is_in_atomic() and not is_deferred
                return facts if is_at_once else self._note_event(statement, facts)
        return super().visit(statement, {self._advance(path, statement) for path in facts})

    def test_loop(self, loop: AnyLoop, facts: set[_Path], *, repeats: bool) -> set[_Path]:
        """See `Flow`. An event is not about the commit of an earlier iteration."""
        if not repeats:
            return super().test_loop(loop, facts, repeats=repeats)
        inside = {id(statement) for statement in s.walk(loop.body)}
        return {self._start if path.commit in inside else path for path in facts}

    def _advance(self, path: _Path, statement: s.Statement) -> _Path:
        """Return a path after any statement but an event of a saga, a `begin` or a commit."""
        if call := find_call(statement):
            is_write = call.database == self._instance and call.operation in MAY_WRITE
            return path._replace(writes=min(path.writes + 1, _MANY)) if is_write else path
        if path.commit is None:
            return path

        if self._is_in_atomic() and not isinstance(statement, s.Throw):
            return path  # this is the rest of the commit's own step
        if isinstance(statement, _MOVES_ON):
            return self._start
        is_outside = isinstance(statement, s.Assign) and statement.place.base.name in self._outside
        if is_outside or isinstance(statement, _CHOICES):
            return path._replace(has_worked_since=True)
        return path

    def _is_in_atomic(self) -> bool:
        return any(isinstance(outer, s.Atomic) for outer in self.around)

    def _note_event(self, event: s.Event, facts: set[_Path]) -> set[_Path]:
        if event.method == "end":
            return facts
        saving = [path for path in facts if path.commit is not None and path.writes > 0]
        if event.method == BEGIN_SAGA:  # it never stands for outside work
            if saving:
                self.found[event.span] = event
            return facts

        if any(path.writes > path.steps and not path.has_worked_since for path in saving):
            self.found[event.span] = event
        return {path._replace(steps=min(path.steps + 1, _MANY - 1)) for path in facts}
