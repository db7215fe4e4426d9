"""`test`"""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from dsmc.cli.detail import DETAIL, get_detail
from dsmc.cli.help import SectionedCommand
from dsmc.cli.options import (
    ENGINE,
    JSON,
    KEEP_GOING,
    MAX_MEMORY,
    MAX_STATES,
    MAX_TIME,
    MISTAKE,
    MODEL,
    NO_CACHE,
    NO_MINIMISE,
    STRICT,
    THREADS,
    complain,
    reductions,
)
from dsmc.cli.pictures import TRACE_FORMAT, Pictures
from dsmc.cli.viewing import Page, page_options
from dsmc.cli.workers import parallel_options, stay_connected

if TYPE_CHECKING:
    from dsmc.reduce.plan import Reductions

_COMMON = (
    "-k --model --strict --update --jobs --detail --out --html --json --junit --github --max-time"
)


def _refuse_spec(_: click.Context, __: click.Parameter, path: Path | None) -> Path | None:
    if path is not None and path.suffix == ".dsm":
        raise click.BadParameter(f"{path} is a spec; name the report file to write")
    return path


def _report_option(flag: str, what: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    file = click.Path(path_type=Path, dir_okay=False)
    return click.option(flag, type=file, callback=_refuse_spec, help=f"Write {what} to FILE.")


@click.command(cls=SectionedCommand, common=_COMMON)
@click.argument("paths", nargs=-1, type=click.Path(path_type=Path))
@click.option(
    "-k",
    "patterns",
    multiple=True,
    metavar="TEXT",
    help="Test only models whose `file::model` contains TEXT; `*` is a wildcard. Repeatable.",
)
@MODEL
@STRICT
@KEEP_GOING
@parallel_options
@click.option(
    "--update",
    is_flag=True,
    help="Rewrite changed counts in `expect` lines and show the diff. Never changes a verdict.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    help="Write the traces of failed models to DIR.",
)
@TRACE_FORMAT
@DETAIL
@page_options
@_report_option("--junit", "a JUnit XML report")
@_report_option("--sarif", "a SARIF 2.1.0 log")
@_report_option("--markdown", "a Markdown summary")
@click.option(
    "--github", is_flag=True, help="Print GitHub Actions annotations and add a job summary."
)
@MAX_TIME
@MAX_MEMORY
@MAX_STATES
@NO_CACHE
@NO_MINIMISE
@JSON
@ENGINE
@THREADS
@reductions
@click.option(
    "--vacuity", type=click.Choice(["report", "error"]), default="report",
    help="With error, each model must exercise every property and all code.",
)  # fmt: skip
def test(
    paths: tuple[Path, ...],
    patterns: tuple[str, ...],
    model: tuple[str, ...],
    workers: int,
    cluster: str,
    update: bool,
    out: Path | None,
    junit: Path | None,
    sarif: Path | None,
    markdown: Path | None,
    github: bool,
    max_time: float | None,
    max_memory: int | None,
    max_states: int | None,
    no_cache: bool,
    no_minimise: bool,
    as_json: bool,
    engine: str,
    threads: int,
    reductions: Reductions,
    vacuity: str,
    strict: bool,
    keep_going: bool,
) -> None:
    """Check models against their `expect` lines.

    PATHS are files, or directories that are searched recursively. The default is the current
    directory.
    """
    from dsmc.base.diagnostics import Mistakes
    from dsmc.checker.api import Options
    from dsmc.cli.suite.cases import Settings
    from dsmc.cli.suite.collect import collect, fail_unmodelled, select
    from dsmc.cli.suite.run import Outputs, run_suite
    from dsmc.engine.outcome import Limits
    from dsmc.frontend.project import Job

    try:
        items, skipped = collect(paths or (Path(),), ())
        items, left_out = select(items, patterns, model)
    except Mistakes as mistakes:
        complain(mistakes)
        sys.exit(MISTAKE)
    jobs = [item for item in items if isinstance(item, Job)]
    if len(jobs) < len(items):
        left_out = jobs  # a file that did not load may have models of any spec
    elif jobs and not left_out:
        items, skipped = fail_unmodelled(jobs, skipped)
    cluster = stay_connected(cluster, workers, jobs)
    limits = Limits(max_states, max_time, max_memory)
    options = Options(
        limits=limits, engine=engine, threads=threads, reductions=reductions,
        strict=vacuity == "error", minimise=not no_minimise,
        workers=workers, cluster=cluster, fail_on_caveats=strict, keep_going=keep_going or update,
    )  # fmt: skip
    if not items:
        for one in skipped:
            click.echo(f"skipped: {one}", err=True)
        none = "No models found. To check a spec without a `model` block, use `dsmc check`."
        click.echo(f"No models match -k {' or '.join(patterns)}." if patterns else none, err=True)
        sys.exit(MISTAKE)
    page = Page()
    settings = Settings(
        options,
        not no_cache,
        with_data=as_json,
        with_report=out is not None,
        with_updates=update,
        with_section=page.wanted,
        with_diagrams=github or markdown is not None,
        detail=get_detail(),
    )
    outputs = Outputs(Pictures(out), junit, sarif, markdown, github, page)
    sys.exit(run_suite(items, skipped, settings, outputs, left_out))
