"""Runs a check or an analysis on each model in turn, and reports the results."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeAlias, TypeVar

import click

from dsmc.base.diagnostics import refuse_errors
from dsmc.base.diagnostics.severity import Severity
from dsmc.base.files import format_json
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached, overtime
from dsmc.cli.detail import get_text_options
from dsmc.cli.options import (
    LIMIT,
    MISTAKE,
    OK,
    SURPRISE,
    chosen,
    complain,
    describe_stop,
    enforce_limits,
    stop_as_data,
    worst,
)
from dsmc.cli.pictures import Pictures, write_smaller_traces
from dsmc.cli.process.facts import forget_verdicts, keep
from dsmc.cli.process.json_output import print_json
from dsmc.cli.questions import NO_QUESTIONS, Questions
from dsmc.cli.viewing import Page, get_scenario_folder, save_scenarios
from dsmc.cli.writing import within_memory, write_all
from dsmc.engine.stop import stop_of

if TYPE_CHECKING:
    from dsmc.analyses.prove import Proof
    from dsmc.base.diagnostics import Diagnostic, Mistakes
    from dsmc.checker.cache.store import Cache
    from dsmc.checker.comparison.strict import SuiteReview
    from dsmc.checker.comparison.tolerance.results import Tolerance
    from dsmc.checker.options import Options, Report, SmallerInstance
    from dsmc.checker.results import Result
    from dsmc.engine.progress import Watcher
    from dsmc.frontend.project import Job, Overrides
    from dsmc.ir.system import System
    from dsmc.reports.basis import Basis
    from dsmc.reports.document import Document

R = TypeVar("R")
T = TypeVar("T")
A = TypeVar("A", bound="Answer")
#: Makes the verdicts of an analysis unknown that a check would not show, given its warnings and doubts.
Withholder: TypeAlias = Callable[[A, Sequence["Diagnostic"]], A]


class Answer(Protocol):
    """The result of a check or an analysis of one model."""

    @property
    def job(self) -> Job:
        """The model."""

    @property
    def interrupted(self) -> bool:
        """Whether Ctrl-C was pressed."""


class Reporter(Generic[A]):
    """Reports each result as the options ask: as text at once or as one JSON list, and in files.

    `build` returns the document for the terminal and the page. `write` writes the files into `out`,
    and returns a line about each group of them.
    """

    def __init__(
        self,
        build: Callable[[A], Document],
        as_data: Callable[[A], dict[str, Any]],
        is_json: bool,
        out: Path | None = None,
        write: Callable[[Pictures, A], list[str]] = lambda _, __: [],
    ) -> None:
        self._build, self._as_data, self._is_json, self._write = build, as_data, is_json, write
        self._pictures, self._page = Pictures(out), Page()
        self._entries: list[dict[str, Any]] = []

    def add(self, found: A, basis: Basis) -> None:
        """Report the result for a model."""
        document = functools.cache(partial(self._build, found))
        if self._is_json:
            data = _render(self._as_data, found, _drop_traces)
            self._keep(data | basis.as_data() | data)  # its own keys keep their place and value
        else:
            from dsmc.reports.text import render_text

            render = partial(render_text, basis=basis, options=get_text_options())
            click.echo(_render(render, document(), partial(replace, traces=())), nl=False)
            forget_verdicts()
        files = self._write(self._pictures, found) if self._pictures.wanted else []
        if not self._is_json:
            files = [] if get_text_options().is_quiet else files
            click.echo("".join(f"  {line}\n" for line in files))
        if self._page.wanted:
            self._page.add(document(), basis)

    def preview(
        self, job: Job, system: System, violations: list[tuple[Result, SmallerInstance]]
    ) -> list[str]:
        """Draw counterexamples of smaller instances during a check, and return what to say of the files.

        The report replaces them, and states any write error.
        """
        from dsmc.reports.basis import find_basis
        from dsmc.reports.smaller import build_preview

        if self._page.wanted:
            with contextlib.suppress(OSError):
                document = build_preview(job.name or system.title, violations)
                self._page.preview(document, replace(find_basis(job), found=()))
        return write_smaller_traces(self._pictures.fork(), job, system, [r for r, _ in violations])

    def add_errors(self, file: Path, errors: Mistakes) -> None:
        """Record a file's errors, which were printed on standard error, in place of its results."""
        from dsmc.reports.json import mistakes_as_data

        self._keep(mistakes_as_data(file, errors))
        self._page.add_errors(file, errors)

    def add_stop(self, file: Path, stop: str) -> None:
        """Record the limit that left a file without results."""
        self._keep(stop_as_data(file, stop))
        self._page.add_stop(file, stop)

    def _keep(self, entry: dict[str, Any]) -> None:
        if self._is_json:
            keep(entries={len(self._entries): entry})
            forget_verdicts()
            self._entries.append(entry)

    def end(self) -> None:
        """Print the JSON list. Write errors come last, so that they lose no result."""
        if self._is_json:
            print_json(format_json(self._entries))
            keep(is_json=False)
        write_all(self._page.write, self._pictures.end)


