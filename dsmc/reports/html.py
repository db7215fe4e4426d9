"""The results of each command as a section of the HTML page."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import PurePath
from typing import TYPE_CHECKING

import click

from dsmc.base.diagnostics.render import render_all
from dsmc.base.frozen import replace
from dsmc.checker.expectations import is_ruled_out
from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.reports.basis import Basis
from dsmc.reports.commands.check import outcome, report_text, summarise_simulation, title
from dsmc.traces.model import Trace
from dsmc.traces.page.document import Cell, Data, Section
from dsmc.traces.page.trace_view import view_trace
from dsmc.traces.scenario_export import export_scenario

if TYPE_CHECKING:
    from dsmc.analyses.cap import Table
    from dsmc.analyses.classify import Matrix
    from dsmc.analyses.simulation import Simulation
    from dsmc.checker.tolerance.results import Tolerance


def add_basis(section: Section, basis: Basis) -> Section:
    """State the configuration below the verdicts, unless it is there, and the warnings in full."""
    missing = [line for line in basis.render_lines() if line not in section.notes]
    return replace(section, notes=[*section.notes, *missing], errors=render_all(basis.warnings))


def build_check_section(
    report: Report | Simulation, view: Callable[[Trace], Data] = view_trace
) -> Section:
    """List the verdicts of a check or simulation. Each trace comes with its scenario."""

    def with_scenario(trace: Trace) -> Data:
        spec = PurePath(report.system.file).name
        return view(trace) | {"scenario": export_scenario(report.job, trace, spec)}

    summary = Cell("")
    if report.job.expectations:
        summary = Cell("as expected", "holds")
        if report.surprises:
            is_unknown = all(surprise.unknown for surprise in report.surprises)
            summary = Cell("not as expected", "unknown" if is_unknown else "violated")
    rows = [
        (Cell(r.name), build_cell(r, with_scenario, expected=is_ruled_out(report.job, r)))
        for r in report.results
    ]
    text = (
        report_text(report, traces=False)
        if isinstance(report, Report)
        else summarise_simulation(report)
    )
    footer = click.unstyle(text).splitlines()[len(rows) + 1 :]
    notes = [line.removeprefix("  ") for line in footer]
    return Section(title(report), summary, ("property", "verdict"), rows, notes)


def build_cap_section(table: Table) -> Section:
    """List each property without and during a partition."""
    rows = [(Cell(r.name), build_cell(r.without), build_cell(r.during)) for r in table.rows]
    head = ("property", "without a partition", "during a partition")
    return Section(title(table.reports[1]), Cell(table.summary), head, rows)


def build_classify_section(matrix: Matrix) -> Section:
    """List each guarantee under each class of faults."""
    cells: dict[tuple[str, str], list[Cell]] = {}
    for row in matrix.rows:
        for one in row.cells:
            word, note = one.verdict.value, f"follows from {one.by}" if one.by else one.note
            cell = build_cell(one.result) if one.result else Cell(f"{word} ({note})", word)
            cells.setdefault((row.history, one.guarantee), []).append(cell)
    rows = [(Cell(f"{name} ({history})"), *found) for (history, name), found in cells.items()]
    head = ("guarantee", *dict.fromkeys(row.faults for row in matrix.rows))
    return Section(title(matrix.report), head=head, rows=rows)


def build_tolerance_section(found: Tolerance) -> Section:
    """List the boundary of each property, and draw the lattices in which the verdict varies."""
    from dsmc.reports.commands.tolerate import describe_budget, list_notes, render_dot

    rows = [
        (Cell(f"{result.name} {describe_budget(profile, word, point)}"), build_cell(result))
        for profile in found.profiles
        for word, point, result in profile.list_boundary()
    ]
    varying = (profile for profile in found.profiles if len(profile.list_boundary()) > 1)
    figures = [(f"Fault budgets of {p.prop.name}", draw_svg(render_dot(p))) for p in varying]
    notes = list_notes(found)
    if not all(svg for _, svg in figures):
        figures, notes = [], [*notes, "the lattices are not drawn: that needs Graphviz"]
    head = ("property and faults", "verdict")
    return Section(title(found), head=head, rows=rows, notes=notes, figures=figures)


def build_cell(
    result: Result, view: Callable[[Trace], Data] = view_trace, *, expected: bool = False
) -> Cell:
    """Return a verdict that links to its trace, if it has one. An `expected` one gets a tick."""
    status = Verdict.HOLDS if expected else result.verdict
    linked = view(result.trace) | {"good": status is Verdict.HOLDS} if result.trace else None
    return Cell(click.unstyle(outcome(result)), status.value, linked)


def draw_svg(source: str) -> str:
    """Return DOT source as SVG, or an empty string if Graphviz cannot draw it."""
    import graphviz

    try:
        return str(graphviz.pipe_string("dot", "svg", source, encoding="utf-8"))
    except (graphviz.CalledProcessError, graphviz.ExecutableNotFound):
        return ""
