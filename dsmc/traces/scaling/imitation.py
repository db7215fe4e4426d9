"""Follows a guide in a larger instance, by a short best-first search for each of its waypoints."""

from __future__ import annotations

import functools
import heapq
import itertools
import math
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from dsmc.backends.narrow import staged
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import poll
from dsmc.base.work import add_work, is_out_of_work
from dsmc.engine.judge import is_within
from dsmc.engine.lookout import Lookout
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.system import Kind
from dsmc.ir.types import Value
from dsmc.ir.width import choices, chooses_widely
from dsmc.traces.record.choices import offer_arguments
from dsmc.traces.record.data import Execution
from dsmc.traces.runs.ticks import Ticks
from dsmc.traces.scaling.facts import Distance, Projection
from dsmc.traces.scaling.groups import Grouping
from dsmc.traces.scaling.guide import Guide, Move, Waypoint, find_move

#: The work to try a choice, to take a step, and to decode a step.
_CHOICE_WORK = 5e-7
_STEP_WORK = 1e-5
_DECODING_WORK = 1e-4
#: What the move of a waypoint takes off a score. Its effect may be invisible, as on a history.
_MOVE_BONUS = 16
#: How often the cycle of a lasso is followed. The added nodes may need a lap to join it.
_LAPS = 3


class StateGraph:
    """The steps of the large instance, which all imitations of a run share."""

    def __init__(self, machine: PythonMachine, number: int, run: Execution) -> None:
        for step in run.steps:
            offer_arguments(machine, step)
        self.machine = machine
        self._number = number
        self.ticks = Ticks(machine)
        self.initial, _ = machine.initial()

        narrow = (action for action in machine.system.actions if not chooses_widely(action))
        tried = sum(choices(staged(action, machine.system).action) for action in narrow)
        self._expansion_work = _CHOICE_WORK * tried
        self._find_move = functools.cache(self._decode_move)

    def list_moves(self, state: State) -> list[tuple[Move, State]]:
        """Return the moves from a state, with their targets."""
        poll()
        steps = self.machine.list_raw_steps(state) if is_within(self.machine, state) else []
        add_work(self._expansion_work + _STEP_WORK * len(steps))
        return [
            (self._find_move(action, labels, events), target)
            for action, labels, events, target in steps
        ]

    def complete(self, path: tuple[State, ...]) -> Run | None:
        """Return a run that decides the property at the end of a path, or one step later."""
        add_work(self._expansion_work)
        lookout = Lookout(self.machine, frozenset([self._number]))
        lookout.look(path)
        return lookout.decided.get(self._number)

    def _decode_move(self, action: int, labels: tuple[Any, ...], events: tuple[Any, ...]) -> Move:
        add_work(_DECODING_WORK)
        return find_move(self.machine.decode_step((action, labels, events, None)))


class _Candidate(NamedTuple):
    """A path towards a waypoint. Of two with equal scores, the earlier is preferred."""

    score: int
    order: int
    path: tuple[State, ...]
    #: Whether it has imitated the move of the waypoint.
    has_moved: bool


