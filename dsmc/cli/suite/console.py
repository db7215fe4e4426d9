"""What `dsmc test` prints: progress and diagnostics, and then the failures and a table, or a JSON list."""

from __future__ import annotations

import json
import os
import shutil
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import click

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.diagnostics.render import render, render_all
from dsmc.base.frozen import replace
from dsmc.base.plurals import count_states, many
from dsmc.cli.detail import get_detail, get_text_options
from dsmc.cli.pictures import (
    Pictures,
    update_class_traces,
    update_smaller_traces,
)
from dsmc.cli.process.facts import keep
from dsmc.cli.process.json_output import print_json
from dsmc.reports.cases import Case, Skipped, Status, list_remarks, summarise
from dsmc.reports.failures import list_failures, omit_repeated_runs
from dsmc.reports.json import FORMAT, mistakes_as_data
from dsmc.reports.shared_settings import extract_shared_settings
from dsmc.traces.formats import Detail
from dsmc.traces.wrapping import wrap_lines

#: The width that is assumed without a terminal, and the least to which lines are wrapped.
_PIPED = 100
_NARROWEST = 60


class Console:
    """Prints results. A diagnostic that several models share is printed once."""

    def __init__(self, pictures: Pictures, *, as_json: bool) -> None:
        self._pictures = pictures
        self._as_json = as_json
        self._seen: set[str] = set()
        #: For the name of each failed case, the lines about its trace files.
        self._file_lines: dict[str, list[str]] = {}

    def warn(self, warnings: Iterable[Diagnostic]) -> None:
        """Print the warnings of a model that is about to be searched."""
        if new := _take_new(warnings, self._seen):
            click.echo(render_all(new), err=True)

    def add(self, case: Case) -> Case:
        """Print the diagnostics of a finished case, and update its trace files.

        Return the case with the names of those files.
        """
        status = f"{case.name}: {case.status.value}"
        keep(lines={case.name: case.text + status if _has_failure_report(case) else status})
        if self._as_json:
            for data in _list_data([case]):
                keep(entries={case.name: data})

        if case.stopped:
            click.echo(f"{case.name}: unknown: {case.findings[0].message}", err=True)
        if _has_failure_report(case):
            self._file_lines[case.name] = self._write_traces(case)
            if sys.stderr.isatty():  # its report comes at the end, or after Ctrl-C
                click.echo(status, err=True)
        for settled in (case.settled, case.settled_class):
            if settled:
                for line in self._pictures.remove_stale(settled):
                    click.echo(line, err=self._as_json)

        if new := _take_new(case.diagnostics, self._seen):
            click.echo(render_all(new), err=True)
            if case.status is Status.ERROR:
                click.echo("1 error." if len(new) == 1 else f"{len(new)} errors.", err=True)
        return self._add_file_names(case)

    def _write_traces(self, case: Case) -> list[str]:
        """Write the traces of a case, and return the lines that name their files."""
        files = []
        if case.report:
            if written := self._pictures.of(case.report):
                files.append(f"traces: {written}")
            files += update_smaller_traces(self._pictures, case.report)
            files += update_class_traces(self._pictures, case.report)
        return files

    def show_failures(self, cases: Sequence[Case]) -> None:
        """Print the reports of the failed models. Only now is the shortest run of each bug known."""
        if self._as_json:
            return
        for case in omit_repeated_runs(list(filter(_has_failure_report, cases))):
            files = "".join(f"  {line}\n" for line in self._file_lines.get(case.name, ()))
            click.echo(_wrap(case.render_failures(f"FAILED {case.title}: ")) + files)

    def _add_file_names(self, case: Case) -> Case:
        files = self._pictures.take_file_names()
        findings = tuple(
            replace(finding, files=files.get(finding.trace, "")) if finding.trace else finding
            for finding in case.findings
        )
        return replace(case, findings=findings)

    def show_diff(self, diff: str) -> None:
        """Print a unified diff in colour."""
        for line in (*diff.split("\n"), ""):
            click.echo(
                click.style(line, fg={"+": "green", "-": "red"}.get(line[:1])), err=self._as_json
            )

    def finish(self, cases: Sequence[Case], skipped: Sequence[Skipped]) -> None:
        """Print the results of all cases, and what they leave unchecked."""
        has_table = not self._as_json and any(case.title for case in cases)
        if self._as_json:
            print_json(json.dumps(list(_list_data(cases)), indent=1, ensure_ascii=False))
        elif has_table:
            _print_table([case for case in cases if case.status is not Status.NOT_RUN])
            _print_caveats(cases)
        keep(is_json=False, lines=None)
        uncovered = (
            f"warning: {case.file.as_posix()}::{line}" for case in cases for line in case.uncovered
        )
        for line in (*uncovered, *(f"skipped: {entry}" for entry in skipped)):
            click.echo(click.style(_wrap(line), fg="yellow"), err=not has_table)
        if has_table:
            for failure in list_failures(cases):
                click.echo(click.style(_wrap(f"FAILED {failure.describe()}"), fg="red"))
            click.echo(summarise(cases))


