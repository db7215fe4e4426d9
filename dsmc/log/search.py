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

from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.log.moves import UNLOGGED, Moves, Point
from dsmc.log.timeline import Positions, Timeline

#: The search stays at a new deepest level for this many states.
_PERSISTENCE = 20
#: The default limit of states, and what each logged event adds to it.
_BASE_STATES = 100_000
STATES_PER_EVENT = 20
#: The time for finding a better run than the first that matches.
SEARCH_SECONDS = 30


def limit_states(timeline: Timeline, max_states: int | None) -> int:
    """Return the user's limit of states, or else the default for some lines."""
    return max_states or _BASE_STATES + STATES_PER_EVENT * sum(timeline.ends)


class Search:
    """One resumable search for a point at the goal of its moves."""

    def __init__(self, moves: Moves) -> None:
        self.moves = moves
        #: By level: the cost, a tie-breaker, a point, and whether it is back only for its network faults.
        self._heaps: dict[int, list[tuple[int, int, Point, bool]]] = defaultdict(list)
        self._levels: list[int] = []
        self._seen: set[tuple[State, Positions]] = set()
        self._order = count(0, -1)  # among equal costs, the latest point comes first
        self._random = random.Random(0)  # noqa: S311
        #: How many states have been visited since the last new level.
        self._since_progress = 0
        self.found: Point | None = None
        #: The first point of the deepest level.
        self.best: Point | None = None
        for point in reversed(list(moves.list_starts())):
            self._push(level=0, cost=0, point=point)

    @property
    def states(self) -> int:
        """How many points have been visited."""
        return len(self._seen)

    @property
    def is_exhausted(self) -> bool:
        """Has every point been visited in vain?"""
        return not self._levels and self.found is None

    def resume(self, patience: int, max_states: float) -> None:
        """Search for at most `max_states`, and until `patience` states have brought no new level."""
        patience_limit = self._since_progress + patience
        state_limit = self.states + max_states
        while self._levels and self.found is None:
            if self._since_progress >= patience_limit or self.states >= state_limit:
                return
            old_best = self.best
            self._descend(self._choose_level(), state_limit)
            if self.best is not old_best:
                patience_limit = patience  # the count has restarted at zero

    def _choose_level(self) -> int:
        """Return the index of the level to work on: the deepest, until that brings no progress."""
        if self._since_progress < _PERSISTENCE:
            return -1
        # It goes back k levels or more with probability 1 / (k + 1).
        back = int(1 / (1 - self._random.random())) - 1
        return -1 - back % len(self._levels)

    def _descend(self, level_index: int, state_limit: float) -> None:
        """Take the cheapest point of a level, and follow the moves that cost nothing from there."""
        level = self._levels[level_index]
        cost, _, point, for_network_faults = heapq.heappop(self._heaps[level])
        if not self._heaps[level]:
            del self._levels[level_index]

        following = self._expand(cost, point, network_faults=True) if for_network_faults else point
        while following is not None and self.states < state_limit:
            following = self._visit(cost, following)
        if following is not None:
            self._push(level, cost, following)

    def _visit(self, cost: int, point: Point) -> Point | None:
        """Visit a point unless it is known. Return a successor that costs nothing, if it has one."""
        key = (point.state, point.positions)
        if key in self._seen:
            return None
        self._seen.add(key)
        self._since_progress += 1
        level = sum(point.positions)
        if self.best is None or level > sum(self.best.positions):
            self.best = point
            self._since_progress = 0

        if all(map(operator.ge, point.positions, self.moves.goal)) and self.moves.accepts(point):
            self.found = point
            return None
        if self.moves.has_network_faults:
            self._push(level, cost + UNLOGGED, point, for_network_faults=True)
        return self._expand(cost, point, network_faults=False)

    def _expand(self, cost: int, point: Point, *, network_faults: bool) -> Point | None:
        """Queue the new successors of a point. If the best costs nothing, return it instead."""
        poll()
        moves = self.moves.list_moves(point, network_faults=network_faults)
        moves = [
            move for move in moves if (move.point.state, move.point.positions) not in self._seen
        ]
        moves.sort(key=lambda move: (move.cost, move.rank), reverse=True)
        free = moves.pop().point if moves and moves[-1].cost == 0 else None
        for move in moves:
            self._push(sum(point.positions), cost + move.cost, move.point)
        return free

    def _push(
        self, level: int, cost: int, point: Point, *, for_network_faults: bool = False
    ) -> None:
        if not self._heaps[level]:
            insort(self._levels, level)
        heapq.heappush(self._heaps[level], (cost, next(self._order), point, for_network_faults))
