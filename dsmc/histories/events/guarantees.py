"""The guarantees of recorded events. Each has the name of its property in a spec."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations, permutations
from typing import NamedTuple

from dsmc.histories.declarations import Declaration, Subject, list_declarations, list_readings
from dsmc.histories.declarations.model import Premise
from dsmc.histories.events.model import METHODS


class Guarantee(NamedTuple):
    """A declaration with some of its modifiers, as in `fifo_order(b, per_key)`."""

    declaration: Declaration
    modifiers: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """Its name in reports, such as `fifo_order_per_key`."""
        return "_".join([*self.declaration.title.split(), *self.modifiers])

    def list_readings(self) -> Iterator[tuple[Guarantee, Premise]]:
        """Yield its stricter readings, each with those of its modifiers that apply, and its premise."""
        declaration = self.declaration
        for reading in list_readings(declaration.subject, declaration.name, [declaration.variant]):
            stricter = declaration
            if reading.guarantee:
                stricter = GUARANTEES[declaration.subject][reading.guarantee].declaration
            words = {*self.modifiers, *reading.words}.intersection(stricter.modifiers)
            if stricter is not declaration or words != set(self.modifiers):
                yield Guarantee(stricter, tuple(sorted(words))), reading.premise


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
