"""Turns the local graphs into advice for the search of the whole system. No proof depends on it."""

from __future__ import annotations

import heapq
from bisect import bisect_left
from collections import defaultdict
from itertools import count
from typing import Protocol

from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.ir.system import Action
from dsmc.log.local import LocalGraphs, Vertex
from dsmc.log.nodes import Local, Message
from dsmc.log.timeline import Positions


def weigh(action: Action) -> int:
    """Return the cost of a step. A whole step and then a crash is cheaper than an interrupted one."""
    if action.origin.kind.is_own:
        return 1
    return 5 if action.origin.is_interrupted else 3


class Advice(Protocol):
    """What a search asks of a guide. `ranks` says in which order to emit the lines."""

    ranks: list[list[float]]

    def measure(self, node: int, position: int, state: State) -> int | None:
        """Return the least cost of a node's way to its front, or None if there is none."""

    def count_uses(self, message: Message, positions: Positions) -> int:
        """Return at how many of its remaining positions the receiver can use a message."""

    def is_awaited(self, message: Message, node: int, positions: Positions) -> bool:
        """Can a node use the message at its current position?"""


class Guide:
    """Which local states lead to the front of their graph, and which messages they need."""

    def __init__(self, graphs: LocalGraphs) -> None:
        self.nodes = graphs.machine.nodes
        self.ranks = graphs.ranks
        self._find_receiver = graphs.machine.find_receiver
        #: By node, the least cost from a position and a local state to the front.
        self.distances: list[dict[tuple[int, Local], int]] = []
        uses: dict[Message, set[int]] = defaultdict(set)
        for node in range(len(self.nodes)):
            distances = _measure_distances(graphs, node)
            self.distances.append({(v.position, v.local): cost for v, cost in distances.items()})
            for vertex in distances:
                for target, received, _ in vertex.edges:
                    if received and target in distances:
                        uses[received].add(vertex.position)
        #: For each message, the positions at which its receipt leads towards the front.
        self._uses = {message: sorted(positions) for message, positions in uses.items()}

    def measure(self, node: int, position: int, state: State) -> int | None:
        """See `Advice`."""
        return self.distances[node].get((position, self.nodes[node].project(state)))

    def count_uses(self, message: Message, positions: Positions) -> int:
        """See `Advice`."""
        uses = self._uses.get(message)
        return len(uses) - bisect_left(uses, positions[self._find_receiver(message)]) if uses else 0

    def is_awaited(self, message: Message, node: int, positions: Positions) -> bool:
        """See `Advice`."""
        if self._find_receiver(message) != node:
            return False
        return positions[node] in self._uses.get(message, ())

    def list_awaited(self, positions: Positions) -> list[Message]:
        """Return the messages that the nodes can use at their current positions."""
        return [m for m in self._uses if self.is_awaited(m, self._find_receiver(m), positions)]


def _measure_distances(graphs: LocalGraphs, node: int) -> dict[Vertex, int]:
    """Return the least cost from each vertex to a node's furthest layer, by Dijkstra's algorithm."""
    weights = [weigh(action) for action in graphs.machine.slice.system.actions]
    sources = defaultdict(list)
    for layer in graphs.layers[node].values():
        poll()
        for vertex in layer.vertices.values():
            for (target, _, _), number in vertex.edges.items():
                sources[target].append((vertex, weights[number]))

    distances: dict[Vertex, int] = {}
    tie_breaker = count()
    front = graphs.layers[node][graphs.fronts[node]]
    heap = [(0, next(tie_breaker), vertex) for vertex in front.vertices.values()]
    while heap:
        cost, _, vertex = heapq.heappop(heap)
        if vertex not in distances:
            poll()
            distances[vertex] = cost
            for source, weight in sources[vertex]:
                if source not in distances:
                    heapq.heappush(heap, (cost + weight, next(tie_breaker), source))
    return distances
