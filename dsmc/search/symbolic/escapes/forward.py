"""The forward search, which finds the symbolic states whose values must all have a way out.

A proof needs only a set that has the initial states and is closed under steps. So the search may widen, and
then also has states that no run reaches. Without widening, it can build a run to any of its values.
"""

from __future__ import annotations

import time
from collections import defaultdict
from graphlib import CycleError, TopologicalSorter

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.outcome import Pump, Run
from dsmc.ir import system as y
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.goal import Goal
from dsmc.search.symbolic.escapes.edges import Place, WorkEdges
from dsmc.search.symbolic.runs import Hit
from dsmc.search.symbolic.shapes import Shape
from dsmc.search.symbolic.space import SymbolicSpace
from dsmc.search.symbolic.store import Node


class ForwardSpace(SymbolicSpace):
    """A symbolic search that keeps the runs to its expanded states, and ends as soon as messages pile up."""

    def __init__(
        self,
        concrete: PythonMachine,
        goal: Goal,
        symmetric: tuple[Symmetric, ...],
        narrow: int,
        *,
        may_widen: bool,
    ) -> None:
        self._may_widen = may_widen
        super().__init__(concrete, goal, symmetric, time.perf_counter(), narrow)

    def _reset(self, narrow: int, *, eager: bool) -> None:
        super()._reset(narrow, eager=eager)
        self.expanded: dict[Place, Node] = {}
        #: The shapes from which a step other than a plain action leads to each shape.
        self._sources: dict[Shape, set[Shape]] = defaultdict(set)

    def _expand(self, node: Node) -> None:
        super()._expand(node)
        self.expanded[Place(node.shape, node.region)] = node

    def _add(self, node: Node) -> None:
        super()._add(node)
        parent = node.parent
        if parent is None or self._system.actions[node.action].origin.kind is y.Kind.REQUEST:
            return
        is_unchanged = node.shape == parent.shape and node.slots == parent.region.slots
        if not is_unchanged:
            self._sources[node.shape].add(parent.shape)

    def _should_widen(self) -> bool:
        return self._may_widen and super()._should_widen()

    def find_pump(self, seconds: float) -> Pump | None:
        """Return any channel growth that was seen. No violation lies ahead for which to go on."""
        return super().find_pump(seconds) or self.get_growth()

    def list_places(self) -> list[Place]:
        """Return the stored states. Those that were expanded without widening come first, nearest first."""
        visited = self.states.visited.items()
        stored = [Place(shape, region) for shape, regions in visited for region in regions]
        if self.is_widened:
            return stored
        return list(dict.fromkeys((*self.expanded, *stored)))

    def open_edges(self, work: list[int]) -> WorkEdges:
        """Return the edges between the stored states, for the actions with some numbers."""
        owner = self._widened if self._widened and self.is_widened else self
        return WorkEdges(owner.machine, self.states, work)

    def may_loop(self) -> bool:
        """Return False only if work and faults come to an end."""
        if self.is_widened or self._system.enough:  # a merged send changes no state
            return True
        try:
            TopologicalSorter(self._sources).prepare()
        except CycleError:
            return True
        return False

    def build_run(self, hit: Hit) -> Run:
        """Return a concrete run to a hit. Raises `LostTraceError`."""
        return self._runs.build([hit], is_wanted=lambda _: True)
