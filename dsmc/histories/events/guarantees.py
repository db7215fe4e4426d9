"""The guarantees of recorded events. Each has the name of its property in a spec."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations, permutations
from typing import NamedTuple

from dsmc.histories.declarations import Declaration, Subject, list_declarations
from dsmc.histories.events.model import METHODS


class Guarantee(NamedTuple):
    """A declaration with some of its modifiers, as in `fifo_order(b, per_key)`."""

    declaration: Declaration
    modifiers: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """Its name in reports, such as `fifo_order_per_key`."""
        return "_".join([*self.declaration.title.split(), *self.modifiers])


def list_recordable(subject: Subject) -> list[Declaration]:
    """Return the guarantees that a finite recording can violate."""
    return [declared for declared in list_declarations(subject) if not declared.is_temporal]


def _list_forms(declaration: Declaration) -> Iterator[Guarantee]:
    for count in range(len(declaration.modifiers) + 1):
        for chosen in combinations(declaration.modifiers, count):
            for modifiers in permutations(chosen):
                yield Guarantee(declaration, modifiers)


#: For each kind of history, its guarantees by name.
GUARANTEES = {
    subject: {
        form.name: form for declared in list_recordable(subject) for form in _list_forms(declared)
    }
    for subject in METHODS
}


def list_defaults(subject: Subject, *, is_complete: bool) -> list[Guarantee]:
    """Return what `all` stands for. It leaves out clauses, and what cannot be judged yet."""
    defaults = []
    for declared in list_recordable(subject):
        is_wanted = not declared.variant if declared.safety else is_complete
        if is_wanted:
            defaults.append(Guarantee(declared))
    return defaults
