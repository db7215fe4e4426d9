"""Caveats: the reasons why a result says less than its verdicts suggest.

A property may hold only because its antecedent is never true, or only within `explore while`. The code that
finds such a fact creates a `Caveat`. `Report.caveats` collects them, and every output renders that list.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable
from typing import Any, Self

from dsmc.base.source import NOWHERE, Span


class CaveatKind(enum.Enum):
    """The kinds of caveat. A value is the `kind` in JSON, and the rule in SARIF and in annotations."""

    EXCUSE = "excused-run"
    VACUITY = "vacuous-property"
    DEAD_CODE = "dead-code"
    BOUND = "bound"
    ASSUMPTION = "assumption"
    INCOMPLETE_REVIEW = "incomplete-review"
    SKIPPED_REVIEW = "skipped-review"
    UNSAVED_WORK = "unsaved-work"

    @property
    def is_warning(self) -> bool:
        """Whether it may need action. The other kinds state the scope that the user has chosen."""
        return self not in (CaveatKind.BOUND, CaveatKind.ASSUMPTION, CaveatKind.SKIPPED_REVIEW)


class Caveat(str):
    """A sentence that qualifies a result, with the facts on which code may branch.

    It is a string, because `Report.notes` are public strings. The sentence names its property but not its
    model, so that a caveat which several models share is reported once.
    """

    __slots__ = ("kind", "property", "span")
    kind: CaveatKind
    #: The name of the property that it qualifies. Empty if it qualifies several or all.
    property: str
    span: Span

    def __new__(
        cls,
        kind: CaveatKind,
        text: str,
        property: str = "",
        span: Span = NOWHERE,
    ) -> Self:
        """Attach the facts to the sentence."""
        caveat = super().__new__(cls, text)
        caveat.kind = kind
        caveat.property = property
        caveat.span = span
        return caveat

    def __reduce__(self) -> tuple[Any, ...]:
        return Caveat, (self.kind, str(self), self.property, self.span)


class MethodNote(str):
    """A note on how a verdict was reached. It limits no verdict, so a short report leaves it out."""

    __slots__ = ()


class ObstacleNote(str):
    """A note on what can leave a property unknown. A short report of a violation has no use for it."""

    __slots__ = ()


def select_caveats(notes: Iterable[object]) -> tuple[Caveat, ...]:
    """Return the caveats among some notes, each once."""
    return tuple(dict.fromkeys(note for note in notes if isinstance(note, Caveat)))
