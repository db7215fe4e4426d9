"""Coded errors that point into a line of a log, a rules file or a recording."""

from __future__ import annotations

import json
import re

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.escaping import CONTROLS, show_controls
from dsmc.base.source import Source, Span

BAD_RULE = "D770"
DAMAGED = "D771"
BAD_VALUE = "D772"
OUT_OF_RANGE = "D773"
BAD_NODE = "D774"
BAD_TIME = "D775"
_LONGEST_QUOTE = 60


class LineError(Exception):
    """A problem with the current line. `value` is the part to underline, if the line contains it."""

    def __init__(self, code: str, message: str, help: str = "", value: object = "") -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.help = help
        self.value = value

    def locate(self, source: Source, offset: int) -> Mistakes:
        """Return the error for the line at an offset. The value is underlined if it occurs exactly once."""
        line = source.text[offset:].partition("\n")[0]
        text = as_text(self.value)
        matches = list(re.finditer(rf"(?<![\w.]){re.escape(text)}(?![\w.])", line)) if text else []
        start, end = matches[0].span() if len(matches) == 1 else (0, len(line))
        printable = re.sub(CONTROLS, "\ufffd", source.text)
        span = Span(Source(source.name, printable), offset + start, offset + end)
        return Mistakes((Diagnostic(self.code, self.message, span, "", self.help),))


def as_text(value: object) -> str:
    """Return a string unchanged, and any other value as JSON."""
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, default=str)


def quote(value: object) -> str:
    """Quote a value from a log for a message."""
    text = show_controls(as_text(value)).replace("\n", "\\n")
    ellipsis = "…" if len(text) > _LONGEST_QUOTE else ""
    return f"`{text[:_LONGEST_QUOTE]}{ellipsis}`"