class Imitation:
    """The hunt with one grouping. Only the first member of a group takes the `reserved` actions."""

    def __init__(
        self, graph: StateGraph, guide: Guide, grouping: Grouping, reserved: frozenset[str]
    ) -> None:
        self._graph = graph
        self._guide = guide
        self._reserved = reserved
        self._projection = Projection(guide.system, graph.machine.system, grouping)
        self._project = functools.cache(functools.partial(Move.project, grouping=grouping))
        #: The nodes that are not the first of their group.
        self._copies = {n for n, original in enumerate(grouping) if original in grouping[:n]}
        #: The moves of the guide up to the current waypoint.
        self._passed: set[Move] = set()
        #: The facts of all waypoints that the last attempt missed, if it came to the end.
        self.missed = math.inf

    def list_runs(self, patience: int) -> Iterator[Run]:
        """Follow the guide, and yield the runs that may decide the property."""
        guide = self._guide
        self._passed = set()
        self.missed = 0

        starts = itertools.takewhile(lambda _: not is_out_of_work(), self._graph.initial)
        start = min(starts, key=lambda state: self._measure(state, guide.start), default=None)
        if start is None or not guide.waypoints:
            return
        path: tuple[State, ...] = (start,)
        for waypoint in guide.waypoints[: guide.loop]:
            path = self._advance(path, waypoint, patience)
            if is_out_of_work():
                self.missed = math.inf
                return

        if guide.loop is not None and (cycle := guide.waypoints[guide.loop :]):
            for waypoint in cycle * _LAPS:
                path = self._advance(path, waypoint, patience)
                if path[-1] in path[:-1]:
                    yield Run(path, start=path.index(path[-1]))
        else:
            yield from self._list_endings(path, patience)

    def _list_endings(self, path: tuple[State, ...], patience: int) -> Iterator[Run]:
        """Yield the runs that end on a path or soon after it, for a guide that ends or stutters."""
        stutters = self._guide.loop is not None
        if not stutters:
            for length in range(1, len(path)):
                if run := self._graph.complete(path[:length]):
                    yield run

        # The added nodes may have to finish other work before the system is at rest.
        last_waypoint = self._guide.waypoints[-1]
        for end in self._search(path, last_waypoint, patience, is_allowed=lambda _: True):
            if stutters:
                yield Run(end.path, start=len(end.path) - 1)
            elif run := self._graph.complete(end.path):
                yield run

    def _advance(
        self, path: tuple[State, ...], waypoint: Waypoint, patience: int
    ) -> tuple[State, ...]:
        """Extend a path to the state that is most like a waypoint."""
        if waypoint.leap and (wait := self._graph.ticks.leap(path[-1], waypoint.leap)):
            path = (*path, wait.target)
        if waypoint.sends:  # a new request need not time out like the one before
            own = (move for move in self._passed if move.node == waypoint.move.node)
            self._passed -= {move for move in own if move.kind is Kind.TIMEOUT}
        self._passed.add(waypoint.move)
        is_allowed = functools.cache(functools.partial(self._is_allowed, waypoint))
        path = min(self._search(path, waypoint, patience, is_allowed)).path
        self.missed += self._measure(path[-1], waypoint.state).missing
        return path

    def _is_allowed(self, waypoint: Waypoint, move: Move) -> bool:
        """Allow what the guide has done so far, receipts within a group or on the waypoint's links, and
        the local steps that a thread needs to handle those or to go round a longer loop.
        """
        is_copy = move.node in self._copies
        imitated = self._project(move)
        if is_copy and move.action in self._reserved:
            return False
        if imitated in self._passed:
            return True
        if move.links:
            is_within_group = all(sender == receiver for sender, receiver in imitated.links)
            return move.kind.is_own and (is_within_group or imitated.links == waypoint.move.links)
        return move.kind is Kind.STEP and (is_copy or imitated.node == waypoint.move.node)

    def _search(
        self,
        path: tuple[State, ...],
        waypoint: Waypoint,
        patience: int,
        is_allowed: Callable[[Move], bool],
    ) -> Iterator[_Candidate]:
        """Yield a path and its extensions, best first, until `patience` of them bring no progress."""
        score = self._measure(path[-1], waypoint.state).score
        best = _Candidate(score, order=0, path=path, has_moved=False)
        queue = [best]
        seen = {path[-1]}
        failures = 0
        while queue:
            here = heapq.heappop(queue)
            yield here
            if here <= best:
                best = here
                failures = 0
            else:
                failures += 1
            if failures >= patience or is_out_of_work():
                return

            for move, state in self._graph.list_moves(here.path[-1]):
                if is_allowed(move) and state not in seen:
                    seen.add(state)
                    has_moved = here.has_moved or self._project(move) == waypoint.move
                    score = self._measure(state, waypoint.state).score
                    if has_moved:
                        score -= _MOVE_BONUS
                    longer = _Candidate(score, len(seen), (*here.path, state), has_moved)
                    heapq.heappush(queue, longer)

    def _measure(self, state: State, target: dict[str, Value]) -> Distance:
        return self._projection.measure(self._graph.machine.decode(state), target)
