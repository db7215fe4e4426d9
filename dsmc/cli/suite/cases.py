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
from dsmc.checker.expectations import list_unmentioned
from dsmc.checker.options import Options, Report, apply_settings
from dsmc.checker.results import Result, Surprise
from dsmc.cli.basis import Basis, get_basis
from dsmc.cli.json_report import as_data
from dsmc.cli.options import LIMIT, OK, SURPRISE, known_answers
from dsmc.cli.running import check_with_progress, code_of
from dsmc.cli.stale_traces import Settled, find_settled
from dsmc.cli.suite.update import Update, find_updates
from dsmc.cli.text_report import report_text, title
from dsmc.engine.outcome import Statistics
from dsmc.engine.stop import stop_of
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectAll, ExpectCount, ExpectProperty, ExpectTolerance
from dsmc.ir.system import Assertion

if TYPE_CHECKING:
    from dsmc.traces.page.document import Section

#: The rules of findings that are not diagnostics.
UNMET, UNDECIDED, UNCOVERED = "unmet-expectation", "unknown-result", "uncovered-violation"


class Status(enum.Enum):
    """How a test case ended."""

    PASSED = "as expected"
    UPDATED = "updated"
    FAILED = "not as expected"
    UNKNOWN = "unknown"
    ERROR = "with errors"
    NOT_RUN = "not run"


class Finding(Frozen):
    """A message about a place in a file. `rule` is a diagnostic code or one of the rules above."""

    rule: str
    message: str
    span: Span
    level: str = "error"
    #: The message of a failed assertion, or the sentence that names an anomaly.
    detail: str = ""
    #: The place and title of each step of the counterexample.
    steps: tuple[tuple[Span, str], ...] = ()

    @property
    def text(self) -> str:
        """The message with its detail."""
        return f"{self.message}\n{self.detail}".rstrip()


class Skipped(Frozen):
    """A file or folder that was found but not tested."""

    path: Path
    reason: str

    def __str__(self) -> str:
        return f"{self.path.as_posix()} {self.reason}"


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
    basis: Basis | None = None
    settled: Settled | None = None

    @property
    def name(self) -> str:
        """The name that `-k` matches."""
        return name_case(self.file, self.model)

    @property
    def passed(self) -> bool:
        """Whether the model now meets its expectations."""
        return self.status in (Status.PASSED, Status.UPDATED)

    @property
    def scope(self) -> str:
        """The configuration and the codes of the warnings, on one line."""
        if self.basis is None:
            return ""
        codes = ", ".join(dict.fromkeys(warning.code for warning in self.basis.warnings))
        return "; ".join(
            filter(None, [str(self.basis.configuration), codes and f"warnings: {codes}"])
        )

    @property
    def uncovered(self) -> list[str]:
        """A sentence for each violation that no expectation covers."""
        return [finding.message for finding in self.findings if finding.rule == UNCOVERED]

    @property
    def details(self) -> str:
        """The counterexamples, verdicts and diagnostics as plain text."""
        uncovered = "".join(f"{line}\n" for line in self.uncovered)
        return click.unstyle(self.text) + uncovered + render_all(self.diagnostics) or self.stopped


class Settings(Frozen):
    """How to check each model, and which optional fields of its `Case` to fill."""

    options: Options
    use_cache: bool
    with_data: bool = False
    with_report: bool = False
    with_updates: bool = False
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
    return _summarise_report(report, settings, time.perf_counter() - began)


def _summarise_report(report: Report, settings: Settings, seconds: float) -> Case:
    job = report.job
    findings = (
        *(_describe_surprise(report, surprise) for surprise in report.surprises),
        *(_describe_uncovered(job, result) for result in list_unmentioned(job, report.results)),
        *(_describe_diagnostic(job, warning) for warning in report.warnings),
    )
    return Case(
        job.path,
        job.name,
        {OK: Status.PASSED, SURPRISE: Status.FAILED, LIMIT: Status.UNKNOWN}[code_of(report)],
        findings,
        report.warnings,
        seconds=seconds,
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
        basis=get_basis(report),
        settled=find_settled(
            job.name, report.system, report.results, traces=bool(report.surprises)
        ),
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
    """Return all findings. One that several models of a spec share is listed once.

    An uncovered violation is a finding only where it hides behind a pass.
    """
    every = (f for case in cases for f in case.findings if case.passed or f.rule != UNCOVERED)
    return list({(str(f.span), f.message): f for f in every}.values())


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


def _describe_surprise(report: Report, surprise: Surprise) -> Finding:
    job = report.job
    message = f"{job.name or job.path.stem}: expected: {surprise.expected}; found: {surprise.found}"
    finding = Finding(UNDECIDED if surprise.unknown else UNMET, message, _find_line(job, surprise))
    result = next((r for r in report.results if r.name == surprise.property), None)
    return finding if result is None else _add_counterexample(finding, result)


def _describe_uncovered(job: Job, result: Result) -> Finding:
    message = f"{job.name}: {result.name} is {result.word}, and no `expect` line covers it"
    return _add_counterexample(Finding(UNCOVERED, message, _locate(job), "warning"), result)


def _add_counterexample(finding: Finding, result: Result) -> Finding:
    trace = result.trace
    if trace is None or trace.execution is None:
        return finding
    steps = tuple(
        (
            taken.action.origin.span,
            step.title
            if step.lane is None
            else f"{trace.lanes[step.lane].name} {step.title}".strip(),
        )
        for taken, step in zip(trace.execution.steps, trace.steps[1:], strict=False)
    )
    detail = result.prop.doc if isinstance(result.prop, Assertion) else ""
    detail = trace.diagnosis.sentence if trace.diagnosis else detail
    return replace(finding, detail=detail, steps=steps)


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
