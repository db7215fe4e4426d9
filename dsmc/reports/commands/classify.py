"""The document and the JSON data of `classify`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import click

from dsmc.analyses import families
from dsmc.analyses.classify import Matrix, Row
from dsmc.checker.inputs.unused import describe_unused, list_unused_settings
from dsmc.engine.outcome import Verdict
from dsmc.reports.basis import Basis, find_basis
from dsmc.reports.document import Cell, Document, Table, build_cell, title
from dsmc.reports.json import describe_vacuity_doubt, of_job
from dsmc.traces.render.json import as_data as trace_data


def build_document(matrix: Matrix, *, traces: bool) -> Document:
    """Return the strongest guarantees under each class of faults. The page shows all guarantees."""
    rows = [
        (row.faults, row.history, row.family.name, _describe_strongest(row), _describe_lost(row))
        for row in matrix.rows
    ]
    lost = [cell.result for row in matrix.rows for cell in row.boundary if cell.result]
    counterexamples = [result.trace for result in lost if result.trace]
    details = _explain_unknown(matrix.rows)
    notes = list(describe_unused(list_unused_settings(matrix.job)))
    if matrix.unpartitioned:
        notes.append(
            f"not classified: the availability of {', '.join(matrix.unpartitioned)}, because no partition"
            " is declared; see `dsmc cap`"
        )
    return Document(
        title(matrix.report),
        Table(("faults", "history", "family", "holds", "violated"), rows),
        notes=notes,
        traces=counterexamples if traces else [],
        details="".join(f"{line}\n" for line in details),
        page_table=_tabulate_guarantees(matrix),
    )


def find_matrix_basis(matrix: Matrix) -> Basis:
    """Return the basis, with the warnings about the guarantees that hold."""
    return find_basis(matrix.job, matrix.results, list_own_warnings=matrix.list_warnings)


def _tabulate_guarantees(matrix: Matrix) -> Table:
    cells: dict[str, list[Cell]] = {}
    for row in matrix.rows:
        for cell in row.cells:
            cells.setdefault(f"{cell.guarantee} ({row.history})", []).append(_show_verdict(cell))
    head = ("guarantee", *dict.fromkeys(row.faults for row in matrix.rows))
    return Table(head, [(name, *verdicts) for name, verdicts in cells.items()])


def _show_verdict(cell: families.Cell) -> Cell:
    if cell.result:
        return build_cell(cell.result)
    note = f"follows from {cell.by}" if cell.by else cell.note
    return Cell(f"{cell.verdict.value} ({note})", cell.verdict.value)


def list_unknown(row: Row) -> list[families.Cell]:
    """Return the guarantees that were not decided."""
    return [cell for cell in row.cells if cell.verdict is Verdict.UNKNOWN]


def _describe_strongest(row: Row) -> str:
    if not row.strongest:
        if list_unknown(row):
            return click.style("unknown", fg="yellow")
        return click.style("nothing", fg="red")

    remarks = {}
    for cell in row.cells:
        if cell.vacuity_doubt:
            remarks[cell.guarantee] = " (perhaps vacuously)"
        elif cell.is_vacuous:
            remarks[cell.guarantee] = " (vacuously)"
        elif cell.result and cell.result.vacuity:
            remarks[cell.guarantee] = " (in part vacuously)"
    names = [name + remarks.get(name, "") for name in row.strongest]
    return click.style(", ".join(names), fg="yellow" if remarks else "green")


def _describe_lost(row: Row) -> str:
    return ", ".join(f"{c.guarantee} (in {c.result.steps} steps)" for c in row.boundary if c.result)


def _explain_unknown(rows: Sequence[Row]) -> list[str]:
    """Return a line for each group of guarantees that are unknown for the same reason."""
    groups = defaultdict(list)
    for row in rows:
        for cell in list_unknown(row):
            groups[cell.note, row.faults, row.history].append(cell.guarantee)
    return [
        f"  unknown for {history} under {faults} ({note}): {', '.join(names)}"
        for (note, faults, history), names in groups.items()
    ]


def as_data(matrix: Matrix) -> dict[str, Any]:
    """Return the `dsmc-classification-1` object."""
    rows = [
        {
            "faults": row.faults,
            "history": row.history,
            "family": row.family.name,
            "strongest": list(row.strongest),
            "cells": [_cell_as_data(cell) for cell in row.cells],
        }
        for row in matrix.rows
    ]
    return {**of_job("classification", matrix.job), "rows": rows}


def _cell_as_data(cell: families.Cell) -> dict[str, Any]:
    trace = cell.result.trace if cell.result is not None else None
    return {
        "guarantee": cell.guarantee,
        "verdict": cell.verdict.value,
        "follows_from": cell.by or None,
        "note": cell.note,
        "trace": None if trace is None else trace_data(trace),
        "vacuous": cell.is_vacuous,
        **describe_vacuity_doubt(cell.vacuity_doubt),
    }
