"""Splits states into facts, so that states with different numbers of nodes can be compared.

A fact is one entry of a map, one element of a collection, or a whole value of another type. Each node in
it is replaced by the node that it imitates.
"""

from __future__ import annotations

import functools
from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple

from dsmc.base.work import add_work
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.types import Type, Value
from dsmc.traces.scaling.groups import Grouping

#: A fact that no member of a group has counts as much as this many facts of single members.
_MISSING = 4
#: Facts are compared again without their integers, which counts this many times as much. More nodes
#: often mean other numbers for calls and ballots.
_SHAPE = 3
#: The work to look up the comparison of a variable, and to compare a fact.
_VARIABLE_WORK = 2e-6
_FACT_WORK = 1e-5


class Distance(NamedTuple):
    """How unlike a target a state is. The `score` falls with each member that has a fact of the target."""

    score: int
    #: The facts of the target that the state lacks.
    missing: int


class _Facts(NamedTuple):
    """The facts of a value with its integers, and without them."""

    exact: list[Hashable]
    shape: list[Hashable]


class Projection:
    """Describes the states of a large system in terms of the nodes of a small one."""

    def __init__(self, small: System, large: System, grouping: Grouping) -> None:
        self._grouping = grouping
        self._split_target = functools.cache(functools.partial(_split, range(len(grouping))))
        small_types = {variable.name: variable.type for variable in small.variables}
        # An observer's state is an arbitrary number.
        observed = {observer.variable for observer in large.observers}
        #: The types of each compared variable, in the small and in the large system.
        self._types: dict[str, tuple[Type, Type]] = {}
        for variable in large.variables:
            name = variable.name
            if name not in small_types or name in observed:
                continue
            if not _is_count(small_types[name], variable.type):
                self._types[name] = (small_types[name], variable.type)
        self._compare = functools.cache(self._compare_variable)

    def measure(self, state: Mapping[str, Value], target: Mapping[str, Value]) -> Distance:
        """Compare a state of the large system with one of the small."""
        add_work(_VARIABLE_WORK * len(target))
        parts = [self._compare(name, state[name], target[name]) for name in self._types]
        return Distance(sum(part.score for part in parts), sum(part.missing for part in parts))

    def _compare_variable(self, name: str, value: Value, target: Value) -> Distance:
        small, large = self._types[name]
        facts = _split(self._grouping, large, value)
        wanted = self._split_target(small, target)
        exact = _compare_facts(facts.exact, set(wanted.exact))
        shape = _compare_facts(facts.shape, set(wanted.shape))
        return Distance(exact.score + _SHAPE * shape.score, shape.missing)


def _compare_facts(facts: list[Hashable], wanted: set[Hashable]) -> Distance:
    add_work(_FACT_WORK * len(facts))
    missing = len(wanted.difference(facts))
    matching = sum(fact in wanted for fact in facts)
    unwanted = len(facts) - matching
    return Distance(score=_MISSING * missing + unwanted - matching, missing=missing)


def _is_count(small: Type, large: Type) -> bool:
    """An integer whose range grows with the nodes, such as a number of votes, must be free to differ."""
    if isinstance(small, t.Map) and isinstance(large, t.Map):
        return _is_count(small.value, large.value)
    return isinstance(small, t.Int) and small != large


def _split(nodes: Sequence[int], of: Type, value: Value) -> _Facts:
    """Return the facts of a value, with each node replaced by its entry in `nodes`."""
    exact = _View(nodes, shows_integers=True).list_facts(of, value)
    shape = _View(nodes, shows_integers=False).list_facts(of, value)
    return _Facts(list(exact), list(shape))


class _View(NamedTuple):
    """How values appear in facts."""

    nodes: Sequence[int]
    shows_integers: bool

    def list_facts(self, of: Type, value: Value) -> Iterator[Hashable]:
        """Yield a fact for each entry, element or field of a value, with the path that leads to it."""
        match of:
            case t.Map(key, element):
                for index, entry in zip(t.values(key), value, strict=True):
                    place = self.project(key, index)
                    yield from ((place, fact) for fact in self.list_facts(element, entry))
            case t.Set(element) | t.Bag(element) | t.Seq(element, None):
                # Elements that look the same are one fact, unless they concern different members.
                plain = self._replace(nodes=range(len(self.nodes)))
                distinct = {plain.project(element, item): item for item in value}
                yield from (self.project(element, item) for item in distinct.values())
            case t.Record() | t.Tuple():
                for n, field in enumerate(t.field_types(of, 0), 1):
                    yield from ((n, fact) for fact in self.list_facts(field, value[n]))
            case _:
                yield self.project(of, value)

    @functools.lru_cache(1 << 14)  # noqa: B019 - a view is a small value
    def project(self, of: Type, value: Value) -> Hashable:
        """Return a whole value as one fact, with its nodes replaced and perhaps without its integers."""
        match of:
            case t.Role():
                return self.nodes[of.first + int(value)]
            case t.NodeId():
                return self.nodes[int(value)]
            case t.Int() if not self.shows_integers:
                return None
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                return value[0], *map(self.project, t.field_types(of, value[0]), value[1:])
            case t.Seq(element):
                return tuple(self.project(element, item) for item in value)
            case t.Map() | t.Set() | t.Bag():
                return frozenset(self.list_facts(of, value))
        return int(value)
