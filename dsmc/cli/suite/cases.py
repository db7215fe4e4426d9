"""Checks one model, possibly in a worker process, and summarises it as a test case."""

from __future__ import annotations

import enum
import time
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.diagnostics.render import render_all, render_message
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import LimitReached, enforce
from dsmc.base.source import NOWHERE, Source, Span
from dsmc.checker import api
from dsmc.checker.options import Options, Report, apply_settings
from dsmc.checker.results import Surprise
from dsmc.cli.basis import get_basis
from dsmc.cli.json_report import as_data
from dsmc.cli.options import LIMIT, OK, SURPRISE, known_answers
from dsmc.cli.running import check_with_progress, code_of
from dsmc.cli.suite.update import Update, find_updates
from dsmc.cli.text_report import report_text, title
from dsmc.engine.outcome import Statistics
from dsmc.engine.stop import stop_of
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectAll, ExpectCount, ExpectProperty, ExpectTolerance

if TYPE_CHECKING:
    from dsmc.traces.page.document import Section

#: The rules of findings that are not diagnostics.
UNMET, UNDECIDED = "unmet-expectation", "unknown-result"


class Status(enum.Enum):
    """How a test case ended."""

    PASSED = "as expected"
    UPDATED = "updated"
    FAILED = "not as expected"
    UNKNOWN = "unknown"
    ERROR = "with errors"
    NOT_RUN = "not run"


class Finding(Frozen):
    """A message about a place in a file. `rule` is a diagnostic code, `UNMET` or `UNDECIDED`."""

    rule: str
    message: str
    span: Span
    level: str = "error"


class Case(Frozen):
    """The result for a model, or for a file that could not be loaded."""

    file: Path
    model: str
    status: Status
    findings: tuple[Finding, ...]
    diagnostics: tuple[Diagnostic, ...] = ()
    #: Why there is no report, unless an error is the reason.
    stopped: str = ""
    seconds: float = 0.0
    title: str = ""
    text: str = ""
    statistics: Statistics | None = None
    cached: bool = False
    interrupted: bool = False
    vacuous: tuple[str, ...] = ()
    updates: tuple[Update, ...] = ()
    data: dict[str, Any] | None = None
    report: Report | None = None
    section: Section | None = None

    @property
    def name(self) -> str:
        """The name that `-k` matches."""
        return name_case(self.file, self.model)

    @property
    def passed(self) -> bool:
        """Whether the model now meets its expectations."""
        return self.status in (Status.PASSED, Status.UPDATED)

    @property
    def details(self) -> str:
        """The counterexamples, verdicts and diagnostics as plain text."""
        return click.unstyle(self.text) + render_all(self.diagnostics) or self.stopped


class Settings(Frozen):
    """How to check each model, and which optional fields of its `Case` to fill."""

    options: Options
    use_cache: bool
    with_data: bool
    with_report: bool
    with_updates: bool
    show_search: bool = True
    #: The memory limit if neither the options nor the model set one.
    default_memory: int | None = None
    with_section: bool = False


def name_case(file: Path, model: str) -> str:
    """Return `file::model`, as pytest does."""
    return f"{file.as_posix()}::{model}" if model else file.as_posix()


def run_case(settings: Settings, job: Job) -> Case:
    """Check a model under its limits."""
    began, options = time.perf_counter(), settings.options
    if apply_settings(job, options).limits.memory is None:
        options = replace(options, limits=replace(options.limits, memory=settings.default_memory))
    cache = known_answers() if settings.use_cache else None
    check = check_with_progress if settings.show_search else api.check
    try:
        with enforce(options.limits.seconds, options.limits.memory):
            report = check(job, options=options, cache=cache)
    except (LimitReached, MemoryError) as error:
        error.__traceback__ = None  # frees the memory of the abandoned work
        return make_stopped_case(job, stop_of(error))
    except Mistakes as mistakes:
        return make_error_case(job, mistakes)
    unmet = (_describe_surprise(job, surprise) for surprise in report.surprises)
    return Case(
        job.path,
        job.name,
        {OK: Status.PASSED, SURPRISE: Status.FAILED, LIMIT: Status.UNKNOWN}[code_of(report)],
        (*unmet, *(_describe_diagnostic(job, warning) for warning in report.warnings)),
        report.warnings,
        seconds=time.perf_counter() - began,
        title=title(report),
        text=report_text(report, traces=bool(report.surprises)),
        statistics=report.statistics,
        cached=report.cached,
        interrupted=report.interrupted,
        vacuous=tuple(f"{r.name} holds, {r.vacuity.text}" for r in report.results if r.vacuity),
        updates=find_updates(report) if settings.with_updates else (),
        data=as_data(report) if settings.with_data else None,
        report=report if settings.with_report and report.surprises else None,
        section=_build_section(report) if settings.with_section else None,
    )


def _build_section(report: Report) -> Section:
    from dsmc.cli.viewer.sections import add_basis, build_check_section

    return add_basis(build_check_section(report), get_basis(report))


def make_error_case(subject: Job | Path, mistakes: Mistakes) -> Case:
    """Return the case for a model or file with errors."""
    findings = tuple(_describe_diagnostic(subject, one) for one in mistakes.diagnostics)
    return Case(*_identify(subject), Status.ERROR, findings, mistakes.diagnostics)


def make_stopped_case(subject: Job | Path, reason: str, status: Status = Status.UNKNOWN) -> Case:
    """Return the case for a model or file whose check ended without a report."""
    finding = Finding(UNDECIDED, f"stopped without a result ({reason})", _locate(subject))
    return Case(*_identify(subject), status, (finding,), stopped=reason)


def list_findings(cases: Iterable[Case]) -> list[Finding]:
    """Return all findings. One that several models of a spec share is listed once."""
    return list({(str(f.span), f.message): f for case in cases for f in case.findings}.values())


def _identify(subject: Job | Path) -> tuple[Path, str]:
    return (subject.path, subject.name) if isinstance(subject, Job) else (subject, "")


def _locate(subject: Job | Path) -> Span:
    """Return the name of the model, or else the start of the file."""
    if isinstance(subject, Job) and subject.name:
        return subject.span
    return Span(Source(str(_identify(subject)[0]), ""), 0, 0)


def _describe_diagnostic(subject: Job | Path, diagnostic: Diagnostic) -> Finding:
    span = _locate(subject) if diagnostic.span == NOWHERE else diagnostic.span
    level = "warning" if diagnostic.is_warning else "error"
    return Finding(diagnostic.code, render_message(diagnostic), span, level)


def _describe_surprise(job: Job, surprise: Surprise) -> Finding:
    message = f"{job.name or job.path.stem}: expected: {surprise.expected}; found: {surprise.found}"
    return Finding(UNDECIDED if surprise.unknown else UNMET, message, _find_line(job, surprise))


def _find_line(job: Job, surprise: Surprise) -> Span:
    """Return the place of the `expect` line that is not met, or else of the model."""
    span = _locate(job)
    for expectation in job.expectations:
        match expectation:
            case ExpectProperty(name) | ExpectTolerance(name) if name == surprise.property:
                return expectation.span
            case ExpectCount(what, number) if surprise.expected == f"{what} {number}":
                return expectation.span
            case ExpectAll() if surprise.property:
                span = expectation.span
    return span
