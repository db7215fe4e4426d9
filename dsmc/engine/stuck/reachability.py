"""Reachability along the edges with certain labels. `runtime/liveness/reachability.c` is its twin in C."""

from __future__ import annotations

from collections.abc import Collection
from typing import Protocol

from dsmc.base.frozen import Frozen
from dsmc.base.limits import polled
from dsmc.engine.liveness.state_graph import Graph

_NEGATION = bytes.maketrans(b"\0\1", b"\1\0")


class NodeSet(Frozen):
    """A set of nodes, as one byte for each node of a graph. Its operations are fast on millions of them."""

    flags: bytes

    def __bool__(self) -> bool:
        return 1 in self.flags

    def __contains__(self, node: int) -> bool:
        return bool(self.flags[node])

    def __invert__(self) -> NodeSet:
        return NodeSet(self.flags.translate(_NEGATION))

    def __and__(self, other: NodeSet) -> NodeSet:
        return ~(~self | ~other)

    def __or__(self, other: NodeSet) -> NodeSet:
        union = int.from_bytes(self.flags) | int.from_bytes(other.flags)
        return NodeSet(union.to_bytes(len(self.flags)))

    @property
    def first(self) -> int:
        """The lowest node of a set that is not empty."""
        return self.flags.index(1)


class Reachability(Protocol):
    """Questions about the paths of a graph. A path uses only edges that have one of the given labels."""

    graph: Graph
    unexpanded: NodeSet

    def select(self, fact: int) -> NodeSet:
        """Return the nodes that have a fact."""

    def find_ancestors(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """Return some nodes, and all from which a path leads to one of them."""

    def find_endless(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """Return those of some nodes from which a path can stay among them forever."""

    def find_path(self, goals: NodeSet, labels: Collection[int]) -> list[int]:
        """Return the nodes of a shortest path from an initial node to a goal, or an empty list."""


class PythonReachability:
    """The `Reachability` of the Python engine."""

    def __init__(self, graph: Graph) -> None:
        self.graph = graph
        self._nodes = range(graph.size)
        self.unexpanded = NodeSet(bytes(node in graph.unexpanded for node in self._nodes))
        #: The source and the label of the edges into each node.
        self._incoming: list[list[tuple[int, int]]] = [[] for _ in self._nodes]
        for source in polled(self._nodes):
            for target, label in graph.list_edges(source):
                self._incoming[target].append((source, label))

    def select(self, fact: int) -> NodeSet:
        """See `Reachability`."""
        return NodeSet(bytes(bool(facts & fact) for facts in self.graph.facts))

    def find_ancestors(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """See `Reachability`."""
        found = bytearray(nodes.flags)
        queue = [node for node in self._nodes if found[node]]
        for node in polled(queue):
            for source, label in self._incoming[node]:
                if not found[source] and label in labels:
                    found[source] = True
                    queue.append(source)
        return NodeSet(bytes(found))

    def find_endless(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """See `Reachability`. It removes dead ends until none is left."""
        kept = bytearray(nodes.flags)
        edges_left = {}
        for node in polled(filter(kept.__getitem__, self._nodes)):
            edges = self.graph.list_edges(node)
            edges_left[node] = sum(kept[target] for target, label in edges if label in labels)

        dead_ends = [node for node, count in edges_left.items() if not count]
        for node in polled(dead_ends):
            kept[node] = False
            for source, label in self._incoming[node]:
                if kept[source] and label in labels:
                    edges_left[source] -= 1
                    if not edges_left[source]:
                        dead_ends.append(source)
        return NodeSet(bytes(kept))

    def find_path(self, goals: NodeSet, labels: Collection[int]) -> list[int]:
        """See `Reachability`."""
        parents = {node: node for node in self.graph.initial}
        queue = list(parents) if goals else []
        for node in polled(queue):
            if node in goals:
                path = [node]
                while parents[path[-1]] != path[-1]:
                    path.append(parents[path[-1]])
                return path[::-1]
            for target, label in self.graph.list_edges(node):
                if target not in parents and label in labels:
                    parents[target] = node
                    queue.append(target)
        return []
