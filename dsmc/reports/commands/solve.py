"""The document and the JSON data of `solve`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from dsmc.analyses.solve import report, run
from dsmc.base.frozen import replace
from dsmc.checker.details import read_configuration
from dsmc.checker.inputs.unused import describe_unused
from dsmc.checker.results import Result
from dsmc.reports.basis import Basis
from dsmc.reports.document import Document, Table, brief, is_listed
from dsmc.reports.json import of_job


def build_document(table: run.Table, *, traces: bool) -> Document:
    """Return the verdicts for each combination of values, and the conditions that describe them."""
    answers = _select_answers(table)
    properties = [answer.property for answer in answers]
    rows = []
    for row in table.rows:
        verdicts = [_describe_result(row.result(name)) for name in properties]
        rows.append((*map(str, row.values.values()), *verdicts))

    at_boundary = (
        row.result(answer.property) for answer in table.answers for row in answer.boundary
    )
    counterexamples = [result.trace for result in at_boundary if result and result.trace]
    name = next(row.report.system.title for row in table.rows if row.report is not None)
    return Document(
        f"{name}: {table.job.name}" if table.job.name else name,
        Table((*table.names, *properties), rows),
        describe_unused(table.unused),
        traces=counterexamples if traces else [],
        conclusion=_conclude(table),
    )


def _select_answers(table: run.Table) -> Sequence[run.Answer]:
    results = (result for row in table.rows for result in row.results)
    listed = {result.name for result in results if is_listed(result)}
    return [answer for answer in table.answers if answer.property in listed] or table.answers


def _describe_result(result: Result | None) -> str:
    """A verdict; why it is not known is said below the table."""
    return "not checked" if result is None else brief(result)


def _conclude(table: run.Table) -> str:
    """Return the text below the table: the condition for each property, and what was left open."""
    lines = []
    for answer in _select_answers(table):
        lines.append(report.sentence(answer, table))
        lines += [f"  {line}" for line in report.unknown(answer, table)]
    lines += report.list_range_errors(table)
    lines += [f"  {line}" for line in report.mistakes(table)]
    if table.left > 0:
        total = len(table.rows) + table.left
        lines.append(f"{table.stopped}: {table.left} of {total} combinations were not tried")
    return "".join(f"{line}\n" for line in lines)


def find_solution_basis(table: run.Table) -> Basis:
    """State the values that were tried. Other constants may depend on them, so they stay as written."""
    tried = {name: sorted({row.values[name] for row in table.rows}) for name in table.names}
    values = {name: " or ".join(map(str, numbers)) for name, numbers in tried.items()}
    reports = [row.report for row in table.rows if row.report]
    warnings = [warning for report in reports for warning in report.warnings]

    configuration = read_configuration(table.job, values)
    configuration = replace(configuration, defaults=configuration.defaults.difference(values))
    caveats = (caveat for row in table.rows if row.report for caveat in row.report.caveats)
    basis = Basis(configuration, tuple(dict.fromkeys(warnings))).add_caveats(caveats)
    return basis.drop_withheld_caveats()


def as_data(table: run.Table) -> dict[str, Any]:
    """Return the `dsmc-solution-1` object, in which `constants` names the varied ones."""
    values = dict(find_solution_basis(table).configuration.constants)
    return {**of_job("solution", table.job), **report.as_data(table), "constant_values": values}
