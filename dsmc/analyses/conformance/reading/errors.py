"""Coded errors that point into a log or a rules file."""

from __future__ import annotations

import json
import re

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.escaping import CONTROLS, show_controls
from dsmc.base.source import Source, Span

BAD_RULE, DAMAGED, BAD_VALUE = "D770", "D771", "D772"
OUT_OF_RANGE, BAD_NODE, BAD_TIME = "D773", "D774", "D775"
_LONGEST_QUOTE = 60


class LineError(Exception):
    """A problem with the current line. `value` is the part to underline, if the line contains it."""

    def __init__(self, code: str, message: str, help: str = "", value: object = "") -> None:
        super().__init__(message)
        self.code, self.message, self.help, self.value = code, message, help, value

    def locate(self, source: Source, offset: int) -> Mistakes:
        """Return the error for the line that begins at an offset."""
        line = source.text[offset:].partition("\n")[0]
        text = as_text(self.value)
        found = list(re.finditer(rf"(?<![\w.]){re.escape(text)}(?![\w.])", line)) if text else []
        start, end = found[0].span() if len(found) == 1 else (0, len(line))
        printable = re.sub(CONTROLS, "\ufffd", source.text)
        span = Span(Source(source.name, printable), offset + start, offset + end)
        return Mistakes((Diagnostic(self.code, self.message, span, "", self.help),))


def as_text(value: object) -> str:
    """Return a string unchanged, and any other value as JSON."""
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, default=str)


def quote(value: object) -> str:
    """Quote a value from a log for a message."""
    text = show_controls(as_text(value)).replace("\n", "\\n")
    return f"`{text[:_LONGEST_QUOTE]}{'…' * (len(text) > _LONGEST_QUOTE)}`"
