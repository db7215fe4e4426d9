"""What is said of a file that cannot be read as a history."""

from __future__ import annotations

from typing import NoReturn

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.source import NOWHERE, Source, Span
from dsmc.histories.model import Operation

UNREADABLE, UNFIT, UNKNOWN = "D712", "D713", "D714"
_UNDERLINED = 200


def refuse(source: Source, at: int, message: str, help: str = "") -> NoReturn:
    """End reading with a diagnostic that points at the line of an offset."""
    raise Mistakes((Diagnostic(UNREADABLE, message, span_line(source, at), "", help),))


def span_line(source: Source, at: int) -> Span:
    """The span from an offset to the end of its line, or the start of that if the line is long."""
    start = min(at, max(0, len(source.text) - 1))
    shown = source.text[start : start + _UNDERLINED].partition("\n")[0]
    return Span(source, start, start + max(1, len(shown)))


def reject_operation(one: Operation, message: str, help: str = "") -> NoReturn:
    """Reject an operation that does not fit the object or workload, pointing at its line."""
    raise Mistakes((Diagnostic(UNFIT, message, one.span, "", help),))


def refuse_all(message: str, help: str = "", code: str = UNFIT) -> NoReturn:
    """End reading with a diagnostic that is about the whole history."""
    raise Mistakes((Diagnostic(code, message, NOWHERE, "", help),))
