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
from itertools import chain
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
    #: Whether it holds with a reservation.
    is_qualified: bool = False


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
    #: What has failed: a sentence each, and perhaps the view of a run that shows it.
    failures: Sequence[Cell] = ()


class FailureGroup(Frozen):
    """A failure that one or more sections have. The page opens with these."""

    problem: str
    headline: str
    #: The title of each section, with the view of its own run.
    models: Sequence[Cell]
    #: The run whose picture stands for all.
    view: Data | None


def list_violations(rows: Sequence[Sequence[Cell]]) -> list[Cell]:
    """Return a failure for each violation in a table that has a view."""
    return [
        Cell(f"{name.text}: {cell.text}", view=cell.view)
        for name, *verdicts in rows
        for cell in verdicts
        if cell.status == "violated" and cell.view
    ]


def render_page(
    title: str,
    sections: Sequence[Section],
    *,
    live: bool = False,
    detail: Detail = Detail.NORMAL,
    failures: Sequence[FailureGroup] = (),
) -> str:
    """Return the page. A `live` page is the explorer, which gets its data from the server."""
    names = (
        "dom",
        "diagram",
        "state",
        "panels",
        "saving",
        "place",
        "viewer",
        "results",
        *(("server", "choices", "explorer") if live else ("report",)),
    )
    script = "\n".join(_read_asset(f"{name}.js") for name in names)
    digest = base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()
    data = json.dumps(pack_sections(sections, failures), separators=(",", ":"))
    return Template(_read_asset("page.html")).substitute(
        title=escape_markup(title),
        script_hash=f"sha256-{digest}",
        connect="self" if live else "none",
        style=_read_asset("page.css"),
        data=escape_script_json(data),
        script=script,
        detail=detail,
    )


def pack_sections(sections: Sequence[Section], failures: Sequence[FailureGroup] = ()) -> Data:
    """Return sections as JSON data. Views are numbered, and each source or history is stored once."""
    packer = _Packer()
    for number, section in enumerate(sections):
        packer.add_views(section, number)
    return {
        "sections": [packer.pack_section(section) for section in sections],
        "failures": [packer.pack_failure(failure) for failure in failures],
        "views": packer.views,
        "sources": {name: highlight(text) for name, text in packer.sources.items()},
        "histories": list(packer.histories),
    }


class _Packer:
    """Collects the views of a page, and then packs the cells, which refer to them by number."""

    def __init__(self) -> None:
        self.views: list[Data] = []
        self.sources: dict[str, str] = {}
        #: The number of each history, by its rows.
        self.histories: dict[object, int] = {}
        #: The number of each view, by its identity.
        self._numbers: dict[int, int] = {}

    def add_views(self, section: Section, section_number: int) -> None:
        """Number the views of a section. Its cells that show the same run share a number."""
        first_number = len(self.views)
        distinct: list[Data] = []
        for cell in chain([section.summary], *section.rows, section.failures):
            if cell.view is None:
                continue
            if cell.view not in distinct:
                distinct.append(cell.view)
            self._numbers[id(cell.view)] = first_number + distinct.index(cell.view)

        for view in distinct:
            packed: Data = view | {"section": section_number}
            self.sources.update(packed.pop("sources"))
            if history := view.get("history"):
                number = self.histories.setdefault(history["rows"], len(self.histories))
                packed["history"] = history | {"rows": number}
            self.views.append(packed)

    def pack_section(self, section: Section) -> Data:
        return {
            "title": section.title,
            "summary": self._pack_cell(section.summary),
            "head": section.head,
            "rows": [[self._pack_cell(cell) for cell in row] for row in section.rows],
            "notes": section.notes,
            "errors": section.errors,
            "figures": section.figures,
            "roles": section.roles,
        }

    def pack_failure(self, failure: FailureGroup) -> Data:
        return {
            "problem": failure.problem,
            "headline": failure.headline,
            "models": [self._pack_cell(cell) for cell in failure.models],
            "view": None if failure.view is None else self._numbers[id(failure.view)],
        }

    def _pack_cell(self, cell: Cell) -> Data:
        data: Data = {"text": cell.text, "status": cell.status}
        if cell.is_expected:
            data["expected"] = True
        if cell.is_qualified:
            data["qualified"] = True
        if cell.view is not None:
            data["view"] = self._numbers[id(cell.view)]
        return data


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
