"""Finds the values for which a condition is *settled*: it is true, and no work makes it false again.

Example: `due == 0` is true in a state with `1 <= price <= 9`, but the step `when price > 6 { due := price }`
leaves it. So that state is replaced by its piece `price <= 6`, which has no such edge.

A piece is kept only if all its paths of work are known, and lead into pieces that are kept (`_stays_inside`).
How a piece is split is a heuristic, because its parts are tested in the same way.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping

from dsmc.base.limits import poll
from dsmc.search.symbolic.escapes.edges import Edge, Place, WorkEdges
from dsmc.search.symbolic.regions import Region
from dsmc.search.symbolic.shapes import Shape
from dsmc.smt.linear.constraints import list_unknowns

#: The pieces of one shape are split at most this many times.
_MOST_SPLITS = 8


def list_settled(work: WorkEdges, true_pieces: Iterable[Place]) -> list[Place]:
    """Return some parts of the pieces in which a condition is true, such that no work leads out of them."""
    kept: dict[Shape, dict[Region, None]] = defaultdict(dict)
    #: The pieces that have an edge into each shape, and must be tested again if that loses values.
    sources: dict[Shape, list[Place]] = defaultdict(list)
    waiting: list[Place] = []
    splits: Counter[Shape] = Counter()

    def keep(piece: Place) -> None:
        kept[piece.shape][piece.region] = None
        waiting.append(piece)
        for edge in work.list_from(piece):
            sources[edge.shape].append(piece)

    for piece in true_pieces:
        poll()
        keep(piece)

    while waiting:
        poll()
        piece = waiting.pop()
        if piece.region not in kept[piece.shape] or _stays_inside(work, piece, kept):
            continue
        parts = []
        if splits[piece.shape] < _MOST_SPLITS:
            splits[piece.shape] += 1
            parts = list(_split(work, piece, kept))
        del kept[piece.shape][piece.region]
        waiting += sources[piece.shape]
        for part in parts:
            keep(part)
    return [Place(shape, region) for shape, regions in kept.items() for region in regions]


def _stays_inside(work: WorkEdges, piece: Place, kept: Mapping[Shape, dict[Region, None]]) -> bool:
    return work.has_all_from(piece) and _find_exit(work, piece, kept) is None


def _find_exit(
    work: WorkEdges, piece: Place, kept: Mapping[Shape, dict[Region, None]]
) -> Edge | None:
    """Return an edge from a piece that may lead out of the kept ones."""
    for edge in work.list_from(piece):
        if not work.leads_into(edge, kept[edge.shape]):
            return edge
    return None


def _split(
    work: WorkEdges, piece: Place, kept: Mapping[Shape, dict[Region, None]]
) -> Iterator[Place]:
    """Yield the smaller parts of a piece that do not take its first exit, or that it leads to kept values."""
    edge = _find_exit(work, piece, kept)
    if edge is None:
        return
    sets = work.sets
    own = piece.region.condition

    conditions = [work.aim(edge, region) for region in kept[edge.shape]]
    for constraint in edge.condition.constraints:
        is_about_state = max(list_unknowns([constraint])) < own.fresh
        if is_about_state and constraint not in own.constraints:
            conditions.append(sets.narrow(own, [constraint.negate()]))

    for condition in filter(None, conditions):
        for part in sets.project(piece.region.slots, condition):
            if not sets.is_covered(piece.region, [part]):
                yield Place(piece.shape, part)
