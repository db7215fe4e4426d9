"""Renders a document as a section of the HTML page."""

from __future__ import annotations

from collections.abc import Callable

import click

from dsmc.analyses.views.dot import render_roles
from dsmc.analyses.views.roles import find_architecture
from dsmc.base import graphviz
from dsmc.base.diagnostics.render import render_all
from dsmc.base.frozen import replace
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.reports.basis import Basis
from dsmc.reports.document import Alert, Cell, Document, Table, outcome
from dsmc.reports.guarantees import rename_parts
from dsmc.traces.model import Trace
from dsmc.traces.page import document as page
from dsmc.traces.page.trace_view import view_scenario, view_trace

#: The figures of a page are small, and its verdicts should not wait long for one.
_FIGURE_SECONDS = 10


def render_section(
    document: Document, basis: Basis, view: Callable[[Trace], page.Data] = view_trace
) -> page.Section:
    """Return the section, with the configuration below the verdicts and the warnings in full."""
    views: dict[int, page.Data] = {}  # by the identity of the trace, so that each is drawn once

    def view_result(result: Result, trace: Trace) -> page.Data:
        if document.describe is None or result.verdict is not Verdict.VIOLATED:
            return view(trace)
        violation = document.describe(result)
        source = "\n".join(violation.place.render_excerpt()) if violation.place else ""
        return view(violation.trace) | {"excerpt": source, "advice": violation.advice}

    def link(result: Result | None, *, is_good: bool) -> page.Data | None:
        if result is None or (trace := result.shown) is None:
            return None
        if id(trace) not in views:
            views[id(trace)] = view_result(result, trace) | _export_scenario(document, trace)
        return views[id(trace)] | {"good": is_good}

    def render_cell(cell: str | Cell) -> page.Cell:
        if isinstance(cell, str):
            return page.Cell(click.unstyle(cell))
        text = outcome(cell.result) if cell.result else cell.text
        evidence = cell.result
        if cell.failed_part:
            text, evidence = cell.failed_part
        if cell.is_expected:
            text = f"{text}, as expected"
        if cell.remark:
            text = f"{text}; {cell.remark}"
        linked = link(evidence, is_good=cell.status == Verdict.HOLDS.value)
        shown = page.Cell(click.unstyle(text), cell.status, linked, cell.is_expected)
        is_qualified = cell.result is not None and cell.result.is_qualified
        return replace(shown, is_qualified=is_qualified and cell.status == Verdict.HOLDS.value)

    table = document.page_table or document.table or Table((), ())
    rows = [tuple(map(render_cell, row)) for row in table.rows]
    texts = (note.text if isinstance(note, Alert) else note for note in document.notes)
    notes = [rename_parts(click.unstyle(text), document.parts or {}) for text in texts]
    figures = []
    for caption, render_dot in document.lattices:
        if svg := _draw_figure("the lattices", render_dot(), notes):
            figures.append((caption, svg))
    roles = ""
    if document.roles_of:
        roles = _draw_figure("the roles", render_roles(find_architecture(document.roles_of)), notes)
    if not document.states_basis:
        notes += basis.render_lines(document.list_stated_caveats())

    failures = []
    for cell in document.failures:
        is_good = cell.result is not None and cell.result.verdict is Verdict.HOLDS
        failures.append(page.Cell(cell.text, view=link(cell.result, is_good=is_good)))

    summary = render_cell(document.summary)
    warnings = render_all(basis.warnings)
    return page.Section(
        document.title, summary, table.head, rows, notes, warnings, figures, roles, failures
    )


def _export_scenario(document: Document, trace: Trace) -> page.Data:
    if document.export is None:
        return {}
    return view_scenario(trace, document.export(trace))


def _draw_figure(name: str, source: str, notes: list[str]) -> str:
    """Return DOT source as SVG. If that fails, return nothing, and add the reason to the notes."""
    try:
        return graphviz.draw_picture(source, "svg", _FIGURE_SECONDS).decode()
    except graphviz.DrawingError as error:
        reason = f"{error}. The DOT text is: {source}"

    if not graphviz.is_installed():
        reason = "that needs Graphviz"
    note = f"{name} are not drawn: {reason}"
    if note not in notes:
        notes.append(note)
    return ""
