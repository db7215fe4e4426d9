"""The document and the JSON data of `selfcheck`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import click

from dsmc.analyses.selfcheck import Comparison, Found
from dsmc.checker.results import Result
from dsmc.reports.basis import Basis, find_basis
from dsmc.reports.document import Document, Table, title
from dsmc.reports.json import of_job


def build_document(found: Comparison) -> Document:
    """Return a row for each configuration, and whether they agree."""
    names = [name for name in found.names if any(one.result(name) for one in found.found)]
    table = Table(("", *names, "states", "seconds", ""), [_row(one, names) for one in found.found])
    return Document(title(found), table, details=f"{_summary(found)}\n")


def find_reference_basis(found: Comparison) -> Basis:
    """The first configuration is the unreduced reference search."""
    reports = (one.report for one in found.found if one.report)
    return find_basis(found.job, next((report.results for report in reports), ()))


def _row(one: Found, names: Sequence[str]) -> tuple[str, ...]:
    cells = [_marked(_cell(one.result(name)), one, name) for name in names]
    return (one.way.name, *cells, *_counts(one), _compared_with(one))


def _cell(result: Result | None) -> str:
    if result is None:
        return ""
    return result.word if result.steps is None else f"{result.word} in {result.steps}"


def _counts(one: Found) -> tuple[str, str]:
    if one.report is None:
        return "", ""
    s = one.report.statistics
    return _marked(f"{s.states:,}", one, "states"), f"{s.seconds + s.preparation:.2f}"


def _marked(cell: str, one: Found, what: str) -> str:
    return click.style(f"{cell} ≠", fg="red") if what in one.differences else cell


def _compared_with(one: Found) -> str:
    told = [click.style(f"differs: {', '.join(one.differences)}", fg="red")] * one.differs
    told += [f"not compared: {one.limit}"] * bool(one.limit)
    return "; ".join(told or ["no reduction applies"] * one.is_idle)


def _summary(found: Comparison) -> str:
    if found.differs:
        return click.style("The results differ: this is a bug in dsmc.", fg="red")
    told = f"All {'partial ' if found.is_open else ''}results agree."
    if not found.left:
        return told
    every = len(found.found) + found.left
    return f"{told} {found.left} of {every} configurations were not run ({found.stopped})."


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
        **of_job("selfcheck", found.job), "differs": found.differs, "open": found.is_open,
        "left": found.left,
        "ways": [_way(one) for one in found.found],
    }  # fmt: skip


def _way(one: Found) -> dict[str, Any]:
    results = one.report.results if one.report is not None else ()
    s = one.report.statistics if one.report is not None else None
    return {
        "name": _JSON_NAMES.get(one.way.name, one.way.name), "label": one.way.name,
        "differences": list(one.differences), "not_compared": one.limit,
        "properties": {r.name: {"verdict": r.verdict.value, "steps": r.steps} for r in results},
        "statistics": s and {
            "states": s.states, "transitions": s.transitions, "complete": s.complete,
            "seconds": round(s.seconds, 6), "preparation": round(s.preparation, 6),
            "reductions": s.reductions,
        },
    }  # fmt: skip
