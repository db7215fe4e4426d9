"""Runs a check or an analysis on each model in turn, and reports the results."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias, TypeVar

import click

from dsmc.base.files import format_json
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached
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
from dsmc.cli.pictures import Pictures
from dsmc.cli.process.supervisor import forget_verdicts, keep
from dsmc.cli.writing import within_memory

if TYPE_CHECKING:
    from dsmc.reports.basis import Basis

T = TypeVar("T")
FindBasis: TypeAlias = Callable[[Any], "Basis"]


class Reporter(Protocol):
    """Says what was found: of each model at once, or at the end."""

    def add(self, report: Any, basis: Basis) -> None:
        """One model was checked."""

    def mistaken(self, file: Path, mistakes: Any) -> None:
        """A file has mistakes, which were said on standard error."""

    def stopped(self, file: Path, error: KeyboardInterrupt | MemoryError) -> None:
        """A limit stopped the work on a file before it had a result."""

    def end(self) -> None:
        """That was all."""


def _itself(report: Any) -> tuple[Any]:
    return (report,)


def _render(render: Callable[[Any], T], report: Any) -> T:
    """Render a report, without its traces if they need too much memory."""
    rendered = within_memory("the report's traces", partial(render, report))
    if rendered is None and hasattr(report, "results"):
        report = replace(report, results=tuple(replace(r, trace=None) for r in report.results))
    return render(report) if rendered is None else rendered


def _update_traces(pictures: Pictures, reports: Iterable[Any]) -> list[str]:
    """Write the traces of the reports, remove the stale ones, and return what to say of the files."""
    from dsmc.reports.stale_traces import find_settled

    lines = []
    for report in reports if pictures.wanted else ():
        if written := pictures.of(report):
            lines.append(f"traces: {written}")
        settled = find_settled(report.job.name, report.system, report.results, traces=True)
        if removed := pictures.remove_stale(settled):
            lines.append(f"removed stale traces: {removed}")
    return lines


class AsText:
    """Prints each report at once: its `text`, its basis, its `appendix`, and the files of the traces in
    the reports that are `drawn`.
    """

    def __init__(
        self,
        text: Callable[[Any], str],
        out: Path | None = None,
        drawn: Callable[[Any], Iterable[Any]] = _itself,
        appendix: Callable[[Any], str] = lambda _: "",
    ) -> None:
        self._text, self._drawn, self._appendix = text, drawn, appendix
        self._pictures = Pictures(out)

    def add(self, report: Any, basis: Basis) -> None:
        """Print the report. That of a check states its own basis."""
        from dsmc.checker.options import Report

        click.echo(_render(self._text, report), nl=False)
        forget_verdicts()
        for line in () if isinstance(report, Report) else basis.render_lines():
            click.echo(f"  {line}")
        click.echo(self._appendix(report), nl=False)
        for line in _update_traces(self._pictures, self._drawn(report)):
            click.echo(f"  {line}")
        click.echo()

    def mistaken(self, file: Path, mistakes: Any) -> None:
        """There is nothing more to say."""

    def stopped(self, file: Path, error: KeyboardInterrupt | MemoryError) -> None:
        """The message on standard error is enough."""

    def end(self) -> None:
        """Say so if pictures are missing."""
        self._pictures.end()


class AsJson:
    """Prints one list of all reports, with what is wrong in the place of a file that has mistakes."""

    def __init__(
        self, data: Callable[[Any], Any], out: Path | None = None,
        drawn: Callable[[Any], Iterable[Any]] = _itself,
    ) -> None:  # fmt: skip
        self._as_data, self._drawn = data, drawn
        self._pictures = Pictures(out)
        self._data: list[Any] = []

    def add(self, report: Any, basis: Basis) -> None:
        """Keep it for the end."""
        data = _render(self._as_data, report)
        self._append(data | basis.as_data() | data)  # its own keys keep their place and value
        _update_traces(self._pictures, self._drawn(report))

    def _append(self, entry: Any) -> None:
        keep(entries={len(self._data): entry})
        forget_verdicts()
        self._data.append(entry)

    def mistaken(self, file: Path, mistakes: Any) -> None:
        """Keep it for the end."""
        from dsmc.reports.json import mistakes_as_data

        self._append(mistakes_as_data(file, mistakes))

    def stopped(self, file: Path, error: KeyboardInterrupt | MemoryError) -> None:
        """Add an entry in place of the report."""
        self._append(stop_as_data(file, error))

    def end(self) -> None:
        """Print the list."""
        click.echo(format_json(self._data), nl=False)
        keep(is_json=False)
        self._pictures.end()


class _Asked:
    """Runs the work on files and models. A diagnostic that several models share is printed once."""

    def __init__(self, reporter: Reporter) -> None:
        self._reporter = reporter
        self._known: set[Any] = set()
        self.codes: list[int] = []

    def of(self, file: Path, question: Callable[[], Any]) -> Any:
        """The answer; None if the file has errors or a limit was reached."""
        from dsmc.base.diagnostics import Mistakes

        keep(file=str(file), codes={code: code for code in self.codes})
        try:
            with enforce_limits():
                return question()
        except (LimitReached, MemoryError) as error:
            click.echo(f"{file}: {describe_stop(error)}", err=True)
            self.codes.append(LIMIT)
            self._reporter.stopped(file, error)
            return None
        except Mistakes as mistakes:
            self.codes.append(MISTAKE)
            if new := self._new(mistakes.diagnostics):
                complain(Mistakes(new))
                self._reporter.mistaken(file, Mistakes(new))
            return None

    def job(
        self, job: Any, ask: Callable[[Any], Any], code: Callable[[Any], int], base: FindBasis
    ) -> None:
        """Analyse a job and report the result. Raises `_Told`."""
        from dsmc.base.diagnostics.render import render

        answer = self.of(job.path, lambda: (found := ask(job), base(found)))
        if answer is None:
            return
        found, basis = answer
        keep(codes={code(found): code(found)})
        self._reporter.add(found, basis)
        for warning in self._new(basis.warnings):
            click.echo(render(warning), err=True)
        self.codes.append(code(found))
        if found.interrupted:
            raise _Told

    def _new(self, diagnostics: Iterable[Any]) -> tuple[Any, ...]:
        """Return the diagnostics that were not printed yet."""
        new = tuple(one for one in diagnostics if one not in self._known)
        self._known.update(new)
        return new


def _find_plain_basis(found: Any) -> Basis:
    from dsmc.reports.basis import find_basis

    return find_basis(found.job, getattr(found, "results", ()))


class _Told(KeyboardInterrupt):
    """Ctrl-C was pressed, and the last report says so: nothing else is begun."""


def each(
    jobs: Sequence[Any],
    ask: Callable[[Any], Any],
    code: Callable[[Any], int],
    reporter: Reporter,
    base: FindBasis = _find_plain_basis,
) -> int:
    """Analyse and report each job, and return the exit code.

    An analysis that varies the job's constants or faults states them with its own `base`.
    """
    asked = _Asked(reporter)
    with contextlib.suppress(KeyboardInterrupt):
        for job in jobs:
            asked.job(job, ask, code, base)
    if len(asked.codes) < len(jobs):
        click.echo(f"interrupted: {len(asked.codes)} of {len(jobs)} models were checked", err=True)
        asked.codes.append(LIMIT)
    reporter.end()
    return worst(asked.codes)


def run(
    files: tuple[Path, ...], model: tuple[str, ...], overrides: Any, options: Any, reporter: Reporter,
    cache: Any,
) -> int:  # fmt: skip
    """Check every job of the files; the exit code."""
    from dsmc.cli.process.progress import check_and_announce
    from dsmc.reports.basis import get_basis

    asked = _Asked(reporter)
    check = partial(check_and_announce, options=options, cache=cache)
    try:
        for file in files:
            for job in asked.of(file, partial(chosen, file, model, overrides)) or ():
                asked.job(job, check, code_of, get_basis)
    except KeyboardInterrupt as interrupt:
        asked.codes.append(LIMIT)
        if not isinstance(interrupt, _Told):
            click.echo("interrupted", err=True)
    reporter.end()
    return worst(asked.codes)


def code_of(report: Any) -> int:
    """The code to exit with after a report that says what is not as expected."""
    if any(not surprise.unknown for surprise in report.surprises):
        return SURPRISE
    return LIMIT if report.surprises else OK


def check_with_progress(job: Any, options: Any, cache: Any) -> Any:
    """Check a job, showing the progress of its search."""
    from dsmc.checker.api import check as check_job
    from dsmc.cli.process.progress import progress

    with progress(job.name or str(job.path)) as watch:
        return check_job(job, options, watch, cache)
