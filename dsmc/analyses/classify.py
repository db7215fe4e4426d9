"""Finds the strongest guarantees that hold of a spec's histories: without faults, under each kind of
fault of the model alone, and under all of them.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import zip_longest

from dsmc.analyses.families import Cell, Family, FamilyChecker, list_families
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE
from dsmc.checker.api import Options, Report, program_of
from dsmc.checker.limited import report_unknown
from dsmc.checker.parallel import run_checks
from dsmc.checker.results import Result
from dsmc.checker.review.availability import demand_partition, lacks_partition
from dsmc.checker.review.hazards.added_guarantees import doubt_added_guarantees
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import INTERRUPTED
from dsmc.engine.time_left import TimeLeft
from dsmc.frontend.guarantees import find_subject, state_guarantee
from dsmc.frontend.lower.convergent import ENDS
from dsmc.frontend.lower.requests import list_unstated_events
from dsmc.frontend.pitfalls import warn_of_guarantees
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import list_fault_clauses
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.histories.objects import kept_keys
from dsmc.frontend.typecheck.histories.sagas import require_begins
from dsmc.frontend.variants import derive
from dsmc.histories.declarations import Subject
from dsmc.ir import types as t
from dsmc.ir.history import History
from dsmc.ir.protocol import Program

_NO_HISTORY = Diagnostic(
    "D717",
    "there is no history to classify",
    NOWHERE,
    "",
    "declare a `history` and record its events, for example with `begin` and `end`;"
    " a `Database` has one if a guarantee names it",
)
_AVAILABLE = "available"
_CONVERGENT = "convergent"
#: The test for endless reads gets this fraction of the time.
_PROBE_FRACTION = 0.1


class Row(Frozen):
    """The verdicts on one family of guarantees of one history, under one class of faults."""

    faults: str
    history: str
    family: Family
    cells: tuple[Cell, ...]

    @property
    def strongest(self) -> tuple[str, ...]:
        """The guarantees that hold, except those that follow from another."""
        holding = tuple(cell for cell in self.cells if cell.verdict is Verdict.HOLDS)
        return self.family.find_strongest(holding)

    @property
    def boundary(self) -> tuple[Cell, ...]:
        """The weakest guarantees that are violated."""
        violated = [cell for cell in self.cells if cell.verdict is Verdict.VIOLATED]
        weaker, names = dict(self.family.members), {cell.guarantee for cell in violated}
        return tuple(cell for cell in violated if not weaker[cell.guarantee] & names)


class Matrix(Frozen):
    """The rows for one model, and the report of the last check."""

    job: Job
    rows: tuple[Row, ...]
    report: Report
    #: The histories whose availability is left out, because no model has a partition.
    unpartitioned: tuple[str, ...] = ()

    @property
    def interrupted(self) -> bool:
        """Whether Ctrl-C was pressed."""
        return self.report.interrupted

    @property
    def results(self) -> tuple[Result, ...]:
        """The results of all cells that were checked."""
        return tuple(cell.result for row in self.rows for cell in row.cells if cell.result)

    def list_warnings(self) -> tuple[Diagnostic, ...]:
        """Return the warnings about the guarantees that hold, which the spec need not declare."""
        program = program_of(self.job)
        histories = {history.name: history for history in program.histories}
        fault_classes = _list_fault_classes(self.job, program)
        holding = []
        doubts = list(demand_partition(self.job, self.results))
        for row in self.rows:
            own = [
                state_guarantee(program, histories[row.history], title) for title in row.strongest
            ]
            holding += own
            faulty = derive(self.job, faults=fault_classes[row.faults]).job
            doubts += doubt_added_guarantees(faulty, own)
        return (*warn_of_guarantees(program, holding), *doubts)


class _Task(Frozen):
    """One row of the matrix. Its cells depend on each other, so one worker checks them all."""

    faults: str
    job: Job
    history: History
    family: Family


def classify(job: Job, options: Options, watch: Watcher | None = None) -> Matrix:
    """Return the matrix of a model. All searches share the time limit. Raises `Mistakes`.

    After Ctrl-C, the guarantees that were not checked are unknown.
    """
    program = program_of(job)
    if not program.histories:
        raise Mistakes((_NO_HISTORY,))
    if errors := tuple(require_begins(program, [history.name for history in program.histories])):
        raise Mistakes(errors)
    seconds_left = TimeLeft(options.limits.seconds)
    probe = FamilyChecker(derive(job, faults=[]).job, replace(options, cluster=""), watch)
    families = {
        history.name: _select_families(program, history, probe) for history in program.histories
    }
    unpartitioned = _list_unpartitioned(job, program, families)
    for name in unpartitioned:
        families[name] = [family for family in families[name] if not _is_of_availability(family)]

    tasks = []
    for faults, clauses in _list_fault_classes(job, program).items():
        faulty = derive(job, faults=clauses).job
        for history in program.histories:
            tasks += [_Task(faults, faulty, history, family) for family in families[history.name]]
    results, stopped = run_checks(
        _check_row,
        () if probe.stopped else tasks,
        replace(options, limits=options.limits.with_left(seconds_left())),
        lambda *_: watch,
        has_timed_out=lambda result: any(cell.has_timed_out for cell in result[0]),
        interrupted=lambda result: result[1].interrupted,
        weigh=lambda task: len(task.family.members),
    )
    stopped = stopped or probe.stopped
    rows, report = [], probe.report or report_unknown(derive(job).job, options, stopped)
    for task, result in zip_longest(tasks, results):
        if isinstance(result, tuple):
            cells, report = result
        else:
            note = result.reason if result else stopped
            cells = tuple(Cell(name, Verdict.UNKNOWN, note=note) for name, _ in task.family.members)
        rows.append(Row(task.faults, task.history.name, task.family, cells))
    interrupted = report.interrupted or stopped == INTERRUPTED
    return Matrix(job, tuple(rows), replace(report, interrupted=interrupted), unpartitioned)


def _check_row(
    task: _Task, options: Options, watch: Watcher | None
) -> tuple[tuple[Cell, ...], Report]:
    checker = FamilyChecker(task.job, options, watch)
    cells = checker.decide(task.history, task.family)
    assert checker.report is not None
    return cells, checker.report


def _list_fault_classes(job: Job, program: Program) -> dict[str, list[ast.FaultClause]]:
    clauses = list_fault_clauses(job)
    kinds: dict[str, list[ast.FaultClause]] = {}
    for clause in clauses:
        start = clause.span.source, clause.span.start
        name = next((f.name for f in program.faults if (f.span.source, f.span.start) == start), "")
        if name:
            kinds.setdefault(name, []).append(clause)
    return {"no faults": [], **kinds, **({"all faults": clauses} if len(kinds) > 1 else {})}


def _list_unpartitioned(
    job: Job, program: Program, families: Mapping[str, list[Family]]
) -> tuple[str, ...]:
    """Return the histories whose availability would say nothing, since no model has a partition.

    A spec that states the guarantee itself gets the error of a plain check instead.
    """
    stated = {promise.history for promise in program.promises if promise.guarantee == _AVAILABLE}
    names = tuple(
        name
        for name, own in families.items()
        if name not in stated and any(map(_is_of_availability, own))
    )
    return names if names and lacks_partition(job) else ()


def _is_of_availability(family: Family) -> bool:
    return _AVAILABLE in dict(family.members)


def _select_families(program: Program, history: History, probe: FamilyChecker) -> list[Family]:
    """Operations can fail to converge only if reads go on forever. Availability needs its events."""
    families = list_families(history, program.promises)
    if any(list_unstated_events(program, history)):
        families = [family for family in families if not _is_of_availability(family)]
    others = [family for family in families if family.name != _CONVERGENT]
    if others == families or find_subject(history) is not Subject.OPERATIONS:
        return families
    sizes = map(t.size, kept_keys(history))
    if any(size is None or size > t.MAX_DENSE for size in sizes):
        return others
    reads_end = probe.check(history, f"{_CONVERGENT} {ENDS}", _PROBE_FRACTION)
    return others if reads_end.verdict is Verdict.HOLDS else families
