"""The document that a command builds from its result, and that `text` and `html` render.

Any text in it may be coloured with `click.style`. The page drops those colours.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import PurePath
from typing import TYPE_CHECKING, Protocol

import click

from dsmc.base.caveats import Caveat, select_caveats
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import COMMAND_LINE
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.ir.system import Assertion, Property, System
from dsmc.reports.guarantees import FailedPart
from dsmc.traces.model import Trace

if TYPE_CHECKING:
    from dsmc.reports.violations import Violation

_COLOURS = {Verdict.HOLDS: "green", Verdict.VIOLATED: "red", Verdict.UNKNOWN: "yellow"}


class Subject(Protocol):
    """The result of a check or an analysis of one system."""

    @property
    def job(self) -> Job:
        """The model."""

    @property
    def system(self) -> System:
        """What it compiles to."""


class Cell(Frozen):
    """A verdict. `status` is the value of a `Verdict`, and chooses its mark on the page.

    The page states a `result` in full, in place of the text, and links to its trace.
    """

    text: str
    status: str = ""
    result: Result | None = None
    #: What the page adds to the `result`.
    remark: str = ""
    #: Whether it is a violation that the model expects.
    is_expected: bool = False
    #: If the `result` holds but has not passed, what the page states and links to in its place.
    failed_part: FailedPart | None = None


class Table(Frozen):
    """Rows under a head. The terminal indents a list of verdicts and omits its head."""

    head: tuple[str, ...]
    rows: Sequence[Sequence[str | Cell]]
    is_list: bool = False


class Alert(Frozen):
    """A note that is coloured as a whole."""

    text: str
    colour: str


class Document(Frozen):
    """The report on one model.

    The terminal shows the traces, title, table, notes, details, basis and conclusion, in that order.
    The page shows the title, summary, table, notes, basis and lattices.
    """

    title: str
    table: Table | None
    notes: Sequence[str | Alert] = ()
    #: The counterexamples to print, and the lines that introduce them.
    traces: Sequence[Violation | Trace | str] = ()
    details: str = ""
    conclusion: str = ""
    #: Whether the notes include the basis already.
    states_basis: bool = False
    summary: Cell = Cell("")
    #: Replaces `table` on the page, which has room for more.
    page_table: Table | None = None
    #: The caption of each lattice of fault budgets, and a function that returns its DOT source.
    lattices: Sequence[tuple[str, Callable[[], str]]] = ()
    #: Returns the scenario that the page offers with a trace.
    export: Callable[[Trace], str] | None = None
    #: The job whose roles the page draws.
    roles_of: Job | None = None
    #: The counterexamples that the terminal has shown during the search.
    printed: Sequence[Trace] = ()
    #: What the page opens with: each unmet expectation, and the result that contradicts it, if any.
    failures: Sequence[Cell] = ()
    #: Returns how the page presents the run of a violated result.
    describe: Callable[[Result], Violation] | None = None
    #: The guarantee of each generated part. The page has no row that would explain such a name.
    parts: Mapping[str, str] | None = None

    def list_stated_caveats(self) -> set[Caveat]:
        """Return the caveats that stand among the notes, or beside a verdict in full."""
        stated = set(select_caveats(self.notes))
        if self.table and self.table.is_list:
            for _, cell in self.table.rows:
                if isinstance(cell, Cell) and cell.result:
                    stated.update(cell.result.caveats)
        return stated


def build_cell(result: Result, *, expected: bool = False, is_brief: bool = False) -> Cell:
    """Return the cell for a result. An `expected` violation is marked like a property that holds."""
    text = brief(result) if is_brief else outcome(result, expected=expected)
    return Cell(text, (Verdict.HOLDS if expected else result.verdict).value, result)


def is_internal(prop: Property) -> bool:
    """Is it an assertion inside a component?"""
    return isinstance(prop, Assertion) and bool(prop.component)


def is_listed(result: Result) -> bool:
    """Does a table show the result? An assertion inside a component is of no interest if it holds."""
    return result.verdict is not Verdict.HOLDS or not is_internal(result.prop)


def name_property(prop: Property, system: System) -> str:
    """An assertion is named after its line, so a table adds its component, and any other file."""
    if not isinstance(prop, Assertion):
        return prop.name
    name = f"{prop.component}: {prop.name}" if prop.component else prop.name
    file = prop.span.source.name
    return name if file in ("", COMMAND_LINE, system.file) else f"{name} ({PurePath(file).name})"


def title(report: Subject) -> str:
    """What was checked."""
    name = report.job.name
    return f"{report.system.title}: {name}" if name else report.system.title


def outcome(result: Result, *, expected: bool = False) -> str:
    """A verdict in words; green if it is `expected`."""
    text = click.style(result.word, fg=_COLOURS[Verdict.HOLDS if expected else result.verdict])
    if (steps := result.shown_steps) is not None:
        text += " in 1 step" if steps == 1 else f" in {steps} steps"
    if result.reading and (violation := result.describe_violation()):
        text += f": {violation}"
    is_decided = result.verdict is not Verdict.UNKNOWN  # otherwise the note states the vacuity
    if result.vacuity and is_decided:
        text += f", {click.style(result.vacuity.text, fg='yellow')}"
    if result.vacuity_doubt and is_decided:
        text += f", {click.style('perhaps vacuously', fg='yellow')}"
    if result.note:
        text += f" ({result.note})"
    elif not result.shortest:
        text += " (may not be the shortest)"
    return text


def brief(result: Result) -> str:
    """A verdict for a table, without its reasons."""
    vacuity = result.vacuity and replace(result.vacuity, reasons=())
    return outcome(replace(result, note="", vacuity=vacuity, reading=None))
