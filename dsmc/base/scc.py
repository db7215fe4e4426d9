"""Strongly connected components, by Tarjan's algorithm with an explicit stack.

Tarjan: Depth-first search and linear graph algorithms, SIAM J. Comput. 1972.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from typing import TypeAlias

from dsmc.base.limits import poll

#: The edges from a node, each as its target and a label.
Successors: TypeAlias = Callable[[int], Iterable[tuple[int, int]]]


def find_components(nodes: Collection[int], successors: Successors) -> Iterator[list[int]]:
    """Yield the strongly connected components of the subgraph that some nodes induce."""
    search = _Tarjan(set(nodes), successors)
    for node in nodes:
        if node not in search.index:
            yield from search.search_from(node)


class _Tarjan:
    def __init__(self, nodes: set[int], successors: Successors) -> None:
        self._nodes = nodes
        self._successors = successors
        #: The preorder number of each visited node.
        self.index: dict[int, int] = {}
        #: The nodes whose component is not complete yet, and their low-link values.
        self._stack: list[int] = []
        self._lowlink: dict[int, int] = {}

    def search_from(self, root: int) -> Iterator[list[int]]:
        """Search depth-first from an unvisited node, and yield each component as it is completed."""
        path = [(root, self._visit(root))]
        while path:
            node, targets = path[-1]
            child = self._find_unvisited(node, targets)
            if child is not None:
                path.append((child, self._visit(child)))
                continue
            path.pop()
            lowlink = self._lowlink[node]
            if path:
                parent, _ = path[-1]
                self._lowlink[parent] = min(self._lowlink[parent], lowlink)
            if lowlink == self.index[node]:
                yield self._pop_component(node)

    def _visit(self, node: int) -> Iterator[int]:
        """Number a node and push it on the stack. Return its successors within the subgraph."""
        poll()
        self.index[node] = self._lowlink[node] = len(self.index)
        self._stack.append(node)
        return iter([target for target, _ in self._successors(node) if target in self._nodes])

    def _find_unvisited(self, node: int, targets: Iterator[int]) -> int | None:
        """Advance to a node's next unvisited successor. Those on the stack lower its low-link."""
        for target in targets:
            if target not in self.index:
                return target
            if target in self._lowlink:
                self._lowlink[node] = min(self._lowlink[node], self.index[target])
        return None

    def _pop_component(self, root: int) -> list[int]:
        """Remove the component with this root from the stack, and return its nodes."""
        component = [self._stack.pop()]
        while component[-1] != root:
            component.append(self._stack.pop())
        for node in component:
            del self._lowlink[node]
        return component
