"""`allow D871`, which accepts an error that rests on a heuristic.

An allowance applies to the line on which it stands. Alone on a line, it applies to the next line with code.
Like a comment it is no part of the syntax tree, so it fits beside any construct, and changes no system.
"""

from __future__ import annotations

import functools
import os
import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.diagnostics.severity import SEVERITIES, Severity, get_severity
from dsmc.base.frozen import replace
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax.layout import ALLOW, UNSEEN
from dsmc.frontend.syntax.parser import Parsed, tokenize


class Allowance(NamedTuple):
    """One `allow`, and the number of the line to which it applies."""

    code: str
    span: Span
    line: int

    def accepts(self, doubt: Diagnostic) -> bool:
        """Return whether a doubt has this code, and one of its places begins on this line."""
        here = (os.path.realpath(self.span.source.name), self.line)
        places = ((os.path.realpath(span.source.name), span.line) for span in _list_places(doubt))
        return doubt.code == self.code and here in places


def _list_places(doubt: Diagnostic) -> list[Span]:
    return [doubt.span, *(note.span for note in doubt.notes)]


@functools.lru_cache(maxsize=32)
def _read_allowances(source: Source) -> tuple[Allowance, ...]:
    if not re.search(ALLOW, source.text):
        return ()
    tokens = tokenize(source)
    code_lines = {token.line or 0 for token in tokens if token.type not in UNSEEN}

    allowances = []
    for token in tokens:
        if token.type == "ALLOW":
            span = Span(source, token.start_pos or 0, token.end_pos or 0)
            line = min((line for line in code_lines if line >= span.line), default=span.line)
            _, code = token.split()
            allowances.append(Allowance(code, span, line))
    return tuple(allowances)


def list_allowances(files: Iterable[Parsed]) -> list[Allowance]:
    """Return the allowances in some files."""
    return [allowance for parsed in files for allowance in _read_allowances(parsed.source)]


def apply_allowances(diagnostics: Iterable[Diagnostic]) -> Iterator[Diagnostic]:
    """Yield the diagnostics that no `allow` accepts. Where one could, the help then says so."""
    for diagnostic in diagnostics:
        if diagnostic.severity is not Severity.HEURISTIC:
            yield diagnostic
        elif not _is_allowed(diagnostic):
            offer = f"if it is intended, add `allow {diagnostic.code}` to this line"
            yield replace(diagnostic, help=f"{diagnostic.help}; {offer}")


def _is_allowed(doubt: Diagnostic) -> bool:
    for place in _list_places(doubt):
        if any(allowance.accepts(doubt) for allowance in _read_allowances(place.source)):
            return True
    return False


def check_allowed_codes(files: Iterable[Parsed]) -> Iterator[Diagnostic]:
    """Report each `allow` that names a code which cannot be accepted."""
    acceptable = [code for code, severity in SEVERITIES.items() if severity is Severity.HEURISTIC]
    for allowance in list_allowances(files):
        if get_severity(allowance.code) is not Severity.HEURISTIC:
            yield Diagnostic(
                "D837",
                f"`allow` cannot accept {allowance.code}",
                allowance.span,
                f"it accepts only {', '.join(acceptable)}",
                f"remove `{allowance.span.text}`",
            )