def _render(render: Callable[[R], T], report: R, shrink: Callable[[R], R]) -> T:
    """Render a report, or what `shrink` leaves of it if its traces need too much memory."""
    rendered = within_memory("the report's traces", partial(render, report))
    return render(shrink(report)) if rendered is None else rendered


def _drop_traces(found: A) -> A:
    results = vars(found).get("results")
    bare = tuple(r.drop_traces() for r in results or ())
    return replace(found, results=bare) if results else found


class _Asked(Generic[A]):
    """Runs the work on files and models. A diagnostic that several models share is printed once."""

    def __init__(
        self, reporter: Reporter[A], properties: Sequence[str] = (), *, warns_early: bool = True
    ) -> None:
        self._properties = properties
        self._reporter = reporter
        self._warns_early = warns_early
        self._known: set[Diagnostic] = set()
        self._printed_warnings: set[str] = set()
        self.codes: list[int] = []

    def of(self, file: Path, question: Callable[[], T]) -> T | None:
        """The answer; None if the file has errors or a limit was reached."""
        from dsmc.base.diagnostics import Mistakes

        keep(file=str(file), codes={code: code for code in self.codes})
        try:
            with enforce_limits():
                return question()
        except (LimitReached, MemoryError) as error:
            stop = stop_of(error.with_traceback(None))  # frees the memory of the abandoned work
            click.echo(f"{file}: {describe_stop(stop)}", err=True)
            self.codes.append(LIMIT)
            self._reporter.add_stop(file, stop)
            return None
        except Mistakes as mistakes:
            self.codes.append(MISTAKE)
            if new := self._new(mistakes.diagnostics):
                complain(Mistakes(new), self._printed_warnings)
                self._reporter.add_errors(file, Mistakes(new))
            return None

    def job(
        self,
        job: Job,
        ask: Callable[[Job], A],
        code: Callable[[A], int],
        base: Callable[[A], Basis],
        withhold: Withholder[A] | None = None,
    ) -> None:
        """Analyse a job and report the result. Raises `_ReportedInterrupt`."""
        from dsmc.checker.review.warnings import find_early_warnings
        from dsmc.engine.outcome import Limits

        params = click.get_current_context().params
        limits = Limits(seconds=params.get("max_time"), memory=params.get("max_memory"))

        def analyse() -> tuple[A, Basis]:
            early = find_early_warnings(job, limits, self._properties) if self._warns_early else ()
            self._warn(early)
            found = ask(job)
            basis = base(found)
            if withhold:
                with overtime():  # a limit that has ended the analysis must not cost its report
                    found = withhold(found, basis.warnings)
                basis = basis.drop_withheld_caveats()
            if code(found) != SURPRISE:  # a counterexample is real in spite of a doubt
                refuse_errors((*early, *basis.warnings))
            return found, basis

        answer = self.of(job.path, analyse)
        if answer is None:
            return
        found, basis = answer
        exit_code = worst([code(found), choose_code_of_doubts(basis.warnings)])
        keep(codes={exit_code: exit_code})
        self._reporter.add(found, basis)
        self._warn(basis.warnings)
        self.codes.append(exit_code)
        if found.interrupted:
            raise _ReportedInterrupt

    def _warn(self, warnings: Iterable[Diagnostic]) -> None:
        for warning in warnings:
            from dsmc.base.diagnostics.render import render

            text = render(warning)  # two files that import a spec have different spans in it
            if text not in self._printed_warnings:
                self._printed_warnings.add(text)
                click.echo(text, err=True)

    def _new(self, diagnostics: Iterable[Diagnostic]) -> tuple[Diagnostic, ...]:
        """Return the diagnostics that were not printed yet."""
        new = tuple(one for one in diagnostics if one not in self._known)
        self._known.update(new)
        return new


def _find_plain_basis(found: Answer) -> Basis:
    from dsmc.checker.review.unseen_rows import list_unseen_rows
    from dsmc.reports.basis import find_basis

    basis = find_basis(found.job, getattr(found, "results", ()))
    system = getattr(found, "system", None)
    return basis.add_caveats(list_unseen_rows(system)) if system else basis


