"""`cap`"""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

import click

from dsmc.cli.options import LIMIT, MAX_MEMORY, MAX_TIME, OK, OUT, many_checks, max_states
from dsmc.cli.pictures import TRACE_FORMAT
from dsmc.cli.running import AsJson, AsText, each
from dsmc.cli.viewing import WithPage, page_options


@click.command()
@many_checks
@max_states("search")
@MAX_TIME
@MAX_MEMORY
@OUT
@TRACE_FORMAT
@page_options
def cap(jobs: Sequence[Any], options: Any, out: Path | None, as_json: bool) -> None:
    """Check consistency and availability under a partition.

    Checks each history of the spec with and without a permanent network partition. Uses the spec's
    partitions if it declares any, and otherwise every possible split. Exits with 0, or with 3 if a
    result is unknown.
    """
    as_text = AsText(_text, out, _drawn, lambda table: f"{table.summary}\n")
    reporter = AsJson(_as_data, out, _drawn) if as_json else as_text
    with_page = WithPage(reporter, "build_cap_section")
    sys.exit(each(jobs, partial(_table, options=options), _code, with_page, _find_basis))


def _table(job: Any, options: Any) -> Any:
    from dsmc.analyses.cap import cap as asked
    from dsmc.cli.process.progress import progress

    with progress(job.name or job.path.stem) as watch:
        return asked(job, options, watch)


def _find_basis(table: Any) -> Any:
    """State the faults of the second column, in which a partition never heals."""
    from dsmc.base.frozen import replace
    from dsmc.ir.faults import PARTITION, SEPARATING
    from dsmc.reports.basis import find_basis

    basis = find_basis(table.job, reports=table.reports)
    declared = basis.configuration.faults
    cuts = [line for line in declared if line.startswith(SEPARATING)]
    lasting = [re.sub(r"^\w+", PARTITION, re.sub(r" heals\b", "", line)) for line in cuts]
    others = [line for line in declared if line not in cuts]
    faults = (*others, *(lasting or [f"{PARTITION} at most 1"]))
    return replace(basis, configuration=replace(basis.configuration, faults=faults))


def _code(table: Any) -> int:
    from dsmc.engine.outcome import Verdict

    verdicts = {one.verdict for row in table.rows for one in (row.without, row.during)}
    return LIMIT if Verdict.UNKNOWN in verdicts else OK


def _drawn(table: Any) -> Any:
    """What is violated during a partition."""
    return table.reports[1:]


def _text(table: Any) -> str:
    from dsmc.engine.outcome import Verdict
    from dsmc.reports.commands.check import brief, title
    from dsmc.reports.commands.check import table as columns
    from dsmc.traces.render.text import render

    lost = [row.during for row in table.rows if row.during.verdict is Verdict.VIOLATED]
    told = [render(result.trace) for result in lost if result.trace is not None]
    cells: list[tuple[str, ...]] = [
        (row.name, brief(row.without), brief(row.during)) for row in table.rows
    ]
    told += [
        click.style(title(table.reports[1]), bold=True),
        columns(cells, ("", "without a partition", "during a partition")).rstrip("\n"),
        *dict.fromkeys(said for row in table.rows for r in (row.without, row.during)
                       for said in _reasons(r)),
        "",
    ]  # fmt: skip
    return "\n".join(told)


def _reasons(result: Any) -> list[str]:
    """What the table does not say of a result."""
    vacuous = f"{result.name} holds, {result.vacuity.text}" if result.vacuity else ""
    return [
        f"  {said}" for said in (vacuous, result.note and f"{result.name}: {result.note}") if said
    ]


def _as_data(table: Any) -> dict[str, Any]:
    from dsmc.reports.json import of_job
    from dsmc.traces.render.json import as_data

    def cell(result: Any) -> dict[str, Any]:
        trace = None if result.trace is None else as_data(result.trace)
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
