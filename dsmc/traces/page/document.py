"""One self-contained HTML page, made of sections: tables whose cells link to trace views.

Sections are plain data, so worker processes can build them. All user text reaches the browser as
JSON, and the scripts insert it only as text.
"""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Sequence
from importlib import resources
from string import Template
from typing import Any, TypeAlias

from dsmc.base.escaping import escape_markup, escape_script_json
from dsmc.base.frozen import Frozen
from dsmc.traces.formats import Detail

Data: TypeAlias = dict[str, Any]


class Cell(Frozen):
    """A table cell. `status` is `holds`, `violated`, `unknown` or empty; `view` is what it links to."""

    text: str
    status: str = ""
    view: Data | None = None
    #: Whether it is a violation that the model expects.
    is_expected: bool = False
    #: Whether it holds with a reservation, and the lines below it.
    is_qualified: bool = False
    notes: tuple[str, ...] = ()


class Section(Frozen):
    """The results of one model or history. `errors` are rendered diagnostics."""

    title: str
    summary: Cell = Cell("")
    head: Sequence[str] = ()
    rows: Sequence[Sequence[Cell]] = ()
    notes: Sequence[str] = ()
    errors: str = ""
    #: The alternative text and the SVG of each picture.
    figures: Sequence[tuple[str, str]] = ()
    #: The SVG of the roles and their messages.
    roles: str = ""


def render_page(
    title: str, sections: Sequence[Section], *, live: bool = False, detail: Detail = Detail.NORMAL
) -> str:
    """Return the page. A `live` page is the explorer, which gets its data from the server."""
    names = ("dom", "diagram", "panels", "viewer", "results", "explorer" if live else "report")
    script = "\n".join(_read_asset(f"{name}.js") for name in names)
    digest = base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()
    return Template(_read_asset("page.html")).substitute(
        title=escape_markup(title),
        script_hash=f"sha256-{digest}",
        connect="self" if live else "none",
        style=_read_asset("page.css"),
        data=escape_script_json(json.dumps(pack_sections(sections), separators=(",", ":"))),
        script=script,
        detail=detail,
    )


def pack_sections(sections: Sequence[Section]) -> Data:
    """Return sections as JSON data. Views are numbered, and each source or history is stored once."""
    views: list[Data] = []
    sources: dict[str, str] = {}
    histories: dict[object, int] = {}

    def pack(cell: Cell, seen: dict[int, Data]) -> Data:
        data: Data = {"text": cell.text, "status": cell.status}
        if cell.is_expected:
            data["expected"] = True
        if cell.is_qualified:
            data |= {"qualified": True, "notes": cell.notes}
        if cell.view is None:
            return data
        for number, view in seen.items():
            if view == cell.view:
                return data | {"view": number}
        seen[len(views)] = cell.view
        views.append(dict(cell.view))
        sources.update(views[-1].pop("sources"))
        if history := cell.view.get("history"):
            number = histories.setdefault(history["rows"], len(histories))
            views[-1]["history"] = history | {"rows": number}
        return data | {"view": len(views) - 1}

    def pack_section(section: Section) -> Data:
        seen: dict[int, Data] = {}  # cells that show the same run share its view
        return {
            "title": section.title,
            "summary": pack(section.summary, seen),
            "head": section.head,
            "rows": [[pack(cell, seen) for cell in row] for row in section.rows],
            "notes": section.notes,
            "errors": section.errors,
            "figures": section.figures,
            "roles": section.roles,
        }

    packed = list(map(pack_section, sections))
    highlighted = {name: highlight(text) for name, text in sources.items()}
    return {"sections": packed, "views": views, "sources": highlighted, "histories": [*histories]}


def highlight(text: str) -> list[list[tuple[str, str]]]:
    """Split a spec into lines of (Pygments class, text) tokens."""
    from pygments.token import STANDARD_TYPES

    from dsmc.frontend.syntax.highlight import DsmLexer

    lines: list[list[tuple[str, str]]] = [[]]
    for _, kind, token in DsmLexer().get_tokens_unprocessed(text.removesuffix("\n")):
        for number, part in enumerate(token.split("\n")):
            if number:
                lines.append([])
            if part:
                lines[-1].append((STANDARD_TYPES[kind], part))
    return lines


def _read_asset(name: str) -> str:
    return resources.files("dsmc.traces.page").joinpath("assets", name).read_text("utf-8")
