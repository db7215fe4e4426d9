"""`solve`"""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

import click

from dsmc.cli.options import (
    LIMIT,
    MAX_MEMORY,
    MAX_TIME,
    NO_CACHE,
    OK,
    OUT,
    PROPERTY,
    known_answers,
    many_checks,
    max_states,
    warn_of_override,
)
from dsmc.cli.pictures import TRACE_FORMAT
from dsmc.cli.running import AsJson, AsText, each
from dsmc.cli.workers import parallel_options


def _names(_: click.Context, __: click.Parameter, value: tuple[str, ...]) -> tuple[str, ...]:
    """Names between commas, each once."""
    names = tuple(
        dict.fromkeys(filter(None, (part.strip() for part in ",".join(value).split(","))))
    )
    if not names:
        raise click.BadParameter('expected constant names, such as "R, W"')
    return names


def _ranges(_: click.Context, __: click.Parameter, value: tuple[str, ...]) -> dict[str, range]:
    """`R=1..5` as a range."""
    found: dict[str, range] = {}
    for text in value:
        parts = re.fullmatch(r"\s*([\w.]+)\s*=\s*(-?\d+)\s*\.\.\s*(-?\d+)\s*", text)
        values = range(int(parts[2]), int(parts[3]) + 1) if parts else range(0)
        if parts is None or not values:
            raise click.BadParameter(f"`{text}` is not a range; write for example R=1..5")
        if found.get(parts[1], values) != values:
            warn_of_override(f"--range {parts[1]}", text)
        found[parts[1]] = values
    return found


@click.command()
@many_checks
@parallel_options
@max_states("search")
@MAX_TIME
@MAX_MEMORY
@click.option(
    "--for", "names", required=True, multiple=True, callback=_names, metavar="NAMES",
    help='The constants to vary, e.g. "R, W". Repeatable.',
)  # fmt: skip
@click.option(
    "--range", "ranges", multiple=True, callback=_ranges, metavar="NAME=A..B",
    help="Values to try for a constant. Default: its declared range. Repeatable.",
)  # fmt: skip
@PROPERTY
@click.option(
    "--traces",
    is_flag=True,
    help="Show counterexamples for values next to those where the property holds.",
)
@OUT
@TRACE_FORMAT
@NO_CACHE
def solve(
    jobs: Sequence[Any], options: Any, names: tuple[str, ...], ranges: dict[str, range],
    properties: tuple[str, ...], traces: bool, out: Path | None, no_cache: bool, as_json: bool,
) -> None:  # fmt: skip
    """Find the constant values for which a property holds.

    Checks every combination of values, then looks for a simple condition such as `R + W > N` that
    describes the results. Exits with 0, or with 3 if a result is unknown.
    """
    from dsmc.base.frozen import replace

    other = [name for name in ranges if name not in names]
    if other:
        raise click.UsageError(f"--range {other[0]} needs {other[0]} to be listed in --for")
    given = [
        text.partition("=")[0].strip() for text in click.get_current_context().params["define"]
    ]
    if both := [name for name in given if name in names]:
        raise click.UsageError(f"{both[0]} cannot be both set with -D and varied with --for")
    asked = replace(options, properties=properties)
    cache = None if no_cache else known_answers()
    ask = partial(_solved, names=names, ranges=ranges, options=asked, cache=cache)
    text = partial(_text, traces=traces)
    reporter = AsJson(_as_data, out, _drawn) if as_json else AsText(text, out, _drawn, _conclude)
    sys.exit(each(jobs, ask, lambda table: LIMIT if table.is_open else OK, reporter, _find_basis))


def _solved(job: Any, *, names: Sequence[str], ranges: Any, options: Any, cache: Any) -> Any:
    from dsmc.analyses.solve.run import solve as asked
    from dsmc.cli.process.progress import progress

    with progress(job.name or job.path.stem) as watch:
        return asked(job, names, ranges, options, watch, cache)


def _find_basis(table: Any) -> Any:
    """State the values that were tried. Other constants may depend on them, so they stay as written."""
    from dsmc.checker.configuration import read_configuration
    from dsmc.reports.basis import Basis

    tried = {name: sorted({row.values[name] for row in table.rows}) for name in table.names}
    values = {name: " or ".join(map(str, numbers)) for name, numbers in tried.items()}
    warnings = (warning for row in table.rows if row.report for warning in row.report.warnings)
    return Basis(read_configuration(table.job, values), tuple(dict.fromkeys(warnings)))


def _drawn(table: Any) -> list[Any]:
    """The runs behind the boundaries."""
    from dsmc.base.frozen import replace

    shown = [(row.report, row.result(a.property)) for a in table.answers for row in a.boundary]
    return [replace(report, results=(result,)) for report, result in shown]


def _as_data(table: Any) -> dict[str, Any]:
    from dsmc.analyses.solve.report import as_data
    from dsmc.reports.json import of_job

    values = dict(_find_basis(table).configuration.constants)  # `constants` names the varied ones
    return {**of_job("solution", table.job), **as_data(table), "constant_values": values}


# ---------------------------------------------------------------- in words


def _text(table: Any, *, traces: bool) -> str:
    from dsmc.reports.commands.check import table as columns
    from dsmc.traces.render.text import render

    shown = [row.result(a.property).trace for a in table.answers for row in a.boundary]
    told = [render(trace) for trace in shown if trace is not None] if traces else []
    head = (*table.names, *(answer.property for answer in table.answers))
    told += [click.style(_title(table), bold=True)]
    told += [columns([_row(row, table) for row in table.rows], head)]
    return "\n".join(told)


def _conclude(table: Any) -> str:
    from dsmc.analyses.solve.report import mistakes, sentence, unknown

    told = []
    for answer in table.answers:
        told += [sentence(answer, table), *(f"  {line}" for line in unknown(answer, table))]
    told += [f"  {line}" for line in mistakes(table)]
    every = len(table.rows) + table.left
    left = f"{table.stopped}: {table.left} of {every} combinations were not tried"
    return "\n".join([*told, *[left] * (table.left > 0), ""])


def _title(table: Any) -> str:
    name = next(row.report.system.name for row in table.rows if row.report is not None)
    return f"{name}: {table.job.name}" if table.job.name else name


def _row(row: Any, table: Any) -> tuple[str, ...]:
    results = [row.result(answer.property) for answer in table.answers]
    return (*map(str, row.values.values()), *map(_cell, results))


def _cell(result: Any) -> str:
    """A verdict; why it is not known is said below the table."""
    from dsmc.reports.commands.check import brief

    return "not checked" if result is None else brief(result)
