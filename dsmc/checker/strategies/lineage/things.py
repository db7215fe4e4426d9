"""Values that know why they are what they are."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache
from typing import Protocol, TypeAlias

from dsmc.checker.strategies.lineage.facts import Test, equal
from dsmc.checker.strategies.lineage.slots import Slot, Values
from dsmc.ir.types import Value
from dsmc.smt.monotone import TRUE, Id


class Thing(Protocol):
    """A value, and what it takes that it passes a test that it passes."""

    @property
    def value(self) -> Value:
        """What it is."""

    def why(self, test: Test) -> Id:
        """The support of the test being passed."""


class Known:
    """A value that nothing can change."""

    def __init__(self, value: Value) -> None:
        self.value = value

    def why(self, test: Test) -> Id:
        """Nothing is needed."""
        return TRUE


class Made:
    """A value with its reasons."""

    def __init__(self, value: Value, reason: Callable[[Test], Id]) -> None:
        self.value = value
        self.why = cache(reason)


def exactly(thing: Thing) -> Id:
    """Why it is just this."""
    return thing.why(equal(thing.value))


class Scope:
    """What names and slots stand for at a point of a step."""

    def __init__(
        self, values: Values, names: Mapping[str, Thing], written: Mapping[Slot, Thing]
    ) -> None:
        self.values = values
        self.names, self.written = dict(names), dict(written)
        self.plain = {name: thing.value for name, thing in names.items()}

    def named(self, name: str, thing: Thing) -> Scope:
        """With one more name."""
        return Scope(self.values, {**self.names, name: thing}, self.written)

    def only(self, names: Mapping[str, Thing]) -> Scope:
        """With these names alone: inside a function."""
        return Scope(self.values, names, self.written)

    def wrote(self, values: Values, written: Mapping[Slot, Thing]) -> Scope:
        """After an assignment."""
        return Scope(values, self.names, {**self.written, **written})


# ---------------------------------------------------------------- conditions
# On what the way through a step depends.

#: Notes a reason, and the variables that it may matter to.
Note: TypeAlias = Callable[[Callable[[], Id], "frozenset[str] | None"], None]


class Condition:
    """Something on which the way through a step depends, and the variables that it may matter to (None:
    to all).
    """

    def __init__(self, why: Callable[[], Id], variables: frozenset[str] | None = None) -> None:
        self.why = cache(why)
        self._variables = variables

    def concerns(self, slot: Slot) -> bool:
        """May it matter to what is written there?"""
        return self._variables is None or slot.variable in self._variables
