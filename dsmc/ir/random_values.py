"""Seeded random values of every type, for testing code on states that need not be reachable."""

from __future__ import annotations

import functools
from random import Random

from dsmc.ir import types as t

#: The default for the most elements of a collection.
MOST_ELEMENTS = 8


def draw_value(of: t.Type, random: Random, most: int = MOST_ELEMENTS) -> t.Value:
    """Return a plain value of a type, with at most `most` elements in each set, sequence and bag."""
    match of:
        case t.Bool():
            return random.random() < 0.5
        case t.Int(low, high):
            return draw_between(low, high, random)
        case t.Enum() | t.Symbols() | t.Role() | t.NodeId():
            return random.randrange(t.names_count(of))
        case t.Record(_, ((_, bag),)) if t.is_sparse(of):
            distinct = dict.fromkeys(draw_value(bag, random, most))
            return (0, tuple(distinct))  # the record's only case, and its only field
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            case = random.choice([n for n in range(len(t.cases(of))) if _is_inhabited(of, n)])
            return (case, *(draw_value(field, random, most) for field in t.field_types(of, case)))
        case t.Map(key, value):
            return tuple(draw_value(value, random, most) for _ in t.values(key))
        case t.Set(element):
            return frozenset(_draw_elements(element, None, random, most))
        case t.Seq(element, bound):
            return tuple(_draw_elements(element, bound, random, most))
        case t.Bag(element, bound):
            elements = _draw_elements(element, bound, random, most)
            return t.sort_bag(element, elements)
        case _:
            raise AssertionError(of)


def draw_between(low: int, high: int, random: Random) -> int:
    """Return an integer of a range. Half of them are at or next to a bound or zero."""
    edge = random.choice((low, low + 1, 0, 1, high - 1, high))
    return edge if low <= edge <= high and random.randrange(2) else random.randint(low, high)


def _is_inhabited(of: t.Variant, case: int) -> bool:
    return all(map(_has_values, t.field_types(of, case)))


@functools.cache
def _has_values(of: t.Type) -> bool:
    return t.size(of) != 0


def _draw_elements(of: t.Type, bound: int | None, random: Random, most: int) -> list[t.Value]:
    limit = most if bound is None else min(bound, most)
    count = random.randint(0, limit) if _has_values(of) else 0
    return [draw_value(of, random, most) for _ in range(count)]
