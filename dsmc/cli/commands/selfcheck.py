"""`selfcheck`"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from functools import partial
from typing import Any

import click

from dsmc.cli.options import JSON, LIMIT, MAX_MEMORY, MAX_TIME, OK, SURPRISE, max_states, models
from dsmc.cli.running import AsJson, AsText, each


@click.command()
@models
@max_states("search", 100_000)
@MAX_TIME
@MAX_MEMORY
@JSON
def selfcheck(
    jobs: Sequence[Any],
    max_states: int,
    max_time: float | None,
    max_memory: int | None,
    as_json: bool,
) -> None:
    """Compare the results of all engines and reductions.

    Exits with 0 if they agree, 1 if they differ (a bug in dsmc), and 3 if a limit left the
    comparison incomplete.
    """
    from dsmc.engine.outcome import Limits

    ask = partial(_compared, limits=Limits(max_states, max_time, max_memory))
    sys.exit(each(jobs, ask, _code, AsJson(_as_data) if as_json else AsText(_text), _find_basis))


def _find_basis(found: Any) -> Any:
    """The first configuration is the unreduced reference search."""
    from dsmc.reports.basis import find_basis

    reports = (one.report for one in found.found if one.report)
    return find_basis(found.job, next((report.results for report in reports), ()))


def _compared(job: Any, limits: Any) -> Any:
    from dsmc.analyses.selfcheck import selfcheck as asked
    from dsmc.cli.process.progress import progress

    with progress(job.name or job.path.stem) as watch:
        return asked(job, limits, watch)


def _code(found: Any) -> int:
    if found.differs:
        return SURPRISE
    return LIMIT if found.is_open else OK


# ---------------------------------------------------------------- in words


def _text(found: Any) -> str:
    from dsmc.reports.commands.check import table

    names = [name for name in found.names if any(one.result(name) for one in found.found)]
    head = ("", *names, "states", "seconds", "")
    rows = [_row(one, names) for one in found.found]
    name = found.job.name
    title = f"{found.system.name}: {name}" if name else found.system.name
    return f"{click.style(title, bold=True)}\n{table(rows, head)}{_summary(found)}\n"


def _row(one: Any, names: Sequence[str]) -> tuple[str, ...]:
    cells = [_marked(_cell(one.result(name)), one, name) for name in names]
    return (one.way.name, *cells, *_counts(one), _compared_with(one))


def _cell(result: Any) -> str:
    if result is None:
        return ""
    return result.word if result.steps is None else f"{result.word} in {result.steps}"


def _counts(one: Any) -> tuple[str, str]:
    if one.report is None:
        return "", ""
    s = one.report.statistics
    return _marked(f"{s.states:,}", one, "states"), f"{s.seconds + s.preparation:.2f}"


def _marked(cell: str, one: Any, what: str) -> str:
    return click.style(f"{cell} ≠", fg="red") if what in one.differences else cell


def _compared_with(one: Any) -> str:
    told = [click.style(f"differs: {', '.join(one.differences)}", fg="red")] * one.differs
    told += [f"not compared: {one.limit}"] * bool(one.limit)
    return "; ".join(told or ["no reduction applies"] * one.is_idle)


def _summary(found: Any) -> str:
    if found.differs:
        return click.style("The results differ: this is a bug in dsmc.", fg="red")
    told = f"All {'partial ' if found.is_open else ''}results agree."
    if not found.left:
        return told
    every = len(found.found) + found.left
    return f"{told} {found.left} of {every} configurations were not run ({found.stopped})."


# ---------------------------------------------------------------- as data

#: Configurations whose name in dsmc-selfcheck-1 differs from their label in the table.
_JSON_NAMES = {
    "no narrowing": "parameters tried out",
    "loss as delay": "late for lost",
    "partial order, Python": "partial order, led",
    "all reductions, Python": "all, in the reference",
    "bounded model checking": "formulas of runs",
}


def _as_data(found: Any) -> dict[str, Any]:
    from dsmc.reports.json import of_job

    return {
        **of_job("selfcheck", found.job), "differs": found.differs, "open": found.is_open,
        "left": found.left,
        "ways": [_way(one) for one in found.found],
    }  # fmt: skip


def _way(one: Any) -> dict[str, Any]:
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
