"""`classify`"""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Sequence
from functools import partial
from typing import Any

import click

from dsmc.cli.options import LIMIT, MAX_MEMORY, MAX_TIME, OK, many_checks, max_states
from dsmc.cli.running import AsJson, AsText, each
from dsmc.cli.viewing import WithPage, page_options
from dsmc.cli.workers import parallel_options


@click.command()
@many_checks
@parallel_options
@max_states("search")
@MAX_TIME
@MAX_MEMORY
@page_options
@click.option(
    "--traces", is_flag=True, help="Show counterexamples to the weakest violated guarantees."
)
def classify(jobs: Sequence[Any], options: Any, traces: bool, as_json: bool) -> None:
    """Find the strongest guarantees that hold under each fault.

    Runs one search per guarantee and kind of fault. Exits with 0, or with 3 if a result is unknown.
    """
    reporter = AsJson(_as_data) if as_json else AsText(partial(_text, traces=traces))
    with_page = WithPage(reporter, "build_classify_section")
    sys.exit(each(jobs, partial(_classified, options=options), _code, with_page))


def _classified(job: Any, options: Any) -> Any:
    from dsmc.analyses.classify import classify as asked
    from dsmc.cli.process.progress import progress

    with progress(job.name or job.path.stem) as watch:
        return asked(job, options, watch)


def _code(matrix: Any) -> int:
    return LIMIT if any(map(_unknown, matrix.rows)) else OK


def _unknown(row: Any) -> list[Any]:
    from dsmc.engine.outcome import Verdict

    return [cell for cell in row.cells if cell.verdict is Verdict.UNKNOWN]


def _text(matrix: Any, *, traces: bool) -> str:
    from dsmc.reports.commands.check import table, title
    from dsmc.traces.render.text import render

    rows = matrix.rows
    shown = [cell.result for row in rows for cell in row.boundary if cell.result.trace is not None]
    told = [render(result.trace) for result in shown] if traces else []
    cells: list[tuple[str, ...]] = [
        (row.faults, row.history, row.family.name, _strongest(row), _lost(row)) for row in rows
    ]
    head = ("faults", "history", "family", "holds", "violated")
    told += [click.style(title(matrix.report), bold=True), table(cells, head).rstrip("\n")]
    return "\n".join([*told, *_open(rows), ""])


def _strongest(row: Any) -> str:
    if row.strongest:
        return click.style(", ".join(row.strongest), fg="green")
    return (
        click.style("unknown", fg="yellow") if _unknown(row) else click.style("nothing", fg="red")
    )


def _lost(row: Any) -> str:
    return ", ".join(f"{c.guarantee} (in {c.result.steps} steps)" for c in row.boundary)


def _open(rows: Any) -> list[str]:
    """What is not known, and why."""
    found = defaultdict(list)
    for row in rows:
        for cell in _unknown(row):
            found[cell.note, row.faults, row.history].append(cell.guarantee)
    return [
        f"  unknown for {history} under {faults} ({note}): {', '.join(names)}"
        for (note, faults, history), names in found.items()
    ]


def _as_data(matrix: Any) -> dict[str, Any]:
    from dsmc.reports.json import of_job
    from dsmc.traces.render.json import as_data

    def cell(one: Any) -> dict[str, Any]:
        trace = one.result.trace if one.result is not None else None
        return {
            "guarantee": one.guarantee, "verdict": one.verdict.value, "follows_from": one.by or None,
            "note": one.note, "trace": None if trace is None else as_data(trace),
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
