"""Answers the queries that generated C makes to history observers, which run in Python."""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from typing import TypeAlias

from dsmc.backends.c.codegen.layout import words
from dsmc.backends.codec import Register
from dsmc.backends.python.machine import numbered
from dsmc.ir import types as t
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Observer
from dsmc.ir.types import Type
from dsmc.reduce.symmetry.observed import list_swappable

#: The answer for an event that is a range error, as in `runtime/observe.h`.
IMPOSSIBLE = (1 << 32) - 1

#: The numbers of an observer, an event and the observer's state, then the words of the event's arguments.
Query: TypeAlias = tuple[int, ...]
#: Returns the number of the observer's next state.
Resolver: TypeAlias = Callable[[Query], int]
#: The same, or None to end the search.
PartialResolver: TypeAlias = Callable[[Query], int | None]


def make_resolver(observers: Sequence[Observer]) -> Resolver:
    """Return a resolver that runs the observers in this process."""
    automata = [numbered(observer) for observer in observers]
    swappable = [list_swappable(observer) for observer in observers]

    @functools.cache
    def decode(observer: int, event: int, arguments: Query) -> tuple[Register, ...]:
        return _decode_arguments(observers[observer].occasions[event].types, arguments)

    def resolve(query: Query) -> int:
        """Return the observer's state after an event, or after two symmetric values are swapped."""
        (observer, event, state), arguments = query[:3], query[3:]
        automaton, events = automata[observer], len(observers[observer].occasions)
        if event >= events:  # the numbers past the events stand for swaps (`runtime/canonical.h`)
            return automaton.swap(state, swappable[observer][event - events], *arguments)
        try:
            return automaton.after(event, state, decode(observer, event, arguments))
        except RangeError:
            return IMPOSSIBLE

    return resolve


def _decode_arguments(types: Sequence[Type], encoded: Sequence[int]) -> tuple[Register, ...]:
    """Convert the 64-bit words of an event's arguments to the values of the Python engine."""
    values: list[Register] = []
    start = 0
    for type_ in types:
        end = start + words(type_)
        value = sum(word << 64 * index for index, word in enumerate(encoded[start:end]))
        is_negative = isinstance(type_, t.Int) and value >> 63  # two's complement
        values.append(value - (1 << 64) if is_negative else value)
        start = end
    return tuple(values)
