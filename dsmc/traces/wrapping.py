"""Wraps the long lines of a report at words."""

from __future__ import annotations

import re
from collections.abc import Iterator

import click

#: No line of a counterexample is longer, even where no terminal limits the width.
LONGEST_LINE = 160
#: Text that is never split. Short quoted code and a short bracket may have spaces in them.
_UNBROKEN = r"(?:`[^`]{1,30}`|\[[^][\x1b]{1,20}\]|[^ ])+"
#: A word with the spaces before it. `1 → 2` counts as one word, but a longer chain does not.
_WORD = re.compile(f" *{_UNBROKEN}(?: → {_UNBROKEN})?")
#: A comma or semicolon after a word, unless the next bracket is a closing one.
_CLAUSE_END = re.compile(r"[;,](?= |$)(?![^([{]*[)\]}])")
_HANG = 2


def wrap_lines(text: str, width: int | None) -> str:
    """Return a text whose lines fit into a width, if there is one. No word or path is split."""
    if width is None:
        return text
    return "\n".join(piece for line in text.split("\n") for piece in _wrap_line(line, width))


def _wrap_line(line: str, width: int) -> Iterator[str]:
    """Yield the pieces of a line. The later ones hang below its last column that leaves enough room."""
    gaps = re.finditer(r"  +", click.unstyle(line)[: width // 3])
    indent = " " * (max((gap.end() for gap in gaps), default=0) + _HANG)
    piece = ""
    for word in _WORD.findall(line):
        # After a break at a clause, the rest of that line may still leave no room for the word.
        while piece.strip() and len(click.unstyle(piece + word)) > width:
            end = _find_break(piece, width)
            yield piece[:end]
            piece = indent + piece[end:].lstrip()
        piece += word.lstrip() if piece == indent else word
    yield piece


def _find_break(piece: str, width: int) -> int:
    """Return where to end a full line: after a clause if one ends in its last third, or else at its end."""
    ends = [separator.end() for separator in _CLAUSE_END.finditer(piece)]
    return ends[-1] if ends and ends[-1] > width * 2 // 3 else len(piece)
