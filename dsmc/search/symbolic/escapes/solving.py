"""Decides whether work leads from all values of some states to a condition: first directly, then by ranks."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from dsmc.backends.symbolic.paths import Condition
from dsmc.base.limits import poll
from dsmc.base.work import is_out_of_work
from dsmc.ir import expr as x
from dsmc.search.symbolic.escapes.backward import GoodValues
from dsmc.search.symbolic.escapes.edges import Edge, Place, WorkEdges
from dsmc.search.symbolic.regions import Region
from dsmc.search.symbolic.shapes import Shape, Shapes, Slots
from dsmc.smt.linear.constraints import (
    AT_LEAST,
    AT_MOST,
    EQUAL,
    Linear,
    Relation,
    constrain,
    list_unknowns,
)


class Question(NamedTuple):
    """Whether work can always make a condition true. With `for_good`, it must then also stay true."""

    goal: x.Expr
    for_good: bool = False


class Attempt(NamedTuple):
    """The values that lead to the goal, or to lower `ranks`. An earlier rank counts more than a later one."""

    values: GoodValues
    ranks: tuple[Rank, ...] = ()


class Solution(NamedTuple):
    """The attempts at a question. The first has no ranks, and only the last can have succeeded."""

    question: Question
    attempts: Sequence[Attempt]

    @property
    def is_proof(self) -> bool:
        """Whether every value is good. That counts only if the states are closed under steps."""
        return not self.attempts[-1].values.open

    @property
    def is_exact(self) -> bool:
        """Whether the values that the first attempt has left open have no way out in this graph."""
        return self.attempts[0].values.is_exact


def solve(
    work: WorkEdges, question: Question, places: Sequence[Place], assumed: Iterable[Place] = ()
) -> Solution:
    """Find the good values of some states. The `assumed` pieces count as good from the start."""
    targets = list(work.list_true_pieces(question.goal, places))
    if question.for_good:
        targets = list_settled(work, targets)
    direct = GoodValues(work, places)
    direct.begin([*targets, *assumed])
    direct.spread()

    attempts = [Attempt(direct)]
    base = attempts[0]
    for rank in list_ranks(work, direct.open):
        if not attempts[-1].values.open or is_out_of_work():
            break
        descent = descend(work, base.values, rank)
        if descent is None:
            continue
        attempts.append(Attempt(descent.values, (*base.ranks, rank)))
        if not descent.may_rise:
            base = attempts[
                -1
            ]  # no edge is lost, so the later ranks can only gain by building on it
    return Solution(question, attempts)


# ---------------------------------------------------------------- settled
# Finds the values for which a condition is *settled*: it is true, and no work makes it false again.
#
# Example: `due == 0` is true in a state with `1 <= price <= 9`, but the step `when price > 6 { due :=
# price }` leaves it. So that state is replaced by its piece `price <= 6`, which has no such edge.
#
# A piece is kept only if all its paths of work are known, and lead into pieces that are kept
# (`_stays_inside`). How a piece is split is a heuristic, because its parts are tested in the same way.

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


# ---------------------------------------------------------------- ranks
# Counts a value as good if work leads from it to a lower *rank*.
#
# Example: each round pays 1 of a debt of up to a billion. Going backwards from a debt of 0 would give one
# piece for each amount. But every state with a debt leads to one with a lower debt, and that cannot go on
# forever.
#
# If every state leads to a good value or to a lower rank, then every state is good. This needs that:
#
# 1. *all* states do so, in a set that is closed under steps. For a part of them, a lower rank shows nothing;
# 2. the rank has a least value, which it has since there are finitely many shapes, and their blanks have
#    types;
# 3. the rank is the same for symmetric states, since an edge may permute its target (`measure_rank`);
# 4. the way to the edge that lowers the rank does not raise it (`descend`).
#
# A second rank may break the ties of the first. It is followed only along edges that keep the first as it is.


class Rank(NamedTuple):
    """The sum of the blanks in some variables, which are given by their indices."""

    variables: tuple[int, ...]
    #: With -1, a rising sum is a falling rank.
    sign: int


class Descent(NamedTuple):
    """The values that lead to a good one, or to a lower rank."""

    values: GoodValues
    #: Whether some edge raises the rank. Such an edge is lost to any rank that breaks the ties of this one.
    may_rise: bool


def list_ranks(work: WorkEdges, places: Iterable[Place]) -> list[Rank]:
    """Return each variable with blanks in some states, and then all together: first falling, then rising."""
    variable_count = len(work.machine.system.variables)
    wide = set()
    for shape, region in places:
        pieces = work.store.shapes.cut(shape, region.slots)
        wide |= {variable for variable in range(variable_count) if pieces[variable].slots}

    groups: list[tuple[int, ...]] = [(variable,) for variable in sorted(wide)]
    if len(wide) > 1:
        groups.append(tuple(sorted(wide)))
    return [Rank(group, sign) for sign in (1, -1) for group in groups]


def measure_rank(rank: Rank, shapes: Shapes, shape: Shape, slots: Slots) -> Linear:
    """Return the rank of a state. A symmetry only moves blanks within a variable, so it keeps that sum."""
    pieces = shapes.cut(shape, slots)
    total = Linear(())
    for variable in rank.variables:
        for slot in pieces[variable].slots:
            total = total.plus(slot, rank.sign)
    return total


def descend(work: WorkEdges, known: GoodValues, rank: Rank) -> Descent | None:
    """Add to a copy of some values those that lead to a lower rank. Return None if no edge lowers it."""
    lowering: list[tuple[Place, Condition]] = []
    keeping: list[Edge] = []
    may_rise = False
    for edge in known.list_open_edges():
        change = _measure_change(rank, work.store.shapes, edge)
        if lower := _require(work, edge, change, AT_MOST, -1):
            lowering.append((edge.source, lower))
        if same := _require(work, edge, change, EQUAL, 0):
            keeping.append(edge._replace(condition=same))
        if not may_rise and _require(work, edge, change, AT_LEAST, 1):
            may_rise = True
    if not lowering:
        return None

    values = known.copy_with(keeping)
    for place, condition in lowering:
        if place in values.open:
            values.add(place, condition)
    values.spread()
    return Descent(values, may_rise)


def _measure_change(rank: Rank, shapes: Shapes, edge: Edge) -> Linear:
    before = measure_rank(rank, shapes, edge.source.shape, edge.source.region.slots)
    after = measure_rank(rank, shapes, edge.shape, edge.slots)
    return after.plus(before, -1)


def _require(
    work: WorkEdges, edge: Edge, change: Linear, relation: Relation, bound: int
) -> Condition | None:
    """Return the condition under which an edge changes a rank by at most, at least or exactly a bound."""
    fact = constrain(change.plus(Linear((), -bound)), relation)
    return work.sets.narrow(edge.condition, [fact])
