"""Tests whether steps can make a condition of symbolic states true and false in turn, forever.

If identical messages are merged, a proof that a condition can be made true for good needs this test: a way
out leaves further copies in flight, and their receipts may make the condition false again.

Example: a server opens a debt whenever a request arrives, and a later step settles it. While copies of that
request remain, `due == 0` can turn false again and again.

The test uses a small graph with two nodes for each shape: one for the values that satisfy the condition, and
one for the others. Every run follows a path of it, since an open query only adds edges. So if no strongly
connected component has nodes of both kinds, no run alternates forever.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from dsmc.base.limits import polled
from dsmc.base.scc import find_components
from dsmc.ir import expr as x
from dsmc.search.symbolic.escapes.edges import Edge, Place, WorkEdges
from dsmc.search.symbolic.regions import Region
from dsmc.search.symbolic.shapes import Shape


class _Half(NamedTuple):
    """The values of a shape for which the condition is true, or those for which it is not."""

    shape: Shape
    is_true: bool


def may_alternate(steps: WorkEdges, goal: x.Expr, places: Sequence[Place]) -> bool:
    """Return False only if no cycle of `steps` makes a goal true and false. No step leaves the `places`."""
    #: The regions that certainly lie in each half, and some pieces that together have all its values.
    certain: dict[_Half, list[Region]] = defaultdict(list)
    pieces: list[tuple[_Half, Place]] = []
    for place in polled(places):
        parts = list(_split(steps, goal, place))
        for half, part in parts:
            certain[half].append(part.region)
        if steps.sets.is_covered(place.region, [part.region for _, part in parts]):
            pieces += parts
        else:  # the goal is undefined for some values, or a query has stayed open
            pieces += [(_Half(place.shape, is_true), place) for is_true in (True, False)]

    def list_targets(edge: Edge) -> Iterator[_Half]:
        for is_true in (True, False):
            other_half = _Half(edge.shape, not is_true)
            if not steps.leads_into(edge, certain[other_half]):
                yield _Half(edge.shape, is_true)

    targets: dict[_Half, list[_Half]] = defaultdict(list)
    for half, piece in polled(pieces):
        if not steps.has_all_from(piece):
            return True
        for edge in steps.list_from(piece):
            targets[half] += list_targets(edge)

    components = find_components(list(targets), lambda half: targets[half])
    return any(len({half.is_true for half in component}) > 1 for component in components)


def _split(steps: WorkEdges, goal: x.Expr, place: Place) -> Iterator[tuple[_Half, Place]]:
    """Yield the pieces of a state in which a goal is certainly true or certainly false, with their halves."""
    for piece in steps.list_true_pieces(goal, [place]):
        yield _Half(place.shape, is_true=True), piece
    for piece in steps.list_true_pieces(x.negation(goal), [place]):
        yield _Half(place.shape, is_true=False), piece
