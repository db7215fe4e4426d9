"""The document and the JSON data of `classify`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import click

from dsmc.analyses import families
from dsmc.analyses.classify import Matrix, Row
from dsmc.checker.results import explain_vacuity_doubt
from dsmc.checker.unused import describe_unused, list_unused_settings
from dsmc.engine.outcome import Verdict
from dsmc.reports.basis import Basis, find_basis
from dsmc.reports.document import Cell, Document, Table, build_cell, title
from dsmc.reports.json import describe_vacuity_doubt, of_job
from dsmc.traces.render.json import as_data as trace_data


def build_document(matrix: Matrix, *, traces: bool) -> Document:
    """Return the strongest guarantees under each class of faults. The page shows all guarantees."""
    rows = [(r.faults, r.history, r.family.name, _strongest(r), _lost(r)) for r in matrix.rows]
    lost = (cell.result for row in matrix.rows for cell in row.boundary)
    return Document(
        title(matrix.report),
        Table(("faults", "history", "family", "holds", "violated"), rows),
        notes=describe_unused(list_unused_settings(matrix.job)),
        traces=[result.trace for result in lost if traces and result and result.trace],
        details="".join(f"{line}\n" for line in (*_open(matrix.rows), *_list_vacuous(matrix.rows))),
        page_table=_tabulate_guarantees(matrix),
    )


def find_matrix_basis(matrix: Matrix) -> Basis:
    """Return the basis, with the warnings about the guarantees that hold."""
    return find_basis(matrix.job, matrix.results, list_own_warnings=matrix.list_warnings)


def _tabulate_guarantees(matrix: Matrix) -> Table:
    cells: dict[str, list[Cell]] = {}
    for row in matrix.rows:
        for one in row.cells:
            word, note = one.verdict.value, f"follows from {one.by}" if one.by else one.note
            cell = build_cell(one.result) if one.result else Cell(f"{word} ({note})", word)
            cells.setdefault(f"{one.guarantee} ({row.history})", []).append(cell)
    head = ("guarantee", *dict.fromkeys(row.faults for row in matrix.rows))
    return Table(head, [(name, *found) for name, found in cells.items()])


def list_unknown(row: Row) -> list[families.Cell]:
    """Return the guarantees that were not decided."""
    return [cell for cell in row.cells if cell.verdict is Verdict.UNKNOWN]


def _strongest(row: Row) -> str:
    if row.strongest:
        vacuous = {
            cell.guarantee: " (vacuously)" if cell.is_vacuous else " (in part vacuously)"
            for cell in row.cells
            if cell.is_vacuous or (cell.result and cell.result.vacuity)
        }
        for cell in row.cells:
            if cell.vacuity_doubt:
                vacuous[cell.guarantee] = " (perhaps vacuously)"
        names = [name + vacuous.get(name, "") for name in row.strongest]
        return click.style(", ".join(names), fg="yellow" if vacuous else "green")
    return (
        click.style("unknown", fg="yellow")
        if list_unknown(row)
        else click.style("nothing", fg="red")
    )


def _lost(row: Row) -> str:
    return ", ".join(f"{c.guarantee} (in {c.result.steps} steps)" for c in row.boundary if c.result)


def _open(rows: Sequence[Row]) -> list[str]:
    """What is not known, and why."""
    found = defaultdict(list)
    for row in rows:
        for cell in list_unknown(row):
            found[cell.note, row.faults, row.history].append(cell.guarantee)
    return [
        f"  unknown for {history} under {faults} ({note}): {', '.join(names)}"
        for (note, faults, history), names in found.items()
    ]


def _list_vacuous(rows: Sequence[Row]) -> list[str]:
    lines = []
    for row in rows:
        for cell in row.cells:
            if cell.result and cell.result.vacuity:
                lines.append(
                    f"  {cell.guarantee} of {row.history} holds, {cell.result.vacuity.text}"
                )
            if cell.result and cell.vacuity_doubt:
                name = f"{cell.guarantee} of {row.history}"
                lines.append(f"  {explain_vacuity_doubt(name, cell.vacuity_doubt)}")
    return list(dict.fromkeys(lines))


def as_data(matrix: Matrix) -> dict[str, Any]:
    """Return the `dsmc-classification-1` object."""

    def cell(one: families.Cell) -> dict[str, Any]:
        trace = one.result.trace if one.result is not None else None
        return {
            "guarantee": one.guarantee, "verdict": one.verdict.value, "follows_from": one.by or None,
            "note": one.note, "trace": None if trace is None else trace_data(trace),
            "vacuous": one.is_vacuous, **describe_vacuity_doubt(one.vacuity_doubt),
        }  # fmt: skip

    return {
        **of_job("classification", matrix.job),
        "rows": [
            {
                "faults": row.faults, "history": row.history, "family": row.family.name,
                "strongest": list(row.strongest), "cells": [cell(one) for one in row.cells],
            }
            for row in matrix.rows
        ],
    }  # fmt: skip
