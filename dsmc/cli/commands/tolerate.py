"""`tolerate`"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial, wraps
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import click

from dsmc.base.frozen import replace
from dsmc.cli.detail import DETAIL
from dsmc.cli.help import SectionedCommand
from dsmc.cli.options import (
    LIMIT,
    MAX_MEMORY,
    MAX_TIME,
    OK,
    PROPERTY,
    join_faults,
    many_checks,
    max_states,
    worst,
)
from dsmc.cli.pictures import TRACE_FORMAT, Pictures, update_traces
from dsmc.cli.running import Reporter, code_of, each, show_progress
from dsmc.cli.viewing import page_options
from dsmc.cli.workers import parallel_options

if TYPE_CHECKING:
    from dsmc.checker.comparison.tolerance.results import Tolerance
    from dsmc.checker.options import Options
    from dsmc.engine.progress import Watcher
    from dsmc.frontend.project import Job

#: The time limit with the default faults, whose combination can be far too large to explore.
_DEFAULT_SECONDS = 60.0


def _add_up_to(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add --up-to, which is this command's name for --faults."""

    @click.option(
        "--up-to",
        multiple=True,
        callback=join_faults,
        metavar="TEXT",
        help='The largest budgets, e.g. "restart Coordinator at most 2; lose at most 2". Default: the'
        " declared faults, or else one of each common fault, for at most"
        f" {_DEFAULT_SECONDS:g} seconds. Repeated options add up.",
    )
    @wraps(command)
    def with_faults(*, up_to: str | None, faults: str | None, **rest: Any) -> Any:
        if up_to is not None and faults is not None:
            raise click.UsageError("--up-to and --faults mean the same here; give only one.")
        faults = faults if up_to is None else up_to
        return command(faults=faults, is_overridden=faults is not None, **rest)

    return with_faults


@click.command(cls=SectionedCommand)
@_add_up_to
@many_checks
@parallel_options
@PROPERTY
@max_states("check")
@MAX_TIME
@MAX_MEMORY
@click.option("--traces", is_flag=True, help="Show a counterexample for each smallest budget.")
@click.option("--pin", is_flag=True, help="Print the lines that make a model expect this result.")
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    help="Write the traces to DIR, and each property's lattice of budgets as DOT and SVG.",
)
@TRACE_FORMAT
@DETAIL
@page_options
def tolerate(
    jobs: Sequence[Job],
    options: Options,
    properties: tuple[str, ...],
    out: Path | None,
    *,
    is_overridden: bool,
    traces: bool,
    pin: bool,
    as_json: bool,
) -> None:
    """Find the fault budgets that each property tolerates.

    Reports the largest budgets under which it holds and the smallest that violate it. Exits with 1
    only if a model's `tolerates` expectation is not met, and with 3 if a result is unknown.
    """
    from dsmc.analyses.withholding import withhold_tolerance
    from dsmc.reports.commands.tolerate import build_document, find_tolerance_basis, render_data

    lattices = Pictures(out)

    def write(pictures: Pictures, tolerance: Tolerance) -> list[str]:
        written = [f"lattice: {files}" for files in _write_lattices(tolerance, lattices)]
        return written + update_traces(pictures, *_list_runs(tolerance))

    reporter = Reporter(
        partial(build_document, traces=traces, pin=pin), render_data, as_json, out, write
    )
    analyse = partial(_analyse, replace(options, properties=properties), is_overridden)
    ask = show_progress(analyse)
    code = each(
        jobs, ask, _choose_exit_code, reporter, find_tolerance_basis, withhold=withhold_tolerance
    )
    lattices.end()
    sys.exit(code)


def _analyse(options: Options, is_overridden: bool, job: Job, watch: Watcher) -> Tolerance:
    from dsmc.checker.api import check_with_readings
    from dsmc.checker.comparison.tolerance.lattice import add_default_faults
    from dsmc.checker.comparison.tolerance.pins import compare_pins
    from dsmc.checker.comparison.tolerance.search import find_tolerance
    from dsmc.checker.options import apply_settings
    from dsmc.frontend.quoting import list_fault_clauses

    options = apply_settings(job, options)
    is_default = not (is_overridden or list_fault_clauses(job))
    if is_default:
        job = add_default_faults(job)
        seconds = options.limits.seconds or _DEFAULT_SECONDS
        options = replace(options, limits=replace(options.limits, seconds=seconds))
    tolerance = find_tolerance(job, options, check_with_readings, watch)
    return tolerance if is_overridden or is_default else compare_pins(tolerance, options.properties)


def _choose_exit_code(tolerance: Tolerance) -> int:
    return worst([code_of(tolerance), LIMIT if any(p.unknown for p in tolerance.profiles) else OK])


def _write_lattices(tolerance: Tolerance, pictures: Pictures) -> list[str]:
    from dsmc.reports.commands.tolerate import render_dot

    folder = Path(tolerance.job.name or tolerance.system.title)
    graphs = (
        (folder / f"{p.prop.name}.lattice", partial(render_dot, p)) for p in tolerance.profiles
    )
    return [files for stem, render in graphs if (files := pictures.add_graph(stem, render))]


def _list_runs(tolerance: Tolerance) -> Iterator[SimpleNamespace]:
    """Yield the traces of each smallest budget as a report, whose job is named after their folder."""
    for point in dict.fromkeys(point for p in tolerance.profiles for point in p.smallest):
        description = tolerance.lattice.describe(point).replace("at most", "")
        budget = "_".join(re.findall(r"\w+", description))
        model = tolerance.job.name or tolerance.system.title
        job = replace(tolerance.job, name=f"{model}/{budget[:200]}")
        results = [p.evidence[point].result for p in tolerance.profiles if point in p.smallest]
        yield SimpleNamespace(job=job, system=tolerance.system, results=results)
