"""Searches the whole system for a run that emits the logs.

The *level* of a point is the number of lines emitted. The search descends greedily. When it is stuck it
divides its effort among the levels, mostly the deepest, and takes the cheapest candidates of each first.
So it reaches every point in the end.
"""

from __future__ import annotations

import heapq
import operator
import random
from bisect import insort
from collections import defaultdict
from itertools import count

from dsmc.analyses.conformance.moves import UNLOGGED, Moves, Point
from dsmc.analyses.conformance.timeline import Positions
from dsmc.base.limits import poll
from dsmc.engine.machine import State

#: The search stays at a new deepest level for this many states.
_PERSISTENCE = 20


class Search:
    """One resumable search for a point at the goal of its moves."""

    def __init__(self, moves: Moves) -> None:
        self.moves = moves
        #: By level: the cost, a tie-breaker, a point, and whether it is back only for its network faults.
        self._heaps: dict[int, list[tuple[int, int, Point, bool]]] = defaultdict(list)
        self._levels: list[int] = []
        self._seen: set[tuple[State, Positions]] = set()
        self._order, self._random = count(0, -1), random.Random(0)  # noqa: S311
        self._stalled = 0
        self.found: Point | None = None
        #: The first point of the deepest level.
        self.best: Point | None = None
        for point in reversed(list(moves.list_starts())):
            self._push(0, 0, point)

    @property
    def states(self) -> int:
        """How many points have been visited."""
        return len(self._seen)

    @property
    def is_exhausted(self) -> bool:
        """Has every point been visited in vain?"""
        return not self._levels and self.found is None

    def resume(self, patience: int, most: float) -> None:
        """Search for at most `most` states, and until `patience` states have brought no new level."""
        limit, most = self._stalled + patience, self.states + most
        while self._levels and self.found is None and self._stalled < limit and self.states < most:
            back = 0 if self._stalled < _PERSISTENCE else int(1 / (1 - self._random.random())) - 1
            index = -1 - back % len(self._levels)
            level, best = self._levels[index], self.best
            cost, _, point, is_back = heapq.heappop(self._heaps[level])
            if not self._heaps[level]:
                del self._levels[index]
            following = self._expand(cost, point, network_faults=True) if is_back else point
            while following is not None and self.states < most:
                following = self._visit(cost, following)
            if following is not None:
                self._push(level, cost, following)
            if self.best is not best:
                limit = patience

    def _visit(self, cost: int, point: Point) -> Point | None:
        """Return a successor that costs nothing, if the point is new and has one."""
        if point[:2] in self._seen:
            return None
        self._seen.add(point[:2])
        self._stalled += 1
        level = sum(point.positions)
        if self.best is None or level > sum(self.best.positions):
            self.best, self._stalled = point, 0
        if all(map(operator.ge, point.positions, self.moves.goal)) and self.moves.accepts(point):
            self.found = point
            return None
        if self.moves.has_network_faults:
            self._push(level, cost + UNLOGGED, point, is_back=True)
        return self._expand(cost, point, network_faults=False)

    def _expand(self, cost: int, point: Point, *, network_faults: bool) -> Point | None:
        poll()
        moves = self.moves.list_moves(point, network_faults=network_faults)
        moves = [move for move in moves if move.point[:2] not in self._seen]
        moves.sort(key=lambda move: move[:2], reverse=True)
        free = moves.pop().point if moves and moves[-1].cost == 0 else None
        for move in moves:
            self._push(sum(point.positions), cost + move.cost, move.point)
        return free

    def _push(self, level: int, cost: int, point: Point, *, is_back: bool = False) -> None:
        if not self._heaps[level]:
            insort(self._levels, level)
        heapq.heappush(self._heaps[level], (cost, next(self._order), point, is_back))
