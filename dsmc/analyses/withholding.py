"""Takes back the verdicts in the table of an analysis that a plain check would not show.

Example: `lose Ack` can never occur, because nothing sends an `Ack` (the doubt `D816`). Every search of
`dsmc tolerate` then proves the property, but "holds with every budget" would be about another design.

The doubts are known only when the analysis has ended, so each function here revises a finished table.
Runs stay, since they are real whatever the author meant.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.checker.comparison.strict import find_unexercised
from dsmc.checker.doubts import describe_doubts, find_withholding
from dsmc.checker.results import Result
from dsmc.checker.verdicts import rename_result, withhold_proofs, withhold_vacuous, withhold_verdict
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import state_guarantee

if TYPE_CHECKING:
    from dsmc.analyses.cap import Table
    from dsmc.analyses.classify import Matrix, Row
    from dsmc.analyses.families import Cell
    from dsmc.analyses.selfcheck import Comparison
    from dsmc.checker.comparison.cap.classes import Finding
    from dsmc.checker.comparison.tolerance.results import Tolerance
    from dsmc.ir.protocol import Program


def withhold_tolerance(found: Tolerance, warnings: Sequence[Diagnostic]) -> Tolerance:
    """Return the result of `tolerate`, in which nothing holds beside a doubt, or only vacuously."""
    note = find_withholding(warnings)
    results = (evidence.result for p in found.profiles for evidence in p.evidence.values())
    unexercised = find_unexercised(found.job, results)

    profiles = []
    for profile in found.profiles:
        if note:
            profiles.append(profile.revise(partial(withhold_verdict, note=note)))
        elif profile.prop.name in unexercised:
            profiles.append(profile.revise(withhold_vacuous))
        else:
            profiles.append(profile)

    # An error is no failure of the model: it ends the command.
    of_doubts = describe_doubts(warning for warning in warnings if warning.is_warning)
    return replace(found, profiles=tuple(profiles), surprises=(*found.surprises, *of_doubts))


def withhold_cap(table: Table, warnings: Sequence[Diagnostic]) -> Table:
    """Return the table of `cap`, in which nothing holds beside a doubt. The class follows from its rows.

    A property that the spec states does not hold either if it is vacuous in every column.
    """
    if note := find_withholding(warnings):
        table = _revise_table(table, partial(withhold_verdict, note=note))
        return replace(table, remainders=(), waiting=None)

    program = unchosen(table.job)
    stated = {prop.name for prop in program.properties}
    stated.update(name for promise in program.promises for name in promise.list_names())
    results = (result for row in table.rows for result in (row.without, row.during))
    unexercised = find_unexercised(table.job, results) & stated
    return _revise_table(table, lambda r: withhold_vacuous(r) if r.name in unexercised else r)


def _revise_table(table: Table, revise: Callable[[Result], Result]) -> Table:
    def revise_finding(finding: Finding) -> Finding:
        readings = tuple(map(revise, finding.readings))
        return replace(finding, result=revise(finding.result), readings=readings)

    rows = tuple(
        replace(
            row,
            baseline=revise_finding(row.baseline),
            partitioned=revise_finding(row.partitioned),
            alone=row.alone and revise_finding(row.alone),
        )
        for row in table.rows
    )
    return replace(table, rows=rows)


def withhold_matrix(matrix: Matrix, warnings: Sequence[Diagnostic]) -> Matrix:
    """Return the matrix of `classify`, in which nothing holds beside a doubt.

    Nothing holds vacuously either in the family of a stated guarantee that is vacuous under all faults.
    """
    note = find_withholding(warnings)
    program = unchosen(matrix.job)
    stated_by_row = [list(_list_stated_results(program, row)) for row in matrix.rows]
    results = (result for stated in stated_by_row for result in stated)
    unexercised = find_unexercised(matrix.job, results)

    rows = []
    for row, stated in zip(matrix.rows, stated_by_row, strict=True):
        cells = row.cells
        if note:
            cells = tuple(_withhold_cell(cell, note) for cell in cells)
        elif vacuous := next((result for result in stated if result.name in unexercised), None):
            reason = withhold_vacuous(vacuous).note
            cells = tuple(_withhold_cell(c, reason) if c.is_vacuous else c for c in cells)
        rows.append(replace(row, cells=cells))
    return replace(matrix, rows=tuple(rows))


def _list_stated_results(program: Program, row: Row) -> Iterator[Result]:
    """Yield a result for each guarantee of a row that the spec states: its own, or that of a stronger one."""
    (history,) = (history for history in program.histories if history.name == row.history)
    stated = {promise.property for promise in program.promises}
    results = {cell.guarantee: cell.result for cell in row.cells}
    for cell in row.cells:
        name = state_guarantee(program, history, cell.guarantee).property
        result = cell.result or results.get(cell.by)
        if result and name in stated:
            yield rename_result(result, name)


def _withhold_cell(cell: Cell, note: str) -> Cell:
    from dsmc.analyses.families import Cell

    if cell.verdict is not Verdict.HOLDS:
        return cell
    return Cell(cell.guarantee, Verdict.UNKNOWN, note=note)


def withhold_comparison(comparison: Comparison, warnings: Sequence[Diagnostic]) -> Comparison:
    """Return the table of `selfcheck`, in which nothing holds beside a doubt. Its differences stay."""
    note = find_withholding(warnings)
    if not note:
        return comparison
    trials = (
        replace(trial, report=trial.report and withhold_proofs(trial.report, note))
        for trial in comparison.found
    )
    return replace(comparison, found=tuple(trials))
