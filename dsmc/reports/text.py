"""Renders a document for the terminal."""

from __future__ import annotations

from collections.abc import Sequence

import click

from dsmc.reports.basis import Basis
from dsmc.reports.document import Alert, Cell, Document, Table
from dsmc.reports.excuses import list_excuse_lines


def render_text(document: Document, basis: Basis | None = None) -> str:
    """Return the document as lines of text, with the basis of its result if there is one."""
    lines = _render_traces(document) if document.traces else []
    lines += [click.style(document.title, bold=True)] if document.title else []
    scope = basis.render_lines() if basis and not document.states_basis else []
    return "".join(
        [
            *(f"{line}\n" for line in lines),
            _render_table(document.table) if document.table else "",
            *map(_render_note, document.notes),
            document.details,
            *map(_render_note, scope),
            document.conclusion,
        ]
    )


def _render_traces(document: Document) -> list[str]:
    """Return the text of each trace. A run that violates several properties is printed once."""
    from dsmc.traces.render.text import render_for_terminal, render_if_repeated

    texts = []
    printed = {trace.property_name: trace for trace in document.printed}
    for trace in document.traces:
        if isinstance(trace, str):
            texts.append(trace)
            continue
        texts.append(render_if_repeated(trace, printed.values()) or render_for_terminal(trace))
        printed[trace.property_name] = trace
    return texts


def _render_note(note: str | Alert) -> str:
    if isinstance(note, Alert):
        return click.style(f"  {note.text}", fg=note.colour) + "\n"
    return f"  {note}\n" if note else "\n"


def _render_table(shown: Table) -> str:
    rows = [[one.text if isinstance(one, Cell) else one for one in row] for row in shown.rows]
    if not shown.is_list:
        return table(rows, shown.head)
    width = max((len(name) for name, _ in rows), default=0)
    lines = []
    for (name, verdict), (_, cell) in zip(rows, shown.rows, strict=True):
        lines.append(f"  {name:<{width}}  {verdict}\n")
        if isinstance(cell, Cell) and cell.result:
            for line in list_excuse_lines(cell.result):
                lines.append(f"    {click.style(line, fg='yellow')}\n")
    return "".join(lines)


def table(rows: Sequence[Sequence[str]], head: Sequence[str]) -> str:
    """Rows in columns; numbers to the right."""
    widths = [max(len(click.unstyle(row[i])) for row in (head, *rows)) for i in range(len(head))]
    lines = []
    for row in (head, *rows):
        cells = []
        for cell, width in zip(row, widths, strict=True):
            gap = " " * (width - len(click.unstyle(cell)))
            number = click.unstyle(cell).replace(",", "").replace(".", "").isdigit()
            cells.append(gap + cell if number else cell + gap)
        lines.append("  ".join(cells).rstrip())
    return "\n".join(lines) + "\n"
