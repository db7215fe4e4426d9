"""The steps of work between symbolic states.

An *edge* is one path through such a step. It is taken by the values of its source that satisfy its condition
for some choices. Example: from `0 <= x <= 9`, the step `when x > 6 { x -= 7 }` has the condition `x >= 7`,
and the slot `x - 7` in its target. It leads into the region `x = 0` under the condition `x = 7`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from dsmc.backends.symbolic.machine import SymbolicMachine, describe_unsupported
from dsmc.backends.symbolic.paths import Condition, Path, UnsupportedError
from dsmc.base.limits import polled
from dsmc.base.work import add_work
from dsmc.engine.progress import SYMBOLIC_TRANSITION
from dsmc.ir import expr as x
from dsmc.search.symbolic.escapes.sets import ValueSets
from dsmc.search.symbolic.regions import Region
from dsmc.search.symbolic.shapes import Shape, Slots
from dsmc.search.symbolic.store import Node, Store
from dsmc.smt.linear.constraints import EQUAL, Constraint, Linear, constrain, shift_form
from dsmc.smt.linear.solver import OpenQueryError


class Place(NamedTuple):
    """A symbolic state or a piece of one, without the run to it."""

    shape: Shape
    region: Region


class Edge(NamedTuple):
    """A path through a step of work. The slots of its target are terms over the unknowns of the path."""

    source: Place
    condition: Condition
    shape: Shape
    slots: Slots


class WorkEdges:
    """Lists the edges of some `actions`, given by their numbers, between the shapes of a store."""

    def __init__(self, machine: SymbolicMachine, store: Store, actions: Sequence[int]) -> None:
        self.machine = machine
        self.store = store
        self.actions = actions
        self.sets = ValueSets(machine.explorer.solver, store.regions)
        self._edges: dict[Place, list[Edge]] = {}
        #: The states that have a path with a range error, or one that the engine could not follow.
        self._incomplete: set[Place] = set()
        #: For each goal that could not be evaluated for some values, the first operation that was in the way.
        self.obstacles: dict[x.Expr, str] = {}

    def list_from(self, place: Place) -> list[Edge]:
        """Return the edges from a state."""
        if place not in self._edges:
            self._edges[place] = list(self._take_steps(place))
        return self._edges[place]

    def has_all_from(self, place: Place) -> bool:
        """Return whether every path of work from a state has an edge."""
        self.list_from(place)
        return place not in self._incomplete

    def _take_steps(self, place: Place) -> Iterator[Edge]:
        shape, region = place
        arrival = Path(result=None, condition=region.condition, chosen=())
        node = Node(shape, region, None, -1, arrival, region.slots, permutation={})
        source = self.store.open(node)

        for action in self.actions:
            for path in self.machine.list_steps(action, source.state, region.condition):
                add_work(SYMBOLIC_TRANSITION)
                if isinstance(path.result, Exception):
                    self._incomplete.add(place)
                    continue
                successor, _ = path.result
                try:
                    # All the nodes have the same shape and slots.
                    target = next(self.store.make_nodes(source, action, path, successor))
                except OpenQueryError:
                    self._incomplete.add(place)
                    continue
                yield Edge(place, path.condition, target.shape, target.slots)

    def list_true_pieces(self, goal: x.Expr, places: Iterable[Place]) -> Iterator[Place]:
        """Yield the pieces of some states in which a condition is true. An undefined one counts as false."""
        test = self.machine.compile_test(goal)
        for place in polled(places):
            paths = test(self.store.load(*place), place.region.condition)
            for path in paths:
                if isinstance(path.result, UnsupportedError):
                    self.obstacles.setdefault(goal, describe_unsupported(path.result, goal.span))
            true_paths = [path for path in paths if _is_true(path)]
            if paths and len(true_paths) == len(paths):
                yield place
                continue
            for path in true_paths:
                for piece in self.sets.project(place.region.slots, path.condition):
                    yield Place(place.shape, piece)

    def aim(self, edge: Edge, target: Region) -> Condition | None:
        """Return the condition under which an edge leads into a region of its shape, if it can."""
        # Both number their unknowns from 0, so those of the region are moved behind those of the edge.
        offset = edge.condition.fresh
        facts: list[Constraint | bool] = []
        for constraint in target.condition.constraints:
            facts.append(constraint._replace(form=shift_form(constraint.form, offset)))
        for slot, wanted in zip(edge.slots, target.slots, strict=True):
            moved = Linear(shift_form(wanted.form, offset), wanted.offset)
            facts.append(constrain(slot.plus(moved, -1), EQUAL))
        return self.sets.narrow(edge.condition, facts, new_unknowns=target.condition.fresh)

    def leads_into(self, edge: Edge, regions: Collection[Region]) -> bool:
        """Return True only if all targets of an edge are in some regions of its shape."""
        targets = self.sets.project(edge.slots, edge.condition)
        return bool(targets) and all(self.sets.is_covered(target, regions) for target in targets)


def _is_true(path: Path) -> bool:
    return not isinstance(path.result, Exception) and bool(path.result)
