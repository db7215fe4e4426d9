"""The document and the JSON data of `cap`."""

from __future__ import annotations

from typing import Any

from dsmc.analyses import cap
from dsmc.base.frozen import replace
from dsmc.checker.configuration import describe_clause, list_fault_clauses
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.syntax import ast
from dsmc.ir.faults import PARTITION, SEPARATING
from dsmc.reports.basis import Basis, find_basis
from dsmc.reports.document import Cell, Document, Table, build_cell, title
from dsmc.reports.json import of_job
from dsmc.traces.render.json import as_data as trace_data


def build_document(table: cap.Table) -> Document:
    """Return each property without and during a partition."""
    pairs = [(row.without, row.during) for row in table.rows]
    rows = [
        (row.name, build_cell(row.without, is_brief=True), build_cell(row.during, is_brief=True))
        for row in table.rows
    ]
    reasons = dict.fromkeys(line for pair in pairs for one in pair for line in _list_reasons(one))
    head = ("without a partition", "during a partition")
    return Document(
        title(table.reports[1]),
        Table(("", *head), rows),
        traces=[r.trace for _, r in pairs if r.trace and r.verdict is Verdict.VIOLATED],
        details="".join(f"  {line}\n" for line in reasons),
        conclusion=f"{table.summary}\n",
        summary=Cell(table.summary),
        page_table=Table(("property", *head), rows),
    )


def _list_reasons(result: Result) -> list[str]:
    """Return what the brief verdict omits."""
    vacuous = f"{result.name} holds, {result.vacuity.text}" if result.vacuity else ""
    return list(filter(None, (vacuous, result.note and f"{result.name}: {result.note}")))


def find_cap_basis(table: cap.Table) -> Basis:
    """State the faults of the second column, in which a partition never heals."""
    basis = find_basis(table.job, reports=table.reports)
    others, lasting = [], []
    for clause in list_fault_clauses(table.job):
        match clause.parts[0]:
            case ast.Word(name) if name in SEPARATING:
                lasting.append(describe_clause(clause, words={name: PARTITION, "heals": ""}))
            case _:
                others.append(describe_clause(clause))
    faults = (*others, *(lasting or [f"{PARTITION} at most 1"]))
    return replace(basis, configuration=replace(basis.configuration, faults=faults))


def as_data(table: cap.Table) -> dict[str, Any]:
    """Return the `dsmc-cap-1` object."""

    def cell(result: Result) -> dict[str, Any]:
        trace = None if result.trace is None else trace_data(result.trace)
        return {
            "verdict": result.word, "steps": result.steps, "note": result.note, "trace": trace,
        }  # fmt: skip

    rows = [
        {
            "property": row.name, "kind": "availability" if row.availability else "consistency",
            "without": cell(row.without), "during": cell(row.during),
        }
        for row in table.rows
    ]  # fmt: skip
    return {
        **of_job("cap", table.job),
        "rows": rows,
        "verdict": table.verdict,
        "summary": table.summary,
    }
