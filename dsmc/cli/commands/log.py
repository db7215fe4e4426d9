"""`log check`"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from dsmc.base.frozen import replace
from dsmc.cli.detail import DETAIL
from dsmc.cli.options import (
    JSON,
    LIMIT,
    MAX_MEMORY,
    MAX_TIME,
    OK,
    OUT,
    SURPRISE,
    max_states,
    models,
    or_mistakes,
    single_option,
)
from dsmc.cli.pictures import TRACE_FORMAT, Pictures, write_job_traces
from dsmc.cli.process.facts import keep
from dsmc.cli.process.json_output import print_json
from dsmc.cli.viewing import Page, page_options
from dsmc.cli.writing import write_all
from dsmc.engine.stop import catch_stop, raise_stop

if TYPE_CHECKING:
    from dsmc.frontend.project import Job
    from dsmc.log.report import LogReport


def _parse_skew(_: click.Context, __: click.Parameter, value: str) -> float | None:
    from dsmc.log.skew import parse_skew

    try:
        return parse_skew(value)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def _check_report_name(_: click.Context, __: click.Parameter, path: Path | None) -> Path | None:
    """`--junit *.log` must not overwrite the first log."""
    if path is not None and path.suffix.lower() != ".xml":
        raise click.BadParameter(f"{path} does not end in .xml")
    return path


def _refuse_specs(_: click.Context, __: click.Parameter, logs: tuple[str, ...]) -> tuple[str, ...]:
    if spec := next((name for name in logs if name.endswith(".dsm")), None):
        raise click.BadParameter(f"`{spec}` is a spec; give one spec first, and then the logs")
    return logs


@click.group()
def log() -> None:
    """Check the logs of a running system against its spec."""


@log.command()
@models
@click.argument(
    "logs", nargs=-1, required=True, type=click.Path(allow_dash=True), callback=_refuse_specs
)
@single_option(
    "--rules",
    metavar="FILE",
    help="TOML file that turns log lines into events. Default: JSON Lines.",
)
@click.option(
    "--skew",
    default="any",
    show_default=True,
    callback=_parse_skew,
    metavar="DURATION",
    help="The most by which the nodes' clocks differ, such as 50ms or 1s. `any` ignores the clocks.",
)
@click.option(
    "--complete",
    is_flag=True,
    help="The logs cover the whole run of every node up to its rest, and show every crash.",
)
@click.option(
    "--partial",
    is_flag=True,
    help="The system was still at work when the logs ended, so accept unfinished work.",
)
@max_states("check")
@MAX_TIME
@MAX_MEMORY
@OUT
@TRACE_FORMAT
@DETAIL
@page_options
@click.option(
    "--junit",
    type=click.Path(path_type=Path, dir_okay=False),
    callback=_check_report_name,
    metavar="FILE",
    help="Write a JUnit XML report to FILE.",
)
@JSON
def check(
    jobs: Sequence[Job],
    logs: tuple[str, ...],
    rules: str | None,
    skew: float | None,
    complete: bool,
    partial: bool,
    max_states: int | None,
    out: Path | None,
    junit: Path | None,
    as_json: bool,
    **_: object,
) -> None:
    """Check that some run of the spec in FILE emits the events in LOGS.

    Each of LOGS holds the lines of one node or of several; - is standard input. Exits with 0 if such a
    run satisfies the spec's properties, 1 if none does or the logs diverge, and 3 if that is unknown.
    """
    from dsmc.base.diagnostics import Mistakes
    from dsmc.frontend.static_warnings import refuse_static_doubts
    from dsmc.log.api import LogChecker, take_only
    from dsmc.reports.basis import Basis
    from dsmc.reports.commands.log import build_section, render_report, write_junit

    if complete and partial:
        raise click.UsageError("--complete cannot be combined with --partial")
    pictures = Pictures(out)
    page = Page()
    results: list[tuple[LogReport, Basis]] = []

    def run() -> None:
        try:
            with catch_stop() as caught:
                refuse_static_doubts(take_only(jobs))
                checker = LogChecker(take_only(jobs), complete=complete, partial=partial)
                # A log may leave the bounds of the search.
                basis = Basis(replace(checker.evaluate_configuration(), bounds=()))
                report = checker.check(logs, rules, skew, max_states)
                results.append((report, basis.add_caveats(report.caveats)))
        except Mistakes as mistakes:
            write_junit(junit, jobs[0], mistakes)
            raise
        if caught.reason:
            write_junit(junit, jobs[0], caught.reason)
            raise_stop(caught.reason)

    keep(rules=rules)
    or_mistakes(run)
    job = jobs[0]
    report, basis = results[0]
    document = render_report(job, report, basis, as_json=as_json)
    if as_json:
        print_json(document)
    else:
        click.echo(document, nl=False)
    if files := pictures.drawn(lambda out: write_pictures(job, report, out, pictures.extensions)):
        click.echo(f"  traces: {files}", err=as_json)
    if page.wanted:
        page.sections.append(build_section(report, basis))
    write_all(lambda: write_junit(junit, job, report), page.write, pictures.end)
    if report.fails:
        sys.exit(SURPRISE)
    sys.exit(OK if report.passes else LIMIT)


def write_pictures(job: Job, report: LogReport, folder: Path, extensions: Sequence[str]) -> str:
    """Write the run up to the unexplained line and each violation, and return the file names."""
    traces = [report.trace, *(violation.trace for violation in report.violations)]
    shown = [trace for trace in traces if trace is not None]
    return write_job_traces(job, report.spec, shown, folder, extensions=extensions)
