"""The document and the JSON data of `selfcheck`."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from typing import Any

import click

from dsmc.analyses.selfcheck import Comparison, Found
from dsmc.checker.results import Result
from dsmc.reports.basis import Basis, find_basis
from dsmc.reports.document import Document, Table, title
from dsmc.reports.json import of_job

_WIDTH = 110


def build_document(found: Comparison) -> Document:
    """Return a row for each configuration, and whether they agree."""
    names = [name for name in found.names if any(trial.result(name) for trial in found.found)]
    table = Table(
        ("", *names, "states", "seconds", ""), [_build_row(trial, names) for trial in found.found]
    )
    return Document(title(found), table, details=f"{_name_untested(found)}\n{_summarise(found)}\n")


def find_reference_basis(found: Comparison) -> Basis:
    """The first configuration is the unreduced reference search."""
    reports = (trial.report for trial in found.found if trial.report)
    return find_basis(found.job, next((report.results for report in reports), ()))


def _build_row(trial: Found, names: Sequence[str]) -> tuple[str, ...]:
    cells = [_mark_difference(_describe_result(trial.result(name)), trial, name) for name in names]
    return (trial.way.name, *cells, *_format_counts(trial), _describe_comparison(trial))


def _describe_result(result: Result | None) -> str:
    if result is None:
        return ""
    return result.word if result.steps is None else f"{result.word} in {result.steps}"


def _format_counts(trial: Found) -> tuple[str, str]:
    if trial.report is None:
        return "", ""
    statistics = trial.report.statistics
    states = _mark_difference(f"{statistics.states:,}", trial, "states")
    return states, f"{statistics.seconds + statistics.preparation:.2f}"


def _mark_difference(cell: str, trial: Found, what: str) -> str:
    return click.style(f"{cell} ≠", fg="red") if what in trial.differences else cell


def _describe_comparison(trial: Found) -> str:
    remarks = []
    if trial.differs:
        remarks.append(click.style(f"differs: {', '.join(trial.differences)}", fg="red"))
    if trial.limit:
        remarks.append(f"not compared: {trial.limit}")
    if trial.is_idle and not remarks:
        return "no reduction applies"
    return "; ".join(remarks)


def _name_untested(found: Comparison) -> str:
    """Return the shortcuts that every configuration shares, so that their agreement says nothing of them."""
    names = ", ".join(found.untested_shortcuts)
    return textwrap.fill(
        f"These shortcuts cannot be switched off, and were not tested: {names}.", _WIDTH
    )


def _summarise(comparison: Comparison) -> str:
    if comparison.differs:
        return click.style("The results differ: this is a bug in dsmc.", fg="red")
    agreement = f"All {'partial ' if comparison.is_open else ''}results agree."
    if not comparison.left:
        return agreement
    total = len(comparison.found) + comparison.left
    return f"{agreement} {comparison.left} of {total} configurations were not run ({comparison.stopped})."


#: Configurations whose name in dsmc-selfcheck-1 differs from their label in the table.
_JSON_NAMES = {
    "no narrowing": "parameters tried out",
    "loss as delay": "late for lost",
    "partial order, Python": "partial order, led",
    "all reductions, Python": "all, in the reference",
    "bounded model checking": "formulas of runs",
}


def as_data(found: Comparison) -> dict[str, Any]:
    """Return the `dsmc-selfcheck-1` object."""
    return {
        **of_job("selfcheck", found.job),
        "differs": found.differs,
        "open": found.is_open,
        "left": found.left,
        "untested_shortcuts": list(found.untested_shortcuts),
        "ways": [_trial_as_data(trial) for trial in found.found],
    }


def _trial_as_data(trial: Found) -> dict[str, Any]:
    properties = {}
    counts = None
    if trial.report is not None:
        for result in trial.report.results:
            properties[result.name] = {"verdict": result.verdict.value, "steps": result.steps}
        statistics = trial.report.statistics
        counts = {
            "states": statistics.states,
            "transitions": statistics.transitions,
            "complete": statistics.complete,
            "seconds": round(statistics.seconds, 6),
            "preparation": round(statistics.preparation, 6),
            "reductions": statistics.reductions,
        }
    return {
        "name": _JSON_NAMES.get(trial.way.name, trial.way.name),
        "label": trial.way.name,
        "differences": list(trial.differences),
        "not_compared": trial.limit,
        "properties": properties,
        "statistics": counts,
    }
