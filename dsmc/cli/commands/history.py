"""`history check`"""

from __future__ import annotations

import math
import os
import sys
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from dsmc.base.files import make_folder
from dsmc.cli.options import (
    FILES,
    JSON,
    LIMIT,
    MAX_MEMORY,
    MISTAKE,
    OK,
    SURPRISE,
    complain,
    max_time,
    single_option,
    worst,
)
from dsmc.cli.pictures import HISTORY_TRACE_FORMAT, Pictures, find_free_stem, write_cycle
from dsmc.cli.process.facts import keep
from dsmc.cli.process.json_output import print_json
from dsmc.cli.viewing import Page, page_options
from dsmc.cli.writing import write_all

if TYPE_CHECKING:
    from dsmc.histories.events.findings import EventFinding
    from dsmc.histories.events.judging import RecordedEvents
    from dsmc.histories.events.model import Assumptions
    from dsmc.histories.findings import Finding
    from dsmc.histories.judging import Recorded
    from dsmc.histories.model import Operation, Transaction
    from dsmc.traces.page.document import Cell
    from dsmc.traces.record.data import Anomaly
    from dsmc.traces.render.happenings import Happenings

_SECONDS = 60.0


def _split_names(_: click.Context, __: click.Parameter, lists: Sequence[str]) -> list[str]:
    names = [name.strip() for text in lists for name in text.split(",")]
    if not all(names):
        raise click.BadParameter("a name is empty; separate the names by single commas")
    return names


def _parse_skew(_: click.Context, __: click.Parameter, value: str | None) -> float:
    if value is None:
        return 0.0
    from dsmc.log.skew import parse_skew

    try:
        seconds = parse_skew(value)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None
    return math.inf if seconds is None else seconds


@click.group()
def history() -> None:
    """Check histories recorded from a real system."""


@history.command()
@FILES
@click.option(
    "--guarantee",
    "-g",
    "guarantees",
    multiple=True,
    metavar="NAME",
    default=["all"],
    show_default=True,
    help="Guarantee to check (see `dsmc history guarantees`), or `all` to find the strongest"
    " ones that hold. Repeatable.",
)
@single_option(
    "--object",
    "-o",
    metavar="NAME",
    help="Object type, such as cas_register or saga. Default: inferred.",
)
@single_option(
    "--initial",
    metavar="VALUE",
    help="Initial value of the object or of each key of transactions, or a bank's total, in EDN.",
)
@single_option("--format", "form", metavar="NAME", help="Input format. Default: detected.")
@click.option("--keyed", is_flag=True, help="Read each value as a [key value] pair.")
@click.option(
    "--steps",
    multiple=True,
    callback=_split_names,
    metavar="A,B,…",
    help="The steps of each saga.",
)
@click.option(
    "--nodes",
    multiple=True,
    callback=_split_names,
    metavar="A,B,…",
    help="The voters of each commit, or the members of each broadcast group. Default: inferred.",
)
@click.option(
    "--skew",
    callback=_parse_skew,
    metavar="DURATION",
    help="The most by which the clocks of the nodes differ, such as 50ms. `any` ignores the"
    " clocks. Default: they are exact.",
)
@click.option(
    "--complete",
    is_flag=True,
    help="The system had no work left when the recording ended, so judge what is unfinished too.",
)
@click.option(
    "--partial",
    "is_partial",
    is_flag=True,
    help="The system was still at work when the recording ended, so accept what is unfinished.",
)
@click.option(
    "--excuses",
    multiple=True,
    callback=_split_names,
    metavar="A,B,…",
    help="Extra properties to skip, like `guarantee … excuses` in a spec.",
)
@max_time(f"Time limit for each guarantee. Default: {_SECONDS:g} s, not counting reading the file.")
@MAX_MEMORY
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    help="Write each violation to DIR as text, SVG and HTML, and a dependency cycle also as DOT.",
)
@HISTORY_TRACE_FORMAT
@page_options
@JSON
def check(
    files: tuple[Path, ...], guarantees: tuple[str, ...], object: str | None, initial: str | None,
    form: str | None, keyed: bool, max_time: float | None, out: Path | None, as_json: bool,
    max_memory: int | None = None, steps: Sequence[str] = (), nodes: Sequence[str] = (),
    skew: float = 0.0, complete: bool = False, is_partial: bool = False,
    excuses: Sequence[str] = (),
) -> None:  # fmt: skip
    """Check recorded histories against consistency guarantees, and explain violations.

    A history has operations, transactions, or the events of sagas, commits or broadcasts.
    Each of FILES is a history file, a Jepsen or Maelstrom store folder, or - for standard input.
    """
    from dsmc.histories.events.judging import make_assumptions
    from dsmc.histories.judging import Recorded

    assumptions = make_assumptions(
        steps=steps, nodes=nodes, skew=skew, complete=complete, partial=is_partial, excuses=excuses
    )
    reports: list[_Report] = []
    code, page = OK, Page()
    try:
        for file in files:
            folder = None if out is None else _folder(file, files, out)
            reports.append(_Report(file, folder, page, quiet=as_json))
            read = partial(Recorded, file, form, object, initial, keyed=keyed)
            reports[-1].judge(read, assumptions, guarantees, max_time, max_memory)
    except KeyboardInterrupt:
        code = LIMIT
        click.echo("interrupted", err=True)
    if as_json:
        import json

        data = [report.data for report in reports if report.data]
        print_json(json.dumps(data, indent=1, ensure_ascii=False, default=str))
    write_all(page.write, *(report.pictures.end for report in reports))
    codes = {code}.union(*(report.codes for report in reports))
    sys.exit(worst(codes))


