"""What a rewrite is."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TypeAlias

from tests.support.laws.respelling.outline import Edit, Outline
from tests.support.meaning.rewrites import edit_text

#: The edits that apply a rewrite at one place.
Change: TypeAlias = list[Edit]


@dataclass(frozen=True)
class Rewrite:
    """A way to spell a design differently without changing its meaning.

    `list_changes` yields a change for each place where the rewrite's condition holds. Its docstring states
    that condition.
    """

    name: str
    list_changes: Callable[[Outline], Iterable[Change]]
    #: The chance that the law tries it on a spec. It is low if nearly every spec has a place for it.
    rate: float = 1.0
    #: Whether it adds steps that change no variable of the spec, and thereby multiplies the states.
    adds_steps: bool = False

    def list_texts(self, outline: Outline) -> list[str]:
        """Return every text that one application makes of a spec."""
        return [edit_text(outline.text, change) for change in self.list_changes(outline)]
