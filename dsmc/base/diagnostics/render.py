"""Diagnostics as text: the place, the line, carets under exactly the wrong words, one suggestion."""

from __future__ import annotations

import unicodedata
from collections import Counter
from collections.abc import Iterable

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.base.plurals import many
from dsmc.base.source import NOWHERE, Span

#: No more of a line than this is shown, and no more of it before the wrong words than that.
_LONGEST = 100
_BEFORE = 40
#: How many errors of one file are shown.
_MAX_ERRORS = 20


def render_all(diagnostics: Iterable[Diagnostic]) -> str:
    """Return the warnings and each file's first errors, a blank line apart, and count the rest.

    A help line that several of them share follows only the first.
    """
    blocks = []
    helps: set[str] = set()
    errors: Counter[str] = Counter()
    for diagnostic in diagnostics:
        file = diagnostic.span.source.name
        if not diagnostic.is_warning:
            errors[file] += 1
        if diagnostic.is_warning or errors[file] <= _MAX_ERRORS:
            is_repeated = diagnostic.help in helps
            blocks.append(render(replace(diagnostic, help="") if is_repeated else diagnostic))
            helps.add(diagnostic.help)

    for file, count in errors.items():
        if count > _MAX_ERRORS:
            place = f" in `{file}`" if file else ""
            blocks.append(f"not shown: {many(count - _MAX_ERRORS, 'more error')}{place}\n")
    return "\n".join(blocks)


def render(diagnostic: Diagnostic) -> str:
    """One diagnostic as a block of lines, ended by a newline."""
    lines = [f"{diagnostic.level}[{diagnostic.code}]: {diagnostic.message}"]
    lines += render_excerpt(diagnostic.span, diagnostic.label)
    for note in diagnostic.notes:
        lines += render_excerpt(note.span, note.text)
    if diagnostic.help:
        lines.append(f"help: {diagnostic.help}")
    return "\n".join(lines) + "\n"


def render_message(diagnostic: Diagnostic) -> str:
    """Return the message, label and suggestion, for tools that show the source themselves."""
    help = diagnostic.help and f"help: {diagnostic.help}"
    label = diagnostic.label and f" ({diagnostic.label})"
    return f"{diagnostic.message}{label}\n{help}".rstrip()


def render_excerpt(span: Span, label: str = "") -> list[str]:
    """Return the place, the source line, and carets below the words of the span."""
    if span.source is NOWHERE.source:
        return [f"  {label}"] if label else []
    number, column = span.source.position(span.start)
    text = span.source.line(number)
    gutter = f"{number:>4} | "
    here = [f"  --> {span}"]
    if not text:
        return here + ([f"       {label}"] if label else [])
    text, at, width = _window(text, column - 1, _on_this_line(span))
    before = count_columns(text[:at])
    carets = " " * (len(gutter) + before) + "^" * max(1, count_columns(text[at : at + width]))
    return [*here, gutter + text.expandtabs(4), f"{carets} {label}".rstrip()]


def _window(text: str, at: int, width: int) -> tuple[str, int, int]:
    """The part of a long line that is shown, and where in it the wrong words are."""
    if len(text) <= _LONGEST:
        return text, at, width
    start = max(0, min(at - _BEFORE, len(text) - _LONGEST))
    end = min(len(text), start + _LONGEST)
    shown = "…" * (start > 0) + text[start:end] + "…" * (end < len(text))
    return shown, at - start + (start > 0), min(width, end - at)


def _on_this_line(span: Span) -> int:
    """How many characters of the span stand on its first line."""
    return len(span.text.split("\n", 1)[0].rstrip()) or 1


def count_columns(text: str) -> int:
    """How many columns of a terminal a text takes."""
    wide = sum(1 for c in text if unicodedata.east_asian_width(c) in "WF")
    return len(text.expandtabs(4)) + wide
