"""`drive`"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from dsmc.cli.detail import DETAIL
from dsmc.cli.help import SectionedCommand
from dsmc.cli.options import (
    JSON,
    LIMIT,
    MAX_MEMORY,
    MAX_TIME,
    OK,
    OUT,
    SEED,
    SURPRISE,
    Duration,
    models,
    or_mistakes,
)
from dsmc.cli.pictures import TRACE_FORMAT, update_traces
from dsmc.cli.running import Reporter, each
from dsmc.cli.viewing import page_options
from dsmc.cli.writing import write_all
from dsmc.engine.stop import catch_stop, raise_stop

if TYPE_CHECKING:
    from dsmc.drive.external.api import DriveReport
    from dsmc.frontend.project import Job
    from dsmc.reports.cases import Case


def _split_names(_: click.Context, __: click.Parameter, lists: Sequence[str]) -> tuple[str, ...]:
    return tuple(name.strip() for text in lists for name in text.split(","))


@click.command(cls=SectionedCommand)
@models
@click.argument("command", nargs=-1, required=True, metavar="-- COMMAND...")
@click.option(
    "--role",
    "roles",
    multiple=True,
    callback=_split_names,
    metavar="NAMES",
    help="The roles that the program implements; the spec plays the others. Default: all.",
)
@click.option(
    "--ignore",
    multiple=True,
    callback=_split_names,
    metavar="NAMES",
    help="Messages and events that are not compared.",
)
@click.option(
    "--runs",
    type=click.IntRange(1),
    default=300,
    show_default=True,
    metavar="N",
    help="Maximum number of runs. The test ends earlier once they cover nothing new.",
)
@click.option(
    "--min-runs",
    type=click.IntRange(1),
    metavar="N",
    help="Take at least N runs, even if they cover nothing new or exceed --runs.",
)
@click.option(
    "--depth",
    type=click.IntRange(1, 1 << 31),
    metavar="D",
    help="Maximum number of steps per run. Default: until no work is left, but at most 1,000.",
)
@SEED
@click.option(
    "--require-coverage",
    is_flag=True,
    help="Exit with 1 if some code or fault is not covered, or nothing is compared for a role.",
)
@click.option(
    "--minimise-runs",
    type=click.IntRange(0),
    default=300,
    show_default=True,
    metavar="N",
    help="Maximum number of runs that try to shorten a mismatch.",
)
@click.option(
    "--save",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="If the program differs, write the run to FILE.",
)
@click.option(
    "--replay",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Take only the run that --save wrote to FILE.",
)
@click.option(
    "--start-timeout",
    type=Duration(0, min_open=True),
    default=60,
    show_default=True,
    metavar="TIME",
    help="Time for the program's first answer, which may include its compilation.",
)
@click.option(
    "--step-timeout",
    type=Duration(0, min_open=True),
    default=10,
    show_default=True,
    metavar="TIME",
    help="Time for each later answer.",
)
@MAX_TIME
@MAX_MEMORY
@OUT
@TRACE_FORMAT
@DETAIL
@page_options
@click.option(
    "--junit",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Write a JUnit XML report to FILE.",
)
@JSON
def drive(
    jobs: Sequence[Job],
    command: tuple[str, ...],
    roles: tuple[str, ...],
    ignore: tuple[str, ...],
    runs: int,
    min_runs: int | None,
    depth: int | None,
    seed: int,
    require_coverage: bool,
    minimise_runs: int,
    save: Path | None,
    replay: Path | None,
    start_timeout: float,
    step_timeout: float,
    out: Path | None,
    junit: Path | None,
    as_json: bool,
    **_: object,
) -> None:
    """Test a program in any language against the spec in FILE.

    dsmc starts COMMAND without a shell, sends it the steps of runs as lines of JSON, and compares its
    answers with the spec. `dsmc manual drive` describes the protocol. Exits with 0 if the program
    conforms, 1 if it differs, 2 if it breaks the protocol, and 3 at a limit.
    """
    from dsmc.base.diagnostics import Mistakes
    from dsmc.cli.process.progress import progress
    from dsmc.drive.external import api
    from dsmc.drive.external.protocol import Timeouts
    from dsmc.drive.length import MOST_STEPS
    from dsmc.drive.saved import SavedRun, read_runs, write_runs
    from dsmc.drive.tester import Effort
    from dsmc.engine.simulate import Plan
    from dsmc.reports.cases import build_error_case
    from dsmc.reports.commands.drive import build_case, build_data, build_document, get_basis
    from dsmc.reports.junit import write_junit_file

    if replay and (min_runs or require_coverage):
        raise click.UsageError("--replay cannot be combined with --min-runs or --require-coverage.")
    saved: dict[str, SavedRun] = {}
    if replay:
        saved = or_mistakes(lambda: read_runs(replay, [job.name for job in jobs]), junit=junit)
    selected = [job for job in jobs if job.name in saved] if replay else jobs

    effort = Effort(min_runs or 0, minimise_runs)
    target = api.Target(command, roles, ignore, Timeouts(start_timeout, step_timeout))
    plan = Plan(runs, depth or MOST_STEPS, seed)
    cases: list[Case] = []
    mismatches: list[SavedRun] = []

    def test(job: Job) -> DriveReport:
        demands = api.Demands(effort, require_coverage, saved.get(job.name), depth is None)
        try:
            with catch_stop() as caught, progress(job.name or job.path.stem) as watch:
                report = api.drive(job, target, plan, watch, demands)
        except Mistakes as mistakes:
            cases.append(build_error_case(job.path, job.name, mistakes))
            raise
        if caught.reason:
            cases.append(build_error_case(job.path, job.name, caught.reason))
            raise_stop(caught.reason)
        if junit:
            cases.append(build_case(report))
        if report.saved:
            mismatches.append(report.saved)
        return report

    def write_report() -> None:
        if junit:
            write_junit_file(junit, cases)

    def save_mismatches() -> None:
        if save and mismatches:
            write_runs(save, mismatches)

    reporter = Reporter(build_document, build_data, as_json, out, update_traces)
    try:
        sys.exit(each(selected, test, _choose_code, reporter, get_basis))
    finally:
        write_all(write_report, save_mismatches)


def _choose_code(report: DriveReport) -> int:
    if report.trace or report.lacks_coverage:
        return SURPRISE
    return LIMIT if report.stopped else OK