@history.command()
def guarantees() -> None:
    """List the guarantees that --guarantee accepts."""
    from dsmc.histories.guarantees import KNOWN, KNOWN_OF_EVENTS
    from dsmc.traces.render.history_text import listed

    click.echo(listed((*KNOWN, *KNOWN_OF_EVENTS)), nl=False)


#: Of all guarantees, a limit was met if nobody knows of one of these.
_EXPECTED = ("linearizable", "serializable")


def _code(asked: str, one: Finding) -> int:
    """Nothing is expected of all guarantees; but where none is known to hold, a limit was met."""
    from dsmc.histories.verdict import Undecided, Violated

    if isinstance(one.verdict, Violated):
        return SURPRISE
    is_expected = asked != "all" or one.guarantee in _EXPECTED
    return LIMIT if isinstance(one.verdict, Undecided) and is_expected else OK


def _folder(file: Path, files: Iterable[Path], out: Path) -> Path:
    """The pictures lie there as the files lie below the folder that they have in common."""
    folder = file.parent.resolve()
    try:
        common = os.path.commonpath([one.parent.resolve() for one in files])
    except ValueError:  # they are on several Windows drives, so each drive gets a folder
        return out / folder.drive.strip("\\?:") / folder.relative_to(folder.anchor)
    return out / folder.relative_to(common)


def _happened(recorded: Recorded, name: str) -> Happenings:
    """What a history is made of, as one looks at it."""
    from dsmc.traces.render.happenings import of_operations, of_transactions

    if recorded.are_asked(name):
        return of_transactions(recorded.transactions)
    return of_operations(recorded.operations)


