"""Reachability in a graph that is given by a function."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable
from typing import TypeVar

N = TypeVar("N", bound=Hashable)


def find_reachable(roots: Collection[N], successors: Callable[[N], Iterable[N]]) -> set[N]:
    """Return some nodes, and all to which a path leads from them."""
    reached = set(roots)
    waiting = list(roots)
    while waiting:
        for node in successors(waiting.pop()):
            if node not in reached:
                reached.add(node)
                waiting.append(node)
    return reached
