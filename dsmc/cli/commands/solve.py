"""`solve`"""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from dsmc.base.frozen import replace
from dsmc.cli.detail import DETAIL
from dsmc.cli.help import SectionedCommand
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
from dsmc.cli.pictures import TRACE_FORMAT, Pictures, update_traces
from dsmc.cli.running import Reporter, each, show_progress
from dsmc.cli.workers import parallel_options
from dsmc.frontend.syntax.literals import NUMBER, read_number

if TYPE_CHECKING:
    from dsmc.analyses.solve.run import Table
    from dsmc.checker.options import Options
    from dsmc.frontend.project import Job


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
    bound = f"(-?(?:{NUMBER}))"
    for text in value:
        parts = re.fullmatch(rf"\s*([\w.]+)\s*=\s*{bound}\s*\.\.\s*{bound}\s*", text)
        values = range(read_number(parts[2]), read_number(parts[3]) + 1) if parts else range(0)
        if parts is None or not values:
            raise click.BadParameter(f"`{text}` is not a range; write for example R=1..5")
        if found.get(parts[1], values) != values:
            warn_of_override(f"--range {parts[1]}", text)
        found[parts[1]] = values
    return found


@click.command(cls=SectionedCommand)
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
@DETAIL
@NO_CACHE
def solve(
    jobs: Sequence[Job], options: Options, names: tuple[str, ...], ranges: dict[str, range],
    properties: tuple[str, ...], traces: bool, out: Path | None, no_cache: bool, as_json: bool,
) -> None:  # fmt: skip
    """Find the constant values for which a property holds.

    Checks every combination of values, then looks for a simple condition such as `R + W > N` that
    describes the results. Exits with 0, or with 3 if a result is unknown.
    """
    from dsmc.analyses.solve.run import solve as analyse
    from dsmc.reports.commands.solve import as_data, build_document, find_solution_basis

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
    reporter = Reporter(
        partial(build_document, traces=traces), as_data, as_json, out, _write_traces
    )
    ask = show_progress(lambda job, watch: analyse(job, names, ranges, asked, watch, cache))
    code = each(
        jobs,
        ask,
        lambda table: LIMIT if table.is_open else OK,
        reporter,
        find_solution_basis,
        warns_early=False,  # a warning may apply only to values that are not tried
    )
    sys.exit(code)


def _write_traces(pictures: Pictures, table: Table) -> list[str]:
    """Write the runs behind the boundaries."""
    shown = ((row.report, row.result(a.property)) for a in table.answers for row in a.boundary)
    reports = (replace(report, results=(result,)) for report, result in shown if report)
    return update_traces(pictures, *reports)
