"""Renaming the values of a type: what a permutation does to plain values.

A permutation gives each value of some types of names its new ordinal. Everything else is made of
names, so it is renamed part by part.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterator, Mapping
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.ir import types as t
from dsmc.ir.evaluate import make
from dsmc.ir.system import System
from dsmc.ir.types import Type, Value

#: The types whose values may be renamed.
Named: TypeAlias = "t.Role | t.Symbols"
#: The new ordinal of each value, for each type that is renamed.
Permutation: TypeAlias = Mapping[Named, tuple[int, ...]]
#: A state: the plain values of the variables.
Values: TypeAlias = dict[str, Value]


class Pinned(Frozen):
    """A type whose first `count` values stay in place while the others are permuted."""

    type: Named
    count: int

    @property
    def size(self) -> int:
        """How many values are permuted."""
        return self.type.size - self.count

    @property
    def name(self) -> str:
        """These values, for a report."""
        return f"{self.type.name}.{self.count + 1} to {self.type.name}.{self.type.size}"


#: Values that can be permuted freely.
Symmetric: TypeAlias = "Named | Pinned"


def count_pinned(group: tuple[Symmetric, ...]) -> dict[Named, int]:
    """Each type of a group, with the number of its values that stay in place."""
    return dict((of.type, of.count) if isinstance(of, Pinned) else (of, 0) for of in group)


@functools.cache
def names_in(type: Type) -> frozenset[Named]:
    """The types of names that values of a type may contain."""
    match type:
        case t.Role() | t.Symbols():
            return frozenset({type})
        case t.NodeId(roles):
            return frozenset(roles)
        case _:
            inner = [names_in(part) for part in t.parts(type)]
            return frozenset[Named]().union(*inner)


def permuted(type: Type, value: Value, permutation: Permutation) -> Value:
    """The value with its names replaced."""
    if isinstance(type, t.Role | t.Symbols):
        return ordinals[value] if (ordinals := permutation.get(type)) else value
    if not (names := names_in(type)) or names.isdisjoint(permutation):
        return value
    match type:
        case t.NodeId():
            role, ordinal = t.node_role(type, value)
            return role.first + permuted(role, ordinal, permutation)
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            fields = zip(t.field_types(type, value[0]), value[1:], strict=True)
            return (value[0], *(permuted(of, v, permutation) for of, v in fields))
        case t.Map(key, of):
            return _moved(key, tuple(permuted(of, v, permutation) for v in value), permutation)
        case t.Set(of) | t.Seq(of) | t.Bag(of):
            return make(type, [permuted(of, v, permutation) for v in value])
        case _:
            raise AssertionError(type)


def _moved(key: Type, entries: Value, permutation: Permutation) -> Value:
    """The entries of a map, each at its renamed key."""
    if not names_in(key) & permutation.keys():
        return entries
    ranks = _ranks(key)
    moved = list(entries)
    for k, entry in zip(ranks, entries, strict=True):
        moved[ranks[permuted(key, k, permutation)]] = entry
    return tuple(moved)


@functools.cache
def _ranks(key: Type) -> dict[Value, int]:
    """The place of each value of a type among all."""
    return {value: rank for rank, value in enumerate(t.values(key))}


def permuted_state(system: System, state: Values, permutation: Permutation) -> Values:
    """The state with its names replaced."""
    return {v.name: permuted(v.type, state[v.name], permutation) for v in system.variables}


def transposition(of: Named, a: int, b: int) -> Permutation:
    """The permutation that exchanges two names."""
    exchanged = {a: b, b: a}
    return {of: tuple(exchanged.get(name, name) for name in range(of.size))}


def generators(type: Named, pinned: int = 0) -> Iterator[Permutation]:
    """Two permutations that all others are made of: an exchange and a rotation."""
    size = type.size
    if size - pinned > 1:
        yield transposition(type, pinned, pinned + 1)
    if size - pinned > 2:
        yield {type: (*range(pinned), *range(pinned + 1, size), pinned)}


def list_permutations(group: tuple[Symmetric, ...]) -> Iterator[Permutation]:
    """Every permutation of a group, beginning with the identity."""
    if not group:
        yield {}
        return
    ((of, pinned),) = count_pinned(group[:1]).items()
    for order in itertools.permutations(range(pinned, of.size)):
        for rest in list_permutations(group[1:]):
            yield {of: (*range(pinned), *order), **rest}


def is_fixed(type: Type, value: Value, names: Named, pinned: int = 0) -> bool:
    """Is the value the same however the names after the `pinned` ones are permuted?"""
    return all(permuted(type, value, p) == value for p in generators(names, pinned))


def has_symmetric_default(of: Type) -> bool:
    """Return whether no permutation of nodes or symbols changes the default value of a type."""
    return all(is_fixed(of, t.default(of), names) for names in names_in(of))