class _Report:
    """What is found out about a history, told as soon as it is known: `data` has it as JSON has it."""

    def __init__(self, file: Path, folder: Path | None, page: Page, *, quiet: bool) -> None:
        self._page = page
        self._rows: list[tuple[Cell, Cell]] = []
        self._notes: list[str] = []
        self._file = file
        self.pictures = Pictures(folder, ("txt", "svg", "html", "dot"))
        self._quiet = quiet
        self.data: dict[str, Any] = {}
        self.codes: set[int] = set()

    def judge(
        self,
        read: Callable[[], Recorded],
        assumptions: Assumptions,
        guarantees: Sequence[str],
        seconds: float | None,
        memory: int | None,
    ) -> None:
        """Read the history and report a verdict for each guarantee."""
        from dsmc.base.diagnostics import Mistakes
        from dsmc.base.limits import enforce
        from dsmc.histories.budget import LIMITS, describe_limit

        total = None if seconds is None or "all" in guarantees else seconds * len(guarantees)
        remaining = list(guarantees)
        try:
            with enforce(total, memory):
                with enforce(seconds, memory):
                    recorded = read()
                    events = recorded.prepare_events(assumptions)
                    if events is None:
                        recorded.expect(guarantees)
                        self._begin(recorded, guarantees[0])
                if events is not None:
                    self._judge_events(events, remaining, seconds or _SECONDS)
                    return
                while remaining:
                    self._judge(recorded, remaining[0], seconds or _SECONDS)
                    remaining.pop(0)
            self._report_reading(recorded.skipped.lines, recorded.notes)
            self._tell("\n")
        except LIMITS as error:
            self._report_limit(remaining, describe_limit(error))
        except Mistakes as mistakes:
            from dsmc.reports.json import mistakes_as_data  # slow to import

            self.codes.add(MISTAKE)
            self.data |= mistakes_as_data(self._file, mistakes)
            complain(mistakes)
            self._page.add_errors(self._file, mistakes)
        finally:
            if self._rows:
                from dsmc.traces.page.history import build_section

                self._page.sections.append(build_section(str(self._file), self._rows, self._notes))

    def _judge(self, recorded: Recorded, name: str, seconds: float) -> None:
        from dsmc.base.limits import overtime
        from dsmc.traces.render import history_text

        self._begin(recorded, name)
        every = []
        for one in recorded.judged(name, seconds):
            every.append(one)
            self.codes.add(_code(name, one))
            self.data["guarantees"].append(history_text.as_data(one))
            keep(entries={str(self._file): self.data}, codes={code: code for code in self.codes})
            self._tell(history_text.line(one) if name == "all" else history_text.one(one))
            with overtime():
                self.pictures.drawn(partial(self._draw, one, recorded, name))
                self._add_row(one, partial(_happened, recorded, name))
        if name == "all":
            self._tell(history_text.summary(every, recorded.weaker(name)))
        is_open = name == "all" or any(_code(name, one) == LIMIT for one in every)
        if is_open and recorded.is_multi_register and not recorded.are_asked(name):
            self._tell("To check isolation levels instead, add --object rw-register.\n")

    def _judge_events(self, recorded: RecordedEvents, remaining: list[str], seconds: float) -> None:
        """Report a table of verdicts, and then their explanations. Removes the names that are done."""
        from dsmc.base.limits import overtime
        from dsmc.histories.fitting import normalise
        from dsmc.traces.render import event_text

        recording = recorded.recording
        selected = recorded.select(remaining)
        words = set(map(normalise, remaining))
        remaining[:] = [guarantee.name for guarantee in selected]
        self._tell(f"{self._file}: {event_text.describe_size(recording)}\n")
        self.data |= {"file": str(self._file), "events": recording.size, "guarantees": []}

        findings = []
        for finding in recorded.judge(selected, seconds):
            name = finding.guarantee
            with overtime():
                findings.append(finding)
                if not finding.reading_of:
                    remaining.remove(name)
                # Few recordings exercise every guarantee, so `all` only needs one that is not vacuous.
                if name in words or not finding.vacuity:
                    self.codes.add(_code(name, finding))
                self.data["guarantees"].append(event_text.as_data(finding))
                keep(
                    entries={str(self._file): self.data}, codes={code: code for code in self.codes}
                )
                self._tell(event_text.format_row(finding, recording))
                self._show_anomalies(finding)
        if all(finding.vacuity for finding in findings):
            self.codes.add(LIMIT)

        notes = list(dict.fromkeys(note for finding in findings for note in finding.notes))
        self.data |= {"skipped": [], "notes": notes}
        self._notes = event_text.list_remarks(findings, recording)
        self._tell(event_text.explain_all(findings, recording) + "\n")

    def _show_anomalies(self, finding: EventFinding) -> None:
        """Draw the example of each anomaly, and add the finding to the page."""
        from dsmc.histories.findings import Finding
        from dsmc.traces.render import event_text
        from dsmc.traces.render.happenings import of_events

        for number, anomaly in enumerate(finding.anomalies):
            example = Finding(finding.guarantee, anomaly.example)
            suffix = f".{anomaly.name.replace(' ', '_')}" if number else ""
            text = event_text.explain_anomaly(finding.guarantee, anomaly)
            self.pictures.drawn(partial(self._write, example, of_events(anomaly), text, suffix))
            self._add_row(example, partial(of_events, anomaly))
        if not finding.anomalies:
            self._add_row(finding, None)

    def _add_row(self, finding: Finding, describe: Callable[[], Happenings] | None) -> None:
        if self._page.wanted:
            from dsmc.traces.page.history import build_row

            self._rows.append(build_row(finding, describe))

    def _begin(self, recorded: Recorded, name: str) -> None:
        """Report the size of the history, once."""
        entries: Sequence[Transaction | Operation]
        if recorded.are_asked(name):
            what, entries = "transactions", recorded.transactions.transactions
        else:
            what, entries = "operations", recorded.operations.operations
        if what not in self.data:
            count, sessions = len(entries), len({one.session for one in entries})
            size = f"{count} {what[:-1] if count == 1 else what}"
            self._tell(f"{self._file}: {size} in {sessions} session{'s' * (sessions != 1)}\n")
            found = self.data.get("guarantees", [])
            self.data |= {"file": str(self._file), what: count, "guarantees": found}
            if not recorded.has_success(name):
                click.echo(f"warning: nothing succeeded in {self._file}", err=True)

    def _report_reading(self, skipped: dict[str, list[int]], notes: tuple[str, ...]) -> None:
        from dsmc.traces.render.history_text import describe_skipped

        self.data["skipped"] = [{"reason": why, "lines": lines} for why, lines in skipped.items()]
        self.data["notes"] = list(notes)
        self._notes = [*describe_skipped(skipped), *(f"note: {note}" for note in notes)]
        self._tell("".join(f"{note}\n" for note in self._notes))

    def _report_limit(self, guarantees: Iterable[str], why: str) -> None:
        """Report the guarantees that were not checked as unknown."""
        from dsmc.histories.findings import Finding
        from dsmc.histories.verdict import Undecided
        from dsmc.traces.render import history_text

        self.codes.add(LIMIT)
        self.data["file"] = str(self._file)
        unknown = [history_text.as_data(Finding(name, Undecided(why))) for name in guarantees]
        self.data.setdefault("guarantees", []).extend(unknown)
        self._tell(f"{self._file}: the verdict is unknown: {why}\n")
        self._page.add_failure(str(self._file), f"the verdict is unknown: {why}", "unknown")

    def _tell(self, text: str) -> None:
        if not self._quiet:
            click.echo(text, nl=False)

    def _draw(self, one: Finding, recorded: Recorded, asked: str, folder: Path) -> str:
        """A page and a picture for a violation that was looked for itself; its report says it all."""
        from dsmc.histories.verdict import Violated
        from dsmc.traces.record.anomaly import find_anomaly
        from dsmc.traces.render import history_text

        if one.by or not isinstance(one.verdict, Violated):
            return ""
        cycle = None
        if recorded.are_asked(asked):
            cycle = find_anomaly(recorded.transactions, one.verdict)
        happened = _happened(recorded, asked)
        return self._write(one, happened, history_text.one(one), "", folder, cycle)

    def _write(
        self,
        finding: Finding,
        happened: Happenings,
        text: str,
        suffix: str,
        folder: Path,
        cycle: Anomaly | None = None,
    ) -> str:
        """Write a violation in the selected formats, and return the files' name without an extension."""
        from dsmc.base.files import write_file
        from dsmc.histories.verdict import Violated
        from dsmc.traces.page import history as history_html
        from dsmc.traces.render import history_svg

        assert isinstance(finding.verdict, Violated)
        make_folder(folder)
        name = "stdin" if str(self._file) == "-" else self._file.name or "history"
        to = find_free_stem(
            folder / f"{name}.{finding.guarantee}{suffix}", self.pictures.extensions
        )
        told = name, finding.guarantee, happened, finding.verdict
        renderers: dict[str, Callable[[], str]] = {
            "txt": lambda: text,
            "svg": partial(history_svg.render, *told),
            "html": partial(history_html.render, *told),
        }
        selected = [extension for extension in self.pictures.extensions if extension in renderers]
        for extension in selected:
            write_file(Path(f"{to}.{extension}"), renderers[extension]())
        if cycle:
            write_cycle(to, finding.guarantee, cycle, self.pictures.extensions)
        elif not selected:
            message = f"{finding.guarantee} has no dependency cycle; use --trace-format svg"
            click.echo(f"warning: nothing was drawn: {message}", err=True)
        return str(to)
