"""The document and the JSON data of `solve`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from dsmc.analyses.solve import report, run
from dsmc.base.frozen import replace
from dsmc.checker.configuration import read_configuration
from dsmc.checker.results import Result
from dsmc.checker.unused import describe_unused
from dsmc.reports.basis import Basis
from dsmc.reports.document import Document, Table, brief, is_listed
from dsmc.reports.json import of_job


def build_document(table: run.Table, *, traces: bool) -> Document:
    """Return the verdicts for each combination of values, and the conditions that describe them."""
    answers = _select_answers(table)
    properties = [answer.property for answer in answers]
    rows = [
        (*map(str, row.values.values()), *(_cell(row.result(name)) for name in properties))
        for row in table.rows
    ]
    shown = (row.result(a.property) for a in table.answers for row in a.boundary)
    name = next(row.report.system.title for row in table.rows if row.report is not None)
    return Document(
        f"{name}: {table.job.name}" if table.job.name else name,
        Table((*table.names, *properties), rows),
        describe_unused(table.unused),
        traces=[result.trace for result in shown if traces and result and result.trace],
        conclusion=_conclude(table),
    )


def _select_answers(table: run.Table) -> Sequence[run.Answer]:
    results = (result for row in table.rows for result in row.results)
    listed = {result.name for result in results if is_listed(result)}
    return [answer for answer in table.answers if answer.property in listed] or table.answers


def _cell(result: Result | None) -> str:
    """A verdict; why it is not known is said below the table."""
    return "not checked" if result is None else brief(result)


def _conclude(table: run.Table) -> str:
    told = []
    for answer in _select_answers(table):
        told += [
            report.sentence(answer, table),
            *(f"  {line}" for line in report.unknown(answer, table)),
        ]
    told += report.list_range_errors(table)
    told += [f"  {line}" for line in report.mistakes(table)]
    every = len(table.rows) + table.left
    left = f"{table.stopped}: {table.left} of {every} combinations were not tried"
    return "\n".join([*told, *[left] * (table.left > 0), ""])


def find_solution_basis(table: run.Table) -> Basis:
    """State the values that were tried. Other constants may depend on them, so they stay as written."""
    tried = {name: sorted({row.values[name] for row in table.rows}) for name in table.names}
    values = {name: " or ".join(map(str, numbers)) for name, numbers in tried.items()}
    warnings = (warning for row in table.rows if row.report for warning in row.report.warnings)
    found = read_configuration(table.job, values)
    return Basis(
        replace(found, defaults=found.defaults.difference(values)), tuple(dict.fromkeys(warnings))
    )


def as_data(table: run.Table) -> dict[str, Any]:
    """Return the `dsmc-solution-1` object, in which `constants` names the varied ones."""
    values = dict(find_solution_basis(table).configuration.constants)
    return {**of_job("solution", table.job), **report.as_data(table), "constant_values": values}
