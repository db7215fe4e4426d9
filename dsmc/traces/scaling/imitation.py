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
_CHOICE_WORK, _STEP_WORK, _DECODING_WORK = 5e-7, 1e-5, 1e-4
#: What the move of a waypoint takes off a score. Its effect may be invisible, as on a history.
_MOVE_BONUS = 16
#: How often the cycle of a lasso is followed. The added nodes may need a lap to join it.
_LAPS = 3


class StateGraph:
    """The steps of the large instance, which all imitations of a run share."""

    def __init__(self, machine: PythonMachine, number: int, run: Execution) -> None:
        for step in run.steps:
            offer_arguments(machine, step)
        self.machine, self._number, self.ticks = machine, number, Ticks(machine)
        self.initial = machine.initial()[0]
        narrow = (action for action in machine.system.actions if not chooses_widely(action))
        tried = sum(choices(staged(action, machine.system).action) for action in narrow)
        self._expansion_work = _CHOICE_WORK * tried
        self._find_move = functools.cache(self._decode_move)

    def list_moves(self, state: State) -> list[tuple[Move, State]]:
        """Return the moves from a state, with their targets."""
        poll()
        steps = self.machine.list_raw_steps(state) if is_within(self.machine, state) else []
        add_work(self._expansion_work + _STEP_WORK * len(steps))
        return [(self._find_move(*step[:-1]), step[-1]) for step in steps]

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
    has_moved: bool


class Imitation:
    """The hunt with one grouping. Only the first member of a group takes the `reserved` actions."""

    def __init__(
        self, graph: StateGraph, guide: Guide, grouping: Grouping, reserved: frozenset[str]
    ) -> None:
        self._graph, self._guide, self._reserved = graph, guide, reserved
        self._projection = Projection(guide.system, graph.machine.system, grouping)
        self._project = functools.cache(functools.partial(Move.project, grouping=grouping))
        self._copies = {n for n, original in enumerate(grouping) if original in grouping[:n]}
        #: The moves of the guide up to the current waypoint.
        self._passed: set[Move] = set()
        #: The facts of all waypoints that the last attempt missed, if it came to the end.
        self.missed = math.inf

    def list_runs(self, patience: int) -> Iterator[Run]:
        """Follow the guide, and yield the runs that may decide the property."""
        guide, self._passed, self.missed = self._guide, set(), 0
        starts = itertools.takewhile(lambda _: not is_out_of_work(), self._graph.initial)
        path = tuple(heapq.nsmallest(1, starts, lambda state: self._measure(state, guide.start)))
        if not (path and guide.waypoints):
            return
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
            return
        if guide.loop is None:
            yield from filter(None, (self._graph.complete(path[:n]) for n in range(1, len(path))))
        # The added nodes may have to finish other work before the system is at rest.
        for end in self._search(path, guide.waypoints[-1], patience, lambda _: True):
            if guide.loop is not None:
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
        is_copy, imitated = move.node in self._copies, self._project(move)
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
        best = _Candidate(self._measure(path[-1], waypoint.state).score, 0, path, False)
        queue, seen, failures = [best], {path[-1]}, 0
        while queue:
            yield (here := heapq.heappop(queue))
            best, failures = (here, 0) if here <= best else (best, failures + 1)
            if failures >= patience or is_out_of_work():
                return
            for move, state in self._graph.list_moves(here.path[-1]):
                if is_allowed(move) and state not in seen:
                    seen.add(state)
                    has_moved = here.has_moved or self._project(move) == waypoint.move
                    score = self._measure(state, waypoint.state).score - _MOVE_BONUS * has_moved
                    longer = _Candidate(score, len(seen), (*here.path, state), has_moved)
                    heapq.heappush(queue, longer)

    def _measure(self, state: State, target: dict[str, Value]) -> Distance:
        return self._projection.measure(self._graph.machine.decode(state), target)
