"""Tests: what a fact says of a value."""

from __future__ import annotations

from collections import Counter
from typing import TypeAlias, assert_never

from dsmc.base.frozen import Frozen
from dsmc.checker.strategies.lineage.slots import Slot
from dsmc.ir import types as t
from dsmc.ir.types import Value


class OneOf(Frozen):
    """It is one of these."""

    values: frozenset[Value]


class NoneOf(Frozen):
    """It is none of these."""

    values: frozenset[Value]


class Least(Frozen):
    """It is a number, and not less."""

    number: int


class Most(Frozen):
    """It is a number, and not more."""

    number: int


class Has(Frozen):
    """It has the element, at least so many times."""

    element: Value
    many: int = 1


class Lacks(Frozen):
    """It does not have the element."""

    element: Value


class Only(Frozen):
    """It has no other elements."""

    elements: frozenset[Value]


class Within(Frozen):
    """It has no other elements, and none more often: of messages."""

    elements: tuple[Value, ...]


Test: TypeAlias = "OneOf | NoneOf | Least | Most | Has | Lacks | Only | Within"


class Fact(Frozen):
    """What stands in a slot passes a test."""

    slot: Slot
    test: Test


def equal(value: Value) -> OneOf:
    """It is this."""
    return OneOf(frozenset({value}))


def parts_of_set(value: frozenset[Value], of: t.Type) -> list[Test]:
    """To be just this set is to have the elements, and no others."""
    has: list[Test] = [Has(one) for one in sorted(value, key=repr)]
    return has if value and len(value) == t.size(of) else [*has, Only(value)]


def parts_of_bag(value: tuple[Value, ...]) -> list[Test]:
    """To be just these messages is to have them, and no others."""
    return [*(Has(one, value.count(one)) for one in dict.fromkeys(value)), Within(value)]


def holds(test: Test, value: Value) -> bool:
    """Does a value pass the test?"""
    match test:
        case OneOf(values):
            return value in values
        case NoneOf(values):
            return value not in values
        case Least(number):
            return bool(value >= number)
        case Most(number):
            return bool(value <= number)
        case Has(element, 1):
            return element in value
        case Has(element, many):
            return list(value).count(element) >= many
        case Lacks(element):
            return element not in value
        case Only(elements):
            return all(element in elements for element in value)
        case Within(elements):
            return Counter(value) <= Counter(elements)
        case _:
            assert_never(test)
