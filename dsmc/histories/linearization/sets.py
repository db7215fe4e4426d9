"""Linearizability of sets, without storing a copy of the set for each state."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from math import inf
from typing import Any

from dsmc.base.frozen import replace
from dsmc.histories.linearization.blocks import IMPOSSIBLE, Impossible
from dsmc.histories.model import Operation, Status, Truth, Value
from dsmc.histories.objects import Specification


def linearize_growing_set(operations: Sequence[Operation]) -> tuple[Operation, ...] | Impossible:
    """Linearize an initially empty set without removals, in O(n log n).

    The reads must form a chain under inclusion, which fixes the two reads between which each element is
    added. Every operation then takes effect as early as its predecessors allow.
    """
    reads: list[tuple[int, Any, Operation]] = []
    by_element: dict[Value, list[Operation]] = {}
    for one in sorted(operations, key=lambda o: o.invoked):
        if one.f == "read" and one.status is Status.OK:
            if not isinstance(one.result, tuple | frozenset):
                return IMPOSSIBLE
            reads.append((len(frozenset(one.result)), one.result, one))
        elif one.status is Status.OK or (one.f == "add" and one.status is Status.INFO):
            by_element.setdefault(one.arg, []).append(one)
    points: list[tuple[float, Operation]] = []
    present: frozenset[Value] = frozenset()
    now = -inf
    for _, result, read in sorted(reads, key=lambda entry: entry[0]):
        elements = frozenset(result)
        if not present <= elements or not elements - present <= by_element.keys():
            return IMPOSSIBLE
        groups = sorted(map(by_element.pop, elements - present), key=lambda group: group[0].id)
        now = max(now, read.invoked, *(_place(group, now, points) for group in groups))
        points.append((now, read))
        present = elements
    for group in by_element.values():
        _place(group, now, points)
    if any(time > one.deadline for time, one in points):
        return IMPOSSIBLE
    return tuple(one for _, one in sorted(points, key=lambda point: point[0]))


def _place(group: list[Operation], earliest: float, points: list[tuple[float, Operation]]) -> float:
    """Schedule the operations on one element, and return the time at which it is added."""
    adds = [one for one in group if one.f == "add"]
    misses = [one for one in group if one.f == "contains" and not one.result]
    hits = [one for one in group if one.f == "contains" and one.result]
    added = max(earliest, adds[0].invoked if adds else inf, *(one.invoked for one in misses))
    points += [(one.invoked, one) for one in misses]
    points += [(max(added, one.invoked), one) for one in adds + hits]
    return added


def share_states(spec: Specification, operations: Sequence[Operation]) -> Specification:
    """An equivalent set specification whose states are nodes of one hash-consed trie."""
    initial: Any = spec.initial
    trie = _Trie([*initial, *(one.arg for one in operations)])
    changes: dict[str, dict[str, Any]] = {
        "add": {"apply": lambda state, arg: (trie.put(state, arg, 1), None)},
        "remove": {"apply": lambda state, arg: (trie.put(state, arg, 0), None)},
        "contains": {"apply": lambda state, arg: (state, Truth(trie.put(state, arg, 1) == state))},
        "read": {"means": cache(trie.intern)},
    }
    functions = {f: replace(spec.functions[f], **fields) for f, fields in changes.items()}
    return replace(spec, initial=trie.intern(initial), functions=functions)


class _Trie:
    """Subsets of a universe as numbers: equal sets have equal numbers, and 0 is the empty set."""

    def __init__(self, universe: list[Value]) -> None:
        self._index = {element: n for n, element in enumerate(dict.fromkeys(universe))}
        self._depth = len(self._index).bit_length()
        self._children = [(0, 0)]
        self._numbers = {(0, 0): 0}

    def put(self, node: int, element: Value, bit: int) -> int:
        """The set with the element added (1) or removed (0)."""
        index, path = self._index[element], []
        for level in reversed(range(self._depth)):
            side = index >> level & 1
            path.append((side, self._children[node][1 - side]))
            node = self._children[node][side]
        node = bit
        for side, sibling in reversed(path):
            node = self._join((sibling, node) if side else (node, sibling))
        return node

    def intern(self, elements: Value) -> int | None:
        """The number of a collection; None if it is not a subset of the universe."""
        if not isinstance(elements, tuple | frozenset) or not self._index.keys() >= set(elements):
            return None
        level = {self._index[element]: 1 for element in elements}
        for _ in range(self._depth):
            level = {n >> 1: self._join((level.get(n & ~1, 0), level.get(n | 1, 0))) for n in level}
        return level.get(0, 0)

    def _join(self, children: tuple[int, int]) -> int:
        if children not in self._numbers:
            self._numbers[children] = len(self._children)
            self._children.append(children)
        return self._numbers[children]
