"""Output on terminals and pipes whose encoding is not UTF-8."""

from __future__ import annotations

import codecs
import io
import sys

#: A substitute must not read as something else, such as a comparison, even if it widens a column.
_ASCII = {"→": "->", "↛": "-/->", "←": "<-", "×": "x", "…": "...", "≠": "!=", "─": "-", "│": "|"}


def tolerate_encoding() -> None:
    """Make standard output and error substitute the characters that they cannot encode."""
    codecs.register_error("dsmc-ascii", _substitute)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="dsmc-ascii")


def use_utf8() -> None:
    """Switch standard output to UTF-8, the encoding of JSON and DOT."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(encoding="utf-8", errors="backslashreplace")


def _substitute(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeEncodeError)
    missing = error.object[error.start : error.end]
    return "".join(_ASCII.get(c) or ascii(c)[1:-1] for c in missing), error.end