class _ReportedInterrupt(KeyboardInterrupt):
    """Ctrl-C was pressed, and the last report says so: nothing else is begun."""


def each(
    jobs: Sequence[Job],
    ask: Callable[[Job], A],
    code: Callable[[A], int],
    reporter: Reporter[A],
    base: Callable[[A], Basis] = _find_plain_basis,
    *,
    withhold: Withholder[A] | None = None,
    warns_early: bool = True,
) -> int:
    """Analyse and report each job, and return the exit code.

    An analysis that varies the job's constants or faults states them with its own `base`. One that can
    say *holds* needs `withhold`, unless it has applied the doubts itself.
    """
    asked = _Asked(reporter, warns_early=warns_early)
    with contextlib.suppress(KeyboardInterrupt):
        for job in jobs:
            asked.job(job, ask, code, base, withhold)
    if len(asked.codes) < len(jobs):
        click.echo(f"interrupted: {len(asked.codes)} of {len(jobs)} models were checked", err=True)
        asked.codes.append(LIMIT)
    reporter.end()
    return worst(asked.codes)


def run(
    files: tuple[Path, ...],
    model: tuple[str, ...],
    overrides: Overrides,
    options: Options,
    reporter: Reporter[Report],
    cache: Cache | None,
    questions: Questions = NO_QUESTIONS,
) -> int:
    """Check every job of the files; the exit code."""
    from dsmc.cli.process.progress import check_and_announce
    from dsmc.reports.basis import get_basis

    asked = _Asked(reporter, options.properties)
    folder = get_scenario_folder()
    reports: list[Report] = []

    def check(job: Job) -> Report:
        job, own_options = questions.apply(job, options)
        report = check_and_announce(job, own_options, cache, reporter.preview)
        if folder is not None:
            reports.append(report)
        return report

    try:
        review = _prepare_review(asked, files, model, overrides, options, cache)
        for position, job in enumerate(review.jobs):
            asked.job(job, partial(review.check_model, check, position), code_of, get_basis)
    except KeyboardInterrupt as interrupt:
        asked.codes.append(LIMIT)
        if not isinstance(interrupt, _ReportedInterrupt):
            click.echo("interrupted", err=True)
    saves = [partial(save_scenarios, report, folder) for report in reports] if folder else []
    write_all(reporter.end, *(partial(within_memory, "the scenarios", save) for save in saves))
    return worst(asked.codes)


def _prepare_review(
    asked: _Asked[Report],
    files: tuple[Path, ...],
    model: tuple[str, ...],
    overrides: Overrides,
    options: Options,
    cache: Cache | None,
) -> SuiteReview:
    """Load all files at once, since the models of one spec may be in several of them."""
    from dsmc.checker.comparison.strict import SuiteReview

    jobs: list[Job] = []
    left_out: list[Job] = []
    for file in files:
        selected = asked.of(file, partial(chosen, file, model, overrides)) or ()
        jobs += selected
        if selected and model:
            left_out += [job for job in chosen(file, (), overrides) if job.name not in model]
    if asked.codes:  # a file that did not load may have models of any spec
        left_out = jobs
    return SuiteReview(jobs, options, cache, left_out)


def code_of(report: Report | Proof | Tolerance) -> int:
    """The code to exit with after a report that says what is not as expected."""
    if any(not surprise.unknown for surprise in report.surprises):
        return SURPRISE
    return LIMIT if report.surprises else OK


def choose_code_of_doubts(diagnostics: Iterable[Diagnostic]) -> int:
    """Return the exit code that some warnings call for, whatever the verdicts are."""
    codes = {Severity.VIOLATION: SURPRISE, Severity.UNKNOWN: LIMIT}
    return worst([OK, *(codes.get(diagnostic.severity, OK) for diagnostic in diagnostics)])


def show_progress(analyse: Callable[[Job, Watcher], A]) -> Callable[[Job], A]:
    """Return the analysis with a progress line for its searches."""
    from dsmc.cli.process.progress import progress

    def analyse_job(job: Job) -> A:
        with progress(job.name or job.path.stem) as watch:
            return analyse(job, watch)

    return analyse_job


def check_with_progress(job: Job, options: Options, cache: Cache | None) -> Report:
    """Check one model of a suite, showing the progress of its search."""
    from dsmc.checker.api import check_design
    from dsmc.cli.process.progress import progress

    with progress(job.name or str(job.path)) as watch:
        return check_design(job, options, watch, cache, judges_vacuity=False)
