"""Takes back the verdicts in the table of an analysis that a plain check would not show.

Example: `lose Ack` can never occur, because nothing sends an `Ack` (the doubt `D816`). Every search of
`dsmc tolerate` then proves the property, but "holds with every budget" would be about another design.

The doubts are known only when the analysis has ended, so each function here revises a finished table.
Runs stay, since they are real whatever the author meant.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.checker.comparison.strict.suite import find_unexercised
from dsmc.checker.doubts import describe_doubts, find_withholding
from dsmc.checker.options import Report
from dsmc.checker.verdicts import withhold_vacuous, withhold_verdict
from dsmc.engine.outcome import Verdict

if TYPE_CHECKING:
    from dsmc.analyses.cap import Table
    from dsmc.analyses.classify import Matrix
    from dsmc.analyses.families import Cell
    from dsmc.analyses.selfcheck import Comparison
    from dsmc.checker.comparison.cap.classes import Finding
    from dsmc.checker.comparison.tolerance.results import Tolerance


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
    """Return the table of `cap`, in which nothing holds beside a doubt. The class follows from its rows."""
    note = find_withholding(warnings)
    if not note:
        return table
    rows = tuple(
        replace(
            row,
            baseline=_withhold_finding(row.baseline, note),
            partitioned=_withhold_finding(row.partitioned, note),
            alone=row.alone and _withhold_finding(row.alone, note),
        )
        for row in table.rows
    )
    return replace(table, rows=rows, remainders=(), waiting=None)


def _withhold_finding(finding: Finding, note: str) -> Finding:
    readings = tuple(withhold_verdict(result, note) for result in finding.readings)
    return replace(finding, result=withhold_verdict(finding.result, note), readings=readings)


def withhold_matrix(matrix: Matrix, warnings: Sequence[Diagnostic]) -> Matrix:
    """Return the matrix of `classify`, in which nothing holds beside a doubt."""
    note = find_withholding(warnings)
    if not note:
        return matrix
    rows = []
    for row in matrix.rows:
        cells = tuple(_withhold_cell(cell, note) for cell in row.cells)
        rows.append(replace(row, cells=cells))
    return replace(matrix, rows=tuple(rows))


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
        replace(trial, report=trial.report and _withhold_report(trial.report, note))
        for trial in comparison.found
    )
    return replace(comparison, found=tuple(trials))


def _withhold_report(report: Report, note: str) -> Report:
    results = tuple(withhold_verdict(result, note) for result in report.results)
    return replace(report, results=results)
