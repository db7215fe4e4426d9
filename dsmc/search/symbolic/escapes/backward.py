"""Spreads good values backwards along the edges of work.

Example: `x = 0` is good, and a state with `0 <= x <= 9` has the step `when x >= 5 { x -= 5 }`. That edge
leads only partly into good values, so the state is split, and its piece `x = 5` becomes good.

A value becomes good only if, for some choices, an edge leads from it to a good one (`_follow_whole_edges` and
`_aim_edges`). A state is closed only if good values cover it (`add`). Every limit only leaves values out.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator
from itertools import islice

from dsmc.backends.symbolic.paths import Condition, Path
from dsmc.base.limits import polled
from dsmc.base.work import is_out_of_work
from dsmc.search.symbolic.escapes.edges import Edge, Place, WorkEdges
from dsmc.search.symbolic.regions import Region
from dsmc.search.symbolic.runs import Hit
from dsmc.search.symbolic.shapes import Shape
from dsmc.search.symbolic.store import Node
from dsmc.smt.linear.constraints import name_unknown

#: A state takes at most this many pieces from edges that lead only partly into good values.
_MOST_PIECES = 6


class GoodValues:
    """The values that are known to be good. The `open` states have others too.

    The dictionaries whose values are None serve as ordered sets.
    """

    def __init__(self, work: WorkEdges, places: Iterable[Place]) -> None:
        self._work = work
        self.open = dict.fromkeys(places)
        #: Whether no limit has left a piece out, so that the other values really have no way out.
        self.is_exact = True
        self._good: dict[Shape, dict[Region, None]] = defaultdict(dict)
        #: The edges into each shape that may still add good values.
        self._edges: dict[Shape, list[Edge]] = defaultdict(list)
        #: The shapes with new good values, and the good pieces at which no edge has been aimed.
        self._changed: dict[Shape, None] = {}
        self._unaimed: deque[Place] = deque()
        #: The states to which some edge has given good values, and the pieces that aiming has given to each.
        self._helped: set[Place] = set()
        self._piece_counts: Counter[Place] = Counter()

    def begin(self, given: Iterable[Place]) -> None:
        """Take some pieces as good, close the states that they cover, and list the edges of the others."""
        for piece in given:
            self._record(piece)
        for place in polled(list(self.open)):
            if self._work.sets.is_covered(place.region, self._good[place.shape]):
                del self.open[place]
                continue
            for edge in self._work.list_from(place):
                self._edges[edge.shape].append(edge)

    def copy_with(self, edges: Iterable[Edge]) -> GoodValues:
        """Return the same values, which will spread only along some edges."""
        copy = GoodValues(self._work, self.open)
        copy.is_exact = False
        copy._helped |= self._helped
        for shape, regions in self._good.items():
            copy._good[shape] = dict(regions)
        for edge in edges:
            copy._edges[edge.shape].append(edge)
        return copy

    def list_open_edges(self) -> Iterator[Edge]:
        """Yield the edges that may still add good values."""
        for edges in self._edges.values():
            yield from (edge for edge in polled(edges) if edge.source in self.open)

    def spread(self) -> None:
        """Go backwards. Whole edges come first, since they seldom need the solver or split a region."""
        while self.open and (self._changed or self._unaimed):
            if self._changed:
                shape, _ = self._changed.popitem()
                self._follow_whole_edges(shape)
            elif is_out_of_work():
                break
            else:
                self._aim_edges(self._unaimed.popleft())
        if self.open and is_out_of_work():
            self.is_exact = False

    def _follow_whole_edges(self, shape: Shape) -> None:
        """Use up the edges into a shape that lead only to good values."""
        remaining = []
        for edge in polled(self._edges[shape]):
            if edge.source not in self.open:
                continue
            if self._work.leads_into(edge, self._good[shape]):
                self.add(edge.source, edge.condition)
            else:
                remaining.append(edge)
        self._edges[shape] = remaining

    def _aim_edges(self, target: Place) -> None:
        """Make the values good from which some edge leads into a good piece."""
        for edge in polled(self._edges[target.shape]):
            source = edge.source
            if source not in self.open:
                continue
            if self._piece_counts[source] >= _MOST_PIECES:
                self.is_exact = False
                continue
            condition = self._work.aim(edge, target.region)
            if condition and self.add(source, condition):
                self._piece_counts[source] += 1

    def add(self, place: Place, condition: Condition) -> bool:
        """Make the values of an open state good that satisfy a condition. Return whether any is new."""
        sets = self._work.sets
        good = self._good[place.shape]
        self._helped.add(place)
        if condition is place.region.condition:
            pieces = [place.region]
        else:
            pieces = sets.project(place.region.slots, condition)
        new_pieces = [piece for piece in pieces if not sets.is_covered(piece, good)]

        if sets.is_covered(place.region, [*good, *new_pieces]):
            del self.open[place]
            new_pieces = [place.region]
        for piece in new_pieces:
            self._record(Place(place.shape, self._work.store.regions.tidy(piece)))
        return bool(new_pieces)

    def _record(self, piece: Place) -> None:
        good = self._good[piece.shape]
        if piece.region not in good:
            good[piece.region] = None
            self._changed[piece.shape] = None
            self._unaimed.append(piece)

    # ------------------------------------------------------------ the other values

    def list_suspects(self, most: int) -> list[Place]:
        """Return the first few open states, and the first few to which no edge has given a good value."""
        hopeless = (place for place in self.open if place not in self._helped)
        suspects = [*islice(self.open, most), *islice(hopeless, most)]
        return list(dict.fromkeys(suspects))

    def make_hit(self, node: Node) -> Hit:
        """Return the values of an open state that are not known to be good, as the end of a run."""
        # The exclusions number the unknowns as the description of a region does, so the state must too.
        region = node.region
        blanks = tuple(map(name_unknown, range(len(region.slots))))
        condition = Condition(region.description, fresh=max(region.size, len(blanks)))
        described = node._replace(region=Region(blanks, condition, region.number))

        exclusions = self._work.sets.exclude(self._good[node.shape])
        path = Path(result=None, condition=condition, chosen=())
        return Hit(described, path, exclusions=exclusions)
