"""Breaks the text of a caption into the lines of a picture."""

from __future__ import annotations

import re
import textwrap

COLUMNS = 80
_INDENT = "    "
#: Quoted code, an equation, a vector of numbers, or the sign between a name and its value.
_UNBROKEN = re.compile(r"`[^`]*`|(?<=`: )[-+*<>(),\w ]+ = -?\d+|\[[\d, ]+\]|(?<=\w): | = ")


def wrap_caption(text: str, most_lines: int | None = None) -> list[str]:
    """Return the lines of a text, with a hanging indent. If it has too many, the last ends with `…`."""
    lines = textwrap.wrap(
        _UNBROKEN.sub(_glue, text),
        COLUMNS,
        subsequent_indent=_INDENT,
        break_on_hyphens=False,
        max_lines=most_lines,
        placeholder=" …",
    )
    return [line.replace("\0", " ") for line in lines]


def _glue(piece: re.Match[str]) -> str:
    """Hide the spaces of a short piece of text, so that it stays on one line."""
    is_code = piece[0].startswith("`")
    is_short = len(piece[0]) <= (COLUMNS // 2 if is_code else COLUMNS - len(_INDENT))
    return piece[0].replace(" ", "\0") if is_short else piece[0]
