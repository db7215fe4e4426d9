"""Strongly connected components, by Tarjan's algorithm with an explicit stack.

Tarjan: Depth-first search and linear graph algorithms, SIAM J. Comput. 1972.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import Generic, TypeVar

from dsmc.base.limits import poll

N = TypeVar("N", bound=Hashable)


def find_components(
    roots: Iterable[N], successors: Callable[[N], Iterable[N]]
) -> Iterator[list[N]]:
    """Yield the strongly connected components that can be reached from some nodes.

    A component comes after all that it leads to, so no edge leaves the first one. Its nodes are listed from
    the last visited to the first. The graph is explored only as far as the next component needs.
    """
    search = _Tarjan(successors)
    for root in roots:
        if root not in search.index:
            yield from search.search_from(root)


class _Tarjan(Generic[N]):
    def __init__(self, successors: Callable[[N], Iterable[N]]) -> None:
        self._successors = successors
        #: The preorder number of each visited node.
        self.index: dict[N, int] = {}
        #: The nodes whose component is not complete yet, and their low-link values.
        self._stack: list[N] = []
        self._lowlink: dict[N, int] = {}

    def search_from(self, root: N) -> Iterator[list[N]]:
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

    def _visit(self, node: N) -> Iterator[N]:
        """Number a node and push it on the stack. Return its successors."""
        poll()
        self.index[node] = self._lowlink[node] = len(self.index)
        self._stack.append(node)
        return iter(self._successors(node))

    def _find_unvisited(self, node: N, targets: Iterator[N]) -> N | None:
        """Advance to a node's next unvisited successor. Those on the stack lower its low-link."""
        index = self.index
        lowlink = self._lowlink
        for target in targets:
            if target not in index:
                return target
            if target in lowlink and index[target] < lowlink[node]:
                lowlink[node] = index[target]
        return None

    def _pop_component(self, root: N) -> list[N]:
        """Remove the component with this root from the stack, and return its nodes."""
        component = [self._stack.pop()]
        while component[-1] != root:
            component.append(self._stack.pop())
        for node in component:
            del self._lowlink[node]
        return component
