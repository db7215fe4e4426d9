"""The steps of work between symbolic states.

An *edge* is one path through such a step. It is taken by the values of its source that satisfy its condition
for some choices. Example: from `0 <= x <= 9`, the step `when x > 6 { x -= 7 }` has the condition `x >= 7`,
and the slot `x - 7` in its target. It leads into the region `x = 0` under the condition `x = 7`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from dsmc.backends.symbolic.machine import SymbolicMachine, describe_unsupported
from dsmc.backends.symbolic.paths import Condition, Path, UnsupportedError
from dsmc.base.limits import polled
from dsmc.base.work import add_work, is_out_of_work
from dsmc.engine.progress import SYMBOLIC_TRANSITION
from dsmc.ir import expr as x
from dsmc.search.symbolic.regions import Region, Regions
from dsmc.search.symbolic.rest import has_rest
from dsmc.search.symbolic.shapes import Shape, Slots
from dsmc.search.symbolic.store import Node, Store
from dsmc.smt.linear.constraints import EQUAL, Constraint, Linear, constrain, shift_form
from dsmc.smt.linear.exclusions import Exclusion, exclude_solutions
from dsmc.smt.linear.solver import LinearSolver, OpenQueryError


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


# ---------------------------------------------------------------- sets
# Operations on the sets of values that regions and conditions describe.
#
# Z3 may leave a query open, or the work may run out. Each operation then gives the answer from which no value
# can be concluded to be good.

#: The budget for a query with products about a cover.
_COVER_WORK = 0.05


class ValueSets:
    """Projects, narrows and compares the regions of one search."""

    def __init__(self, solver: LinearSolver, regions: Regions) -> None:
        self._solver = solver
        self._regions = regions
        self._exclusions: dict[Region, list[Exclusion]] = {}

    def project(self, slots: Slots, condition: Condition) -> list[Region]:
        """Return the regions of some slots under a condition, or none if a query stays open."""
        with suppress(OpenQueryError):
            return self._regions.project(slots, condition)
        return []

    def narrow(
        self, condition: Condition, facts: Collection[Constraint | bool], new_unknowns: int = 0
    ) -> Condition | None:
        """Add some facts to a condition. Return None unless the result has a solution."""
        if any(fact is False for fact in facts):
            return None
        added = [fact for fact in facts if isinstance(fact, Constraint)]
        if not added:
            return condition
        if is_out_of_work():
            return None

        constraints = (*condition.constraints, *added)
        with suppress(OpenQueryError):
            if self._solver.is_satisfiable(constraints):
                return Condition(constraints, condition.fresh + new_unknowns)
        return None

    def is_covered(self, region: Region, others: Collection[Region]) -> bool:
        """Return True only if each value of a region is in one of the others.

        Unlike `Regions.is_covered`, it lets the hidden unknowns of the others have any value. So it can tell
        that the even and the odd numbers cover a range.
        """
        if region in others or self._regions.is_covered(region, others):
            return True
        if not any(other.size > len(other.slots) for other in others):
            return False  # there is no hidden unknown
        if is_out_of_work():
            return False
        with suppress(OpenQueryError), self._solver.hurry(_COVER_WORK):
            return not has_rest(self._solver, Condition(region.description), self.exclude(others))
        return False

    def exclude(self, regions: Iterable[Region]) -> list[Exclusion]:
        """Return the facts which say that the values of the blanks are in none of some regions."""
        facts = []
        for region in regions:
            if region not in self._exclusions:
                blanks = range(len(region.slots))
                self._exclusions[region] = list(exclude_solutions(region.description, blanks))
            facts += self._exclusions[region]
        return facts
