"""Problems in what a user wrote: values with a stable code, a place and one suggestion.

A phase collects them in a `Problems` list and carries on, so that one run names all mistakes of a
file. They are never raised one at a time, and nothing here prints.
"""

from __future__ import annotations

import difflib
from collections.abc import Iterable

from dsmc.base.diagnostics.severity import Severity, get_severity
from dsmc.base.frozen import Frozen
from dsmc.base.source import Span


class Note(Frozen):
    """A second place that belongs to a problem, and what to say of it."""

    span: Span
    text: str


class Fix(Frozen):
    """An edit that mends a problem: the new text for each of some places. Editors offer it by its title."""

    title: str
    edits: tuple[tuple[Span, str], ...]


class Diagnostic(Frozen):
    """One problem: `code` is a row of `codes.CODES`, `message` says what is wrong at `span`.

    `label` stands behind the carets, `help` is the one suggestion; both may be empty.
    """

    code: str
    message: str
    span: Span
    label: str = ""
    help: str = ""
    notes: tuple[Note, ...] = ()
    #: Whether this is only a warning whatever its code, as for a doubt that no search has confirmed yet.
    is_advisory: bool = False
    fixes: tuple[Fix, ...] = ()

    @property
    def severity(self) -> Severity:
        """What it does to a check."""
        return Severity.WARNING if self.is_advisory else get_severity(self.code)

    @property
    def is_warning(self) -> bool:
        """Whether it leaves the spec valid, so that a check can have verdicts."""
        return self.severity not in (Severity.ERROR, Severity.HEURISTIC)

    @property
    def level(self) -> str:
        """What users see it as: `error` if it keeps a check from passing, and otherwise `warning`."""
        return "warning" if self.severity is Severity.WARNING else "error"

    def __str__(self) -> str:
        place = f"{self.span}: " if self.span.source.name else ""
        help = f" ({self.help})" if self.help else ""
        return f"{place}{self.level}[{self.code}]: {self.message}{help}"

    @property
    def order(self) -> tuple[str, int, int, str, str]:
        """Sorting key: by file, then by place."""
        return (self.span.source.name, self.span.start, self.span.end, self.code, self.message)


class Problems:
    """The problems found so far."""

    def __init__(self) -> None:
        self._found: list[Diagnostic] = []

    def add(
        self,
        code: str,
        span: Span,
        message: str,
        *,
        label: str = "",
        help: str = "",
        notes: tuple[Note, ...] = (),
    ) -> None:
        """Note a problem."""
        self._found.append(Diagnostic(code, message, span, label, help, notes))

    def extend(self, problems: Iterable[Diagnostic]) -> None:
        """Note several problems."""
        self._found.extend(problems)

    def __bool__(self) -> bool:
        return bool(self._found)

    def __len__(self) -> int:
        return len(self._found)

    def sorted(self) -> tuple[Diagnostic, ...]:
        """All problems in the order of the text, each once."""
        return tuple(sorted(dict.fromkeys(self._found), key=lambda d: d.order))


class Mistakes(Exception):
    """Raised by the public API for errors in a spec, a model or an option. Also named `SpecError`."""

    def __init__(self, diagnostics: tuple[Diagnostic, ...]) -> None:
        super().__init__("\n".join(map(str, diagnostics)))
        self.diagnostics = diagnostics

    def __reduce__(self) -> tuple[object, ...]:
        return Mistakes, (self.diagnostics,)


SpecError = Mistakes


def refuse_errors(diagnostics: Iterable[Diagnostic]) -> None:
    """Raise `Mistakes` with the errors among some diagnostics, if there are any."""
    if errors := tuple(dict.fromkeys(found for found in diagnostics if not found.is_warning)):
        raise Mistakes(errors)


def did_you_mean(name: str, known: Iterable[str]) -> str:
    """A suggestion naming the nearest known name, or an empty string."""
    candidates = sorted(set(known) - {name})
    folded = [c for c in candidates if c.lower() == name.lower()]
    swapped = [c for c in candidates if _swaps_two_letters(c, name)]
    near = folded or swapped or difflib.get_close_matches(name, candidates, n=1, cutoff=0.6)
    return f"did you mean `{near[0]}`?" if near else ""


def _swaps_two_letters(one: str, other: str) -> bool:
    different = [(a, b) for a, b in zip(one, other, strict=False) if a != b]
    return len(one) == len(other) and len(different) == 2 and different[0] == different[1][::-1]
