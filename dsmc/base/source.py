"""Source texts and places in them.

Places are pairs of offsets; lines and columns are computed only when something is printed.
"""

from __future__ import annotations

import bisect
import errno
import re
from pathlib import Path
from typing import NamedTuple

from dsmc.base.text import decode_text, describe_invalid_byte, unify_line_ends

#: The size of the largest source file. A device may be endless.
MAX_BYTES = 64 << 20


def decode(data: bytes) -> str:
    """Return the text of a spec, with line feeds. Raises `UnicodeError`, which says what is wrong."""
    try:
        text = decode_text(data)
    except UnicodeDecodeError as error:
        raise UnicodeError(describe_invalid_byte(error)) from None
    if "\0" in text:  # or each of them would be a syntax error
        raise UnicodeError("it contains NUL bytes")
    return unify_line_ends(text).lstrip("\ufeff")


class Source:
    """A text with a name. Two sources are the same only if they are the same object."""

    def __init__(self, name: str, text: str) -> None:
        self.name = name
        self.text = text
        self._starts: list[int] | None = None

    @classmethod
    def read(cls, path: Path, shown_as: str | None = None) -> Source:
        """The text of a file, without the mark that some editors begin it with.

        Raises `OSError` if it cannot be read and `UnicodeError` if it is not text.
        """
        with path.open("rb") as file:
            data = file.read(MAX_BYTES + 1)
        if len(data) > MAX_BYTES:
            raise OSError(errno.EFBIG, f"it is larger than {MAX_BYTES >> 20} MiB")
        return cls(shown_as or str(path), decode(data))

    def _line_starts(self) -> list[int]:
        if self._starts is None:
            self._starts = [0, *(found.end() for found in re.finditer("\n", self.text))]
        return self._starts

    def position(self, offset: int) -> tuple[int, int]:
        """Line and column of an offset, both counted from 1."""
        starts = self._line_starts()
        line = bisect.bisect_right(starts, offset)
        return line, offset - starts[line - 1] + 1

    def line(self, number: int) -> str:
        """The text of a line (counted from 1), without its end."""
        starts = self._line_starts()
        end = starts[number] if number < len(starts) else len(self.text) + 1
        return self.text[starts[number - 1] : end - 1].rstrip("\r")

    def __repr__(self) -> str:
        return f"Source({self.name!r})"

    def __reduce__(self) -> str | tuple[object, ...]:
        return "_NO_SOURCE" if self is _NO_SOURCE else (Source, (self.name, self.text))


class Span(NamedTuple):
    """The characters from `start` up to, not including, `end` of a source."""

    source: Source
    start: int
    end: int

    @property
    def text(self) -> str:
        """What stands there."""
        return self.source.text[self.start : self.end]

    @property
    def line(self) -> int:
        """The line of the first character, counted from 1."""
        return self.source.position(self.start)[0]

    def contains(self, other: Span) -> bool:
        """Return whether another span begins inside this one."""
        return other.source.name == self.source.name and self.start <= other.start < self.end

    def to(self, other: Span) -> Span:
        """From the start of this span to the end of the other one."""
        return Span(self.source, self.start, other.end) if other.source is self.source else self

    def __str__(self) -> str:
        line, column = self.source.position(self.start)
        return f"{self.source.name}:{line}:{column}"

    def __reduce__(self) -> str | tuple[object, ...]:
        return "NOWHERE" if self is NOWHERE else (Span, tuple(self))


#: The name of what was given there: it has no lines that could be looked up.
COMMAND_LINE = "command line"
_NO_SOURCE = Source("", "")
#: The place of what nobody wrote.
NOWHERE = Span(_NO_SOURCE, 0, 0)
