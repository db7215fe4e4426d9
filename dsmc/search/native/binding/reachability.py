"""The `Reachability` of a state graph in C (`runtime/liveness/reachability.c`)."""

from __future__ import annotations

import ctypes
from collections.abc import Collection

from dsmc.engine.liveness import state_graph
from dsmc.engine.stuck import NodeSet
from dsmc.search.native.binding.graph import Graph
from dsmc.search.native.binding.library import Resource, require_memory, view_array
from dsmc.search.native.binding.signatures import POINTER


class NativeReachability(Resource):
    """Answers questions about a finished graph, which must stay open for as long as this is used."""

    def __init__(self, native: Graph, view: state_graph.Graph) -> None:
        self.graph = view
        self.unexpanded = NodeSet(bytes(native.view_arrays().unexpanded))
        self._c = native._c
        self._handle = require_memory(self._c.dsmc_reach_open(native._handle))

    def close(self) -> None:
        """Free the reversed edges."""
        if self._handle:
            self._c.dsmc_reach_close(self._handle)
            self._handle = 0

    def select(self, fact: int) -> NodeSet:
        """See `Reachability`."""
        flags = ctypes.create_string_buffer(self.graph.size)
        self._c.dsmc_reach_select(self._handle, fact, flags)
        return NodeSet(flags.raw)

    def find_ancestors(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """See `Reachability`."""
        flags = ctypes.create_string_buffer(nodes.flags, self.graph.size)
        self._c.dsmc_reach_backward(self._handle, self._encode(labels), flags)
        return NodeSet(flags.raw)

    def find_endless(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """See `Reachability`."""
        flags = ctypes.create_string_buffer(nodes.flags, self.graph.size)
        self._c.dsmc_reach_endless(self._handle, self._encode(labels), flags)
        return NodeSet(flags.raw)

    def find_path(self, goals: NodeSet, labels: Collection[int]) -> list[int]:
        """See `Reachability`."""
        address = POINTER()
        allowed = self._encode(labels)
        count = self._c.dsmc_reach_path(self._handle, allowed, goals.flags, ctypes.byref(address))
        return list(reversed(view_array(address.value, count, "I")))

    def _encode(self, labels: Collection[int]) -> bytes:
        return bytes(label in labels for label in range(len(self.graph.constraints)))
