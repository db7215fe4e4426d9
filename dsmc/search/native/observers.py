"""Answers the queries that generated C makes to history observers, which run in Python.

An *observer* is an automaton that reads the events of a history, for example to decide whether it is
linearizable. C stores only the number of the observer's state, and asks for each transition once.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from typing import TypeAlias

from dsmc.backends.accelerated.forms import make_swap
from dsmc.backends.c.codegen.layout import words
from dsmc.backends.codec import Register
from dsmc.backends.python.machine import numbered
from dsmc.ir import types as t
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Observer
from dsmc.ir.types import Type
from dsmc.reduce.symmetry.observed import list_swappable

#: The answer for an event that is a range error, as in `runtime/search/observe.h`.
IMPOSSIBLE = (1 << 32) - 1

#: The numbers of an observer, an event and the observer's state, then the words of the event's arguments.
Query: TypeAlias = tuple[int, ...]
#: Returns the number of the observer's next state.
Resolver: TypeAlias = Callable[[Query], int]
#: The same, or None to end the search.
PartialResolver: TypeAlias = Callable[[Query], int | None]


def make_resolver(observers: Sequence[Observer]) -> Resolver:
    """Return a function that answers C's queries by running the observers in this process."""
    automata = [numbered(observer) for observer in observers]
    swappable_types = [list_swappable(observer) for observer in observers]

    @functools.cache
    def decode(observer: int, event: int, arguments: tuple[int, ...]) -> tuple[Register, ...]:
        argument_types = observers[observer].occasions[event].types
        return _decode_arguments(argument_types, arguments)

    def resolve(query: Query) -> int:
        """Return the observer's state after an event, or after two symmetric values are swapped."""
        observer, event, state = query[:3]
        arguments = query[3:]
        automaton = automata[observer]

        event_count = len(observers[observer].occasions)
        if event >= event_count:
            # The numbers past the events stand for swaps (`runtime/model/canonical.h`).
            swapped_type = swappable_types[observer][event - event_count]
            return automaton.rename(state, make_swap(swapped_type, *arguments))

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
        value = join_words(encoded[start:end])
        if isinstance(type_, t.Int) and value >= 1 << 63:
            value -= 1 << 64  # it is negative, in two's complement
        values.append(value)
        start = end
    return tuple(values)


def join_words(parts: Sequence[int]) -> int:
    """Return the number that consists of some 64-bit words, the least significant first."""
    return sum(word << (64 * index) for index, word in enumerate(parts))
