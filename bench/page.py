"""A page of tables, each under a heading of its own: what is measured anew leaves the others as they are."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from bench import ROOT

#: The figures that users compare.
MAIN_PAGE = ROOT / "bench/RESULTS.md"
#: The first two lines of `machine.heading`, as a section shows them.
_COMMAND_LINE = re.compile(r"(?m)^\* `python .*\n")
_SETUP_LINE = re.compile(r"(?m)^\* Setup: .*\n")


def locate_page(name: str) -> Path:
    """Return the page for those figures of a benchmark that are not committed."""
    return ROOT / "out" / f"{name}.md"


def put(path: Path, part: str) -> None:
    """Write a part of the page in the place of the one with the same heading, or after all others."""
    path.parent.mkdir(parents=True, exist_ok=True)
    parts = _parts(path.read_text(encoding="utf-8")) if path.exists() else {}
    parts = dict(zip(parts, _restore_setups(parts.values()), strict=True))
    parts[_heading(part)] = part
    written = _omit_repeated_setups(parts.values())
    path.write_text("\n".join(each.strip("\n") + "\n" for each in written), encoding="utf-8")


def _omit_repeated_setups(sections: Iterable[str]) -> Iterator[str]:
    """Leave out a section's machine and versions where they are those of the section before it."""
    previous = ""
    for section in sections:
        setup = _SETUP_LINE.search(section)
        if setup and setup[0] == previous:
            yield section.replace(previous, "")
        else:
            yield section
        if setup:
            previous = setup[0]


def _restore_setups(sections: Iterable[str]) -> Iterator[str]:
    """Undo `_omit_repeated_setups`, so that a section keeps its setup when the one before it is replaced."""
    previous = ""
    for section in sections:
        if setup := _SETUP_LINE.search(section):
            previous = setup[0]
            yield section
        elif command := _COMMAND_LINE.search(section):
            yield section[: command.end()] + previous + section[command.end() :]
        else:
            yield section


def _parts(page: str) -> dict[str, str]:
    found = re.split(r"(?m)^(?=# )", page)
    return {_heading(part): part for part in found if part.strip()}


def _heading(part: str) -> str:
    return part.partition("\n")[0]


def render_section(title: str, heading: Sequence[str], body: Sequence[str], notes: str) -> str:
    """Render a section: how it was measured, its table, and the notes that explain it."""
    return "\n".join([f"# {title}", "", *(f"* {h}" for h in heading), "", *body, "", notes, ""])


def line(cells: Sequence[str]) -> str:
    """A line of a table."""
    return f"| {' | '.join(cells)} |"


def table(columns: Sequence[str], rows: Sequence[Sequence[str]], texts: int = 1) -> list[str]:
    """The lines of a table, whose first columns are `texts` and the others numbers."""
    ruler = ["---"] * texts + ["---:"] * (len(columns) - texts)
    return [line(columns), line(ruler), *map(line, rows)]


def digits(number: float) -> str:
    """Three digits of it, or all before the point."""
    return f"{number:,.0f}" if number >= 99.95 else f"{number:.3g}"
