"""Divides the nodes of a cluster among the workers of one search."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping

from dsmc.base.frozen import Frozen

#: By default, workers are added until they can use this much of the memory that the best number can.
_ENOUGH = 0.9
_MOST_PER_NODE = 4
#: Ray counts fractions of a CPU in these units.
_CPU_UNITS = 10_000


class Capacity(Frozen):
    """The CPUs and the bytes of memory that a node has free."""

    cpus: int
    memory: int


class Share(Frozen):
    """What one worker reserves and may use. Only `cpus` below 1 are fractional."""

    node: str
    cpus: float
    memory: int


def divide_nodes(
    nodes: Mapping[str, Capacity], workers: int = 0, threads: int = 0, memory: int | None = None
) -> list[Share]:
    """Return a share for each worker, of at most `threads` CPUs and `memory` bytes.

    Partitions are of equal size, so the smallest share limits the search. Nodes therefore get workers
    in proportion to their memory, and no worker reserves more memory than another.
    """
    placed = _place(nodes, workers or _count_workers(nodes), memory)
    size = _find_smallest(nodes, placed)
    if memory:
        size = min(size, memory)

    shares = []
    for node in placed:
        cpus = _divide_cpus(nodes[node].cpus, placed.count(node))
        if threads:
            cpus = min(cpus, threads)
        shares.append(Share(node, cpus, size))
    return shares


def _divide_cpus(cpus: int, workers: int) -> float:
    """Return the CPUs of each worker, rounded down. It is a fraction only if there are too few."""
    if cpus >= workers:
        return cpus // workers
    units = cpus * _CPU_UNITS // workers
    return units / _CPU_UNITS


def _place(nodes: Mapping[str, Capacity], workers: int, memory: int | None) -> list[str]:
    """Put each worker where it gets the most memory, and then the most CPUs."""
    counts = Counter[str]()
    placed = []

    def rank(node: str) -> tuple[float, float]:
        free = nodes[node]
        count = counts[node] + 1
        return min(free.memory / count, memory or math.inf), free.cpus / count

    for _ in range(workers):
        best = max(nodes, key=rank)
        placed.append(best)
        counts[best] += 1
    return placed


def _find_smallest(nodes: Mapping[str, Capacity], placed: list[str]) -> int:
    """Return the least memory that a worker gets, given the node of each worker."""
    return min(nodes[node].memory // count for node, count in Counter(placed).items())


def _count_workers(nodes: Mapping[str, Capacity]) -> int:
    """Return one per node, or more if that would leave much memory unused."""
    placed = _place(nodes, _MOST_PER_NODE * len(nodes), None)
    counts = range(len(nodes), len(placed) + 1)
    usable = {count: count * _find_smallest(nodes, placed[:count]) for count in counts}
    return next(count for count in counts if usable[count] >= _ENOUGH * max(usable.values()))
