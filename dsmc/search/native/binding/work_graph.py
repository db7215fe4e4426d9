"""The graph of a symbolic search in C, and the paths of work in it (`runtime/symbolic/work_graph.c`)."""

from __future__ import annotations

import ctypes
from collections.abc import Callable, Collection, Iterator
from enum import IntEnum

from dsmc.engine.stuck import NodeSet
from dsmc.search.native.binding.graph import Graph
from dsmc.search.native.binding.library import require_memory, require_nonnegative
from dsmc.search.native.binding.search import Search


class EdgeKind(IntEnum):
    """What the tag of an edge says (`model/model.h`). Each group has its own tag, from `GROUP` on."""

    NOT_WORK = 0
    PARTIAL_WORK = 1
    GROUP = 2


class WorkGraph(Graph):
    """The graph of all stored symbolic states. `grow` it and `finish` it before any question."""

    def __init__(self, search: Search) -> None:
        super().__init__(search, fair=True)
        #: The handle of the reversed edges, or 0 until the graph is finished.
        self._reverse = 0

    def close(self) -> None:
        """Free the graph."""
        if self._reverse:
            self._c.dsmc_reach_close(self._reverse)
            self._reverse = 0
        super().close()

    def grow(self, seconds: float) -> bool:
        """Add edges for a time slice, and return whether the graph is complete."""
        status = self._search._run(self._c.dsmc_work_graph_grow, self._handle, seconds)
        return bool(require_nonnegative(status))

    def finish(self) -> None:
        """Make the graph ready for questions."""
        super().finish()
        self._reverse = require_memory(self._c.dsmc_reach_open(self._handle))
        self._arrays = self.view_arrays()
        self._size = self.counts().nodes
        self._kinds = [min(tag, EdgeKind.GROUP) for tag in self._arrays.tags]

    def select_violations(self, invariant: int) -> NodeSet:
        """Return the nodes in which some values violate the invariant with a number."""
        flags = ctypes.create_string_buffer(self._size)
        self._c.dsmc_reach_select(self._reverse, 1 << invariant, flags)
        return NodeSet(flags.raw)

    def find_ancestors(self, nodes: NodeSet, kinds: Collection[EdgeKind]) -> NodeSet:
        """Return some nodes, and all from which edges of some kinds lead to one of them."""
        return self._query(self._c.dsmc_reach_backward, nodes, kinds)

    def find_sure_ancestors(self, nodes: NodeSet) -> NodeSet:
        """Add to some nodes, again and again, each one that has a group of edges into them."""
        return self._query(self._c.dsmc_reach_backward_by_groups, nodes, [EdgeKind.GROUP])

    def has_endless_path(self) -> bool:
        """Return whether the edges have a cycle."""
        all_nodes = ~NodeSet(bytes(self._size))
        return bool(self._query(self._c.dsmc_reach_endless, all_nodes, list(EdgeKind)))

    def list_work_targets(self, node: int) -> Iterator[int]:
        """Yield the nodes to which a node has an edge of work."""
        arrays = self._arrays
        for edge in range(arrays.first[node], arrays.first[node + 1]):
            if self._kinds[arrays.labels[edge]] != EdgeKind.NOT_WORK:
                yield arrays.targets[edge]

    def _query(
        self, function: Callable[..., object], nodes: NodeSet, kinds: Collection[EdgeKind]
    ) -> NodeSet:
        allowed = bytes(kind in kinds for kind in self._kinds)
        flags = ctypes.create_string_buffer(nodes.flags, self._size)
        function(self._reverse, allowed, flags)
        return NodeSet(flags.raw)