def _has_failure_report(case: Case) -> bool:
    return bool(case.text) and not case.passed and not case.updates


def _print_table(cases: Sequence[Case]) -> None:
    shared: list[str] = []
    if get_detail() is not Detail.FULL:
        cases, shared = extract_shared_settings(cases)
    for line in (*_render_rows(cases, _measure_terminal()), *shared):
        click.echo(_wrap(line))


def _print_caveats(cases: Sequence[Case]) -> None:
    """Print each caveat once. The warnings come last, where they stay on the screen."""
    in_table = {bound for case in cases if case.basis for bound in case.basis.configuration.bounds}
    for note in list_remarks(cases, "note"):
        if note.subject not in in_table:
            click.echo(_wrap(f"note: {note.message}"))

    for warning in list_remarks(cases, "warning"):
        click.echo(click.style(_wrap(warning.message), fg="yellow"))


def _wrap(text: str) -> str:
    """Wrap at the width of the terminal, or at `COLUMNS`. Otherwise lines stay whole, for `grep`."""
    width = get_text_options().width
    if width is None and "COLUMNS" in os.environ:
        width = _measure_terminal()
    return wrap_lines(text, width)


def _measure_terminal() -> int:
    is_known = sys.stdout.isatty() or "COLUMNS" in os.environ
    return max(shutil.get_terminal_size().columns, _NARROWEST) if is_known else _PIPED


def _render_rows(cases: Sequence[Case], width: int) -> Iterator[str]:
    """Yield a row for each model, and below it what was checked. A long name does not widen the others."""
    names = [case.title or case.name for case in cases]
    name_width = max((len(name) for name in names if len(name) <= width // 2), default=0)
    status_width = max((len(case.status.value) for case in cases), default=0)
    for case, name in zip(cases, names, strict=True):
        gap = " " * (status_width - len(case.status.value))
        yield f"{name:<{name_width}}  {_style_status(case)}{gap}  {_describe_search(case)}".rstrip()
        if case.passed and case.unknown:  # a failure names them itself
            yield click.style(f"  still unknown: {', '.join(case.unknown)}", fg="yellow")
        if case.instance:
            yield f"  {case.instance}"
        if case.passed:
            yield f"  {case.verdicts}"


def _describe_search(case: Case) -> str:
    """Return the number of states, whether they are all, and the time that the whole model took."""
    facts = []
    if statistics := case.statistics:
        facts.append(count_states(statistics.states))
        if get_detail() is Detail.FULL and not statistics.is_by_diagrams:
            facts.append(many(statistics.transitions, "transition"))
        if statistics.complete:
            facts.append("exhaustive")
        else:
            facts.append("incomplete" if statistics.stopped else "decided early")
    if case.cached:
        facts.append("cached")
    elif case.seconds:
        facts.append(f"{case.seconds:.2f} s")
    return ", ".join(facts)


def _style_status(case: Case) -> str:
    word = case.status.value
    return click.style(word, fg="green") if case.passed else click.style(word.upper(), fg="red")


def _take_new(diagnostics: Iterable[Diagnostic], seen: set[str]) -> tuple[Diagnostic, ...]:
    """Return the diagnostics that were not `seen` before, and add them to those."""
    new = []
    for diagnostic in diagnostics:
        text = render(diagnostic)  # the spans from two workers have different `Source` objects
        if text not in seen:
            seen.add(text)
            new.append(diagnostic)
    return tuple(new)


def _list_data(cases: Sequence[Case]) -> Iterator[dict[str, Any]]:
    seen: set[str] = set()
    for case in cases:
        if case.data:
            yield case.data
        elif case.status is Status.UNKNOWN:
            subject = {"format": FORMAT, "file": str(case.file), "model": case.model}
            yield {**subject, "as_expected": False, "stopped": case.stopped}
        elif new := _take_new(case.diagnostics, seen):
            yield mistakes_as_data(case.file, Mistakes(new))


class ProgressBar:
    """Counts finished models on standard error, if that is a terminal."""

    def __init__(self, total: int, *, enabled: bool) -> None:
        self._progress = None
        if enabled and sys.stderr.isatty():
            from rich import console, progress

            self._progress = progress.Progress(
                progress.BarColumn(),
                progress.MofNCompleteColumn(),
                progress.TimeElapsedColumn(),
                progress.TextColumn("{task.description}", markup=False),
                console=console.Console(stderr=True),
                transient=True,
            )
            self._task = self._progress.add_task("", total=total)

    def advance(self) -> None:
        """Count one model."""
        if self._progress is not None:
            self._progress.advance(self._task)

    @contextmanager
    def show(self, model: str) -> Iterator[None]:
        """Display the bar while waiting for a model, and erase it before anything is printed."""
        if self._progress is None:
            yield
            return
        self._progress.update(self._task, description=model)
        with self._progress:
            yield
