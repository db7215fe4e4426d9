"""Runs the collected models, applies updates and writes the reports."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

import click

from dsmc.base.executor import WorkerLost, open_executor
from dsmc.base.files import describe_os_error, make_folder, write_named_file
from dsmc.base.frozen import Frozen, replace
from dsmc.checker.comparison.strict import SuiteReview
from dsmc.checker.parallel import is_parallel, share_machine
from dsmc.cli.options import LIMIT, MISTAKE, OK, SURPRISE, known_answers, worst
from dsmc.cli.pictures import Pictures
from dsmc.cli.process.facts import keep
from dsmc.cli.process.streams import print_verbatim
from dsmc.cli.suite.cases import Settings, make_stopped_case, run_case
from dsmc.cli.suite.caveats import add_suite_findings
from dsmc.cli.suite.console import Console, ProgressBar
from dsmc.cli.suite.update import apply_updates
from dsmc.cli.viewing import Page
from dsmc.frontend.project import Job
from dsmc.reports.cases import UNMET, Case, Skipped, Status
from dsmc.reports.github import append_summary, render_annotations
from dsmc.reports.junit import render_junit
from dsmc.reports.markdown import render_markdown
from dsmc.reports.sarif import render_sarif

_EXIT_CODES = {
    Status.PASSED: OK,
    Status.UPDATED: OK,
    Status.FAILED: SURPRISE,
    Status.UNKNOWN: LIMIT,
    Status.NOT_RUN: LIMIT,
    Status.ERROR: MISTAKE,
}


class Outputs(Frozen):
    """The reports that the command line asks for."""

    pictures: Pictures
    junit: Path | None
    sarif: Path | None
    markdown: Path | None
    github: bool
    page: Page


def run_suite(
    items: Sequence[Job | Case],
    skipped: Sequence[Skipped],
    settings: Settings,
    outputs: Outputs,
    left_out: Sequence[Job] = (),
) -> int:
    """Test the models and return the exit code. One unwritable file does not stop the others."""
    console = Console(outputs.pictures, as_json=settings.with_data)
    cases = _run_cases(items, left_out, settings, console)
    with suppress(KeyboardInterrupt):  # the report files are still written
        console.show_failures(cases)
    codes: list[int] = []
    for file in dict.fromkeys(case.file for case in cases if case.updates):
        with _report_os_error(codes):
            updates = [update for case in cases if case.file == file for update in case.updates]
            console.show_diff(apply_updates(file, updates))
            for position, case in enumerate(cases):
                if case.file == file and case.updates:
                    cases[position] = _mark_updated(case)

    for path, render in (
        (outputs.junit, render_junit),
        (outputs.sarif, render_sarif),
        (outputs.markdown, render_markdown),
    ):
        if path is not None:
            with _report_os_error(codes):
                make_folder(path.parent, for_file=path)
                write_named_file(path, render(cases, skipped))
    if outputs.github:
        with print_verbatim():
            click.echo(render_annotations(cases), nl=False, err=settings.with_data)
        with _report_os_error(codes):
            append_summary(cases, skipped)

    console.finish(cases, skipped)
    with _report_os_error(codes):
        _write_page(outputs.page, cases, skipped)
    with _report_os_error(codes):
        outputs.pictures.end()
    return worst([*codes, *(_EXIT_CODES[case.status] for case in cases)])


def _write_page(page: Page, cases: Sequence[Case], skipped: Sequence[Skipped]) -> None:
    for case in cases:
        if case.section is None:
            status = "violated" if case.status is Status.ERROR else "unknown"
            page.add_failure(case.name, case.details, status)
        elif case.status is Status.UPDATED:
            summary = replace(case.section.summary, text=case.status.value, status="holds")
            page.sections.append(replace(case.section, summary=summary, failures=()))
        else:
            page.sections.append(case.section)
    if skipped:
        page.add_failure("Skipped files", "\n".join(map(str, skipped)), "unknown")
    page.write()


def _run_cases(
    items: Sequence[Job | Case],
    left_out: Sequence[Job],
    settings: Settings,
    console: Console,
) -> list[Case]:
    """Return one case for each item, even after an interrupt."""
    jobs = [item for item in items if isinstance(item, Job)]
    options = replace(settings.options, workers=min(settings.options.workers, len(jobs)))
    review = SuiteReview(jobs, options, known_answers() if settings.use_cache else None, left_out)
    cases: list[Case] = []
    bar = ProgressBar(len(jobs), enabled=is_parallel(options))
    with suppress(KeyboardInterrupt), open_executor(options.workers, options.cluster) as executor:
        run = partial(run_case, settings, warn=console.warn)
        if is_parallel(options):
            options, memory = share_machine(options, executor.workers)
            settings = replace(settings, options=options, default_memory=memory, show_search=False)
            run = partial(run_case, settings)  # a worker returns its warnings with the result
        results = enumerate(executor.map(run, jobs, bar.advance))
        for item in items:
            if isinstance(item, Job):
                with bar.show(item.name):
                    position, case = next(results)
                    if isinstance(case, WorkerLost):
                        case = make_stopped_case(item, case.reason)
                    review.record(position, case.summary, case.seconds)
                    item = add_suite_findings(case, item, review.conclude(position))
            cases.append(item)  # first, so that Ctrl-C while it is shown does not lose it
            keep(codes={item.status.name: _EXIT_CODES[item.status]})
            cases[-1] = console.add(item)
            if item.interrupted:
                break

    if rest := items[len(cases) :]:
        checked = len(jobs) - sum(isinstance(item, Job) for item in rest)
        click.echo(f"interrupted: {checked} of {len(jobs)} models were checked", err=True)
    for item in rest:
        if isinstance(item, Job):
            item = make_stopped_case(item, "interrupted", Status.NOT_RUN)
        else:
            console.add(item)
        cases.append(item)
    return cases


def _mark_updated(case: Case) -> Case:
    findings = tuple(finding for finding in case.findings if finding.rule != UNMET)
    data = case.data and {**case.data, "updated": True}
    return replace(case, status=Status.UPDATED, findings=findings, data=data)


@contextmanager
def _report_os_error(codes: list[int]) -> Iterator[None]:
    try:
        yield
    except BrokenPipeError:
        raise
    except OSError as error:
        click.echo(describe_os_error(error), err=True)
        codes.append(MISTAKE)
