"""The visited symbolic states. A new one is dropped if the regions of its shape already cover it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from dsmc.backends.symbolic.machine import SymbolicMachine, Values
from dsmc.backends.symbolic.paths import Path
from dsmc.base.limits import polled
from dsmc.reduce.symmetry.permute import Permutation, Symmetric
from dsmc.search.symbolic.regions import Region, Regions
from dsmc.search.symbolic.shapes import Arrangement, Piece, Shape, Shapes, Slots
from dsmc.smt.linear.constraints import Linear, name_unknown


class Node(NamedTuple):
    """A stored state, and the step that led to it. An initial state has no `parent`.

    The step took `path` through an `action`. Its result, after the `permutation`, has these `slots`.
    Their unknowns are those of the parent's region and of the step's choices.
    """

    shape: Shape
    region: Region
    parent: Node | None
    action: int
    path: Path
    slots: Slots
    permutation: Permutation

    def list_ancestors(self) -> list[Node]:
        """Return the states from an initial one to this one."""
        nodes = [self]
        while (parent := nodes[-1].parent) is not None:
            nodes.append(parent)
        return nodes[::-1]


class Source(NamedTuple):
    """A stored state, ready for steps. A step's result shares the pieces of the unchanged variables."""

    node: Node
    state: Values
    pieces: list[Piece]


class Store:
    """The regions of each shape, and the states of the level that is being built."""

    def __init__(self, machine: SymbolicMachine, symmetric: tuple[Symmetric, ...]) -> None:
        self.shapes = Shapes(machine, symmetric)
        self.regions = Regions(machine.explorer.solver)
        #: The stored regions of each shape, in a dictionary for its order.
        self.visited: dict[Shape, dict[Region, None]] = {}
        #: How much of `Regions.effort` the new states of each shape have taken.
        self.effort = defaultdict[Shape, float](float)
        self._level: dict[Shape, list[Node]] = {}
        self.count = 0

    def load(self, shape: Shape, region: Region) -> Values:
        """Return a stored state with terms in its blanks."""
        return tuple(map(self.shapes.join, self.shapes.cut(shape, region.slots)))

    def open(self, node: Node) -> Source:
        """Prepare a stored state for its expansion."""
        pieces = self.shapes.cut(node.shape, node.region.slots)
        return Source(node, tuple(map(self.shapes.join, pieces)), pieces)

    def make_nodes(
        self, source: Source | None, action: int, path: Path, state: Values
    ) -> Iterator[Node]:
        """Yield symbolic states that together denote the result of a step."""
        split = self.shapes.split
        if source is None:
            pieces = [split(*item) for item in enumerate(state)]
        else:
            items = enumerate(zip(state, source.state, source.pieces, strict=True))
            pieces = [piece if new is old else split(n, new) for n, (new, old, piece) in items]
        shape = tuple([piece.number for piece in pieces])
        slots = tuple([slot for piece in pieces for slot in piece.slots])
        permutation: Permutation = {}
        if self.shapes.is_symmetric:
            slots, (shape, _, permutation) = self._arrange(shape, slots, path)
        for region in self.regions.project(slots, path.condition):
            yield Node(shape, region, source and source.node, action, path, slots, permutation)

    def _arrange(self, shape: Shape, slots: Slots, path: Path) -> tuple[Slots, Arrangement]:
        """Choose among the permutations that give the least shape. A poor choice only costs states."""
        options = {tuple([slots[n] for n in a.positions]): a for a in self.shapes.arrange(shape)}
        best = list(options)
        if len(best) > 1:
            patterns = list(map(_find_pattern, best))
            best = [one for one, own in zip(best, patterns, strict=True) if own == min(patterns)]
        if len(best) > 1:
            best.sort(key=lambda one: [r.number for r in self.regions.project(one, path.condition)])
        return best[0], options[best[0]]

    def list_links(self, node: Node) -> list[tuple[Linear, Linear]]:
        """Return pairs of equal values: one over the unknowns of a step, and one over those of its region.

        Those of the blanks would do. But hidden factors are paired too, or Z3 would have to factorise.
        """
        links = list(zip(node.slots, node.region.slots, strict=True))
        if node.region.has_products:
            sources = self.regions.trace_hidden(node.slots, node.path.condition, node.region)
            links += ((name_unknown(old), name_unknown(new)) for new, old in sources.items())
        return links

    def add(self, node: Node) -> None:
        """Store a state for the next level, unless it is covered."""
        earlier = self.visited.setdefault(node.shape, {})
        region, before = node.region, self.regions.effort
        if region in earlier or region.tidied in earlier:
            return
        is_covered = self.regions.is_covered(region, earlier)
        self.effort[node.shape] += self.regions.effort - before
        if not is_covered:
            self.keep(node)

    def keep(self, node: Node) -> None:
        """Store a state that is not covered."""
        region = self.regions.tidy(node.region)
        self.visited[node.shape][region] = None
        stored = node._replace(region=region, path=node.path._replace(result=None))
        self._level.setdefault(node.shape, []).append(stored)
        self.count += 1

    def end_level(self) -> list[Node]:
        """Return the new states, without those that later states of the same level help to cover."""
        level, self._level = self._level, {}
        return [node for nodes in polled(level.values()) for node in self._drop_covered(nodes)]

    def _drop_covered(self, nodes: Sequence[Node]) -> Iterator[Node]:
        regions = self.visited[nodes[0].shape]
        for node in nodes[:-1]:
            others = (region for region in regions if region is not node.region)
            if self.regions.is_covered(node.region, others):
                del regions[node.region]
                self.count -= 1
            else:
                yield node
        yield nodes[-1]


def _find_pattern(slots: Slots) -> list[tuple[bool, int]]:
    """Return each constant, and for each term the position at which it first occurs."""
    return [(True, slots.index(slot)) if slot.form else (False, slot.offset) for slot in slots]
