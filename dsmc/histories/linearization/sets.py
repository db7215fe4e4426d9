"""Linearizability of sets, without storing a copy of the set for each state.

Example: reads return {1} and {1, 2}. Without removals they must come in that order, with add(2) between them,
so no search is needed. With removals, the general search runs on states that share their parts.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from math import inf
from typing import Any

from dsmc.base.frozen import replace
from dsmc.histories.linearization.blocks import IMPOSSIBLE, Impossible
from dsmc.histories.linearization.points import Point, sort_by_time
from dsmc.histories.model import Operation, Status, Truth, Value
from dsmc.histories.objects import Specification


def linearize_growing_set(operations: Sequence[Operation]) -> tuple[Operation, ...] | Impossible:
    """Linearize an initially empty set without removals, in O(n log n).

    The reads must form a chain under inclusion, which fixes the two reads between which each element is
    added. Every operation then takes effect as early as its predecessors allow.
    """
    reads: list[Any] = []
    by_element: dict[Value, list[Operation]] = {}
    for op in sorted(operations, key=lambda op: op.invoked):
        if op.f == "read" and op.status is Status.OK:
            if not isinstance(op.result, tuple | frozenset):
                return IMPOSSIBLE
            reads.append(op)
        elif op.status is Status.OK or (op.f == "add" and op.status is Status.INFO):
            by_element.setdefault(op.arg, []).append(op)

    points: list[Point] = []
    present: frozenset[Value] = frozenset()
    now = -inf
    for read in sorted(reads, key=lambda read: len(frozenset(read.result))):
        elements = frozenset(read.result)
        new = elements - present
        if not (present <= elements and new <= by_element.keys()):
            return IMPOSSIBLE
        groups = sorted(map(by_element.pop, new), key=lambda group: group[0].id)
        added_at = [_place(group, now, points) for group in groups]
        now = max(now, read.invoked, *added_at)
        points.append((now, read))
        present = elements

    for unread in by_element.values():
        _place(unread, now, points)
    if any(time > op.deadline for time, op in points):
        return IMPOSSIBLE
    return sort_by_time(points)


def _place(group: list[Operation], earliest: float, points: list[Point]) -> float:
    """Schedule the operations on one element, and return the time at which it is added."""
    adds = [op for op in group if op.f == "add"]
    misses = [op for op in group if op.f == "contains" and not op.result]
    hits = [op for op in group if op.f == "contains" and op.result]
    added = max(earliest, adds[0].invoked if adds else inf, *(op.invoked for op in misses))
    points += [(op.invoked, op) for op in misses]
    points += [(max(added, op.invoked), op) for op in adds + hits]
    return added


def share_states(spec: Specification, operations: Sequence[Operation]) -> Specification:
    """Return an equivalent set specification whose states are the nodes of one shared trie."""
    initial: Any = spec.initial
    trie = _Trie([*initial, *(op.arg for op in operations)])

    def add(state: Any, element: Value) -> tuple[Value, Value]:
        return trie.put(state, element, 1), None

    def remove(state: Any, element: Value) -> tuple[Value, Value]:
        return trie.put(state, element, 0), None

    def contains(state: Any, element: Value) -> tuple[Value, Value]:
        return state, Truth(trie.put(state, element, 1) == state)

    functions = {
        "add": replace(spec.functions["add"], apply=add),
        "remove": replace(spec.functions["remove"], apply=remove),
        "contains": replace(spec.functions["contains"], apply=contains),
        "read": replace(spec.functions["read"], means=cache(trie.intern)),
    }
    return replace(spec, initial=trie.intern(initial), functions=functions)


class _Trie:
    """Subsets of a universe as numbers: equal sets have equal numbers, and 0 is the empty set."""

    def __init__(self, universe: list[Value]) -> None:
        self._index = {element: n for n, element in enumerate(dict.fromkeys(universe))}
        self._depth = len(self._index).bit_length()
        self._children = [(0, 0)]
        self._numbers = {(0, 0): 0}

    def put(self, node: int, element: Value, bit: int) -> int:
        """Return the set with an element added (1) or removed (0). The bits of its index lead to its leaf."""
        index = self._index[element]
        path = []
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
        # Build the trie from its leaves. A level maps positions to the nodes that are not empty.
        level = {self._index[element]: 1 for element in elements}
        for _ in range(self._depth):
            parents = dict.fromkeys(position // 2 for position in level)
            level = {
                parent: self._join((level.get(2 * parent, 0), level.get(2 * parent + 1, 0)))
                for parent in parents
            }
        return level.get(0, 0)

    def _join(self, children: tuple[int, int]) -> int:
        if children not in self._numbers:
            self._numbers[children] = len(self._children)
            self._children.append(children)
        return self._numbers[children]
