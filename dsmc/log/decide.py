"""Chooses which searches to run, and what their results prove.

Logs conform if a run emits exactly their lines. They diverge if no run emits them even as a beginning,
that is, even if every node goes on after its log ends.
"""

from __future__ import annotations

import enum
import math
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.stop import Cause, Stop, Stopped
from dsmc.log.guide import Advice, Guide
from dsmc.log.local import LocalGraphs, TooWideError
from dsmc.log.moves import Moves, Point
from dsmc.log.nodes import Message, SlicedMachine
from dsmc.log.replay import Replay, replay
from dsmc.log.search import Search
from dsmc.log.timeline import Positions, Timeline

#: The states without progress after which a search first yields to another method.
_PATIENCE = 1000
#: The states of the search past the ends of the logs, which can only turn "unknown" into "diverges".
_OVERRUN_STATES = 10_000


class Finding(enum.Enum):
    """What the searches have established."""

    RUN = enum.auto()
    NO_RUN = enum.auto()
    #: No run emits exactly the logs, but one may if a node goes on after its log.
    ENDS_EARLY = enum.auto()
    #: A step left the range of a type, which hides what follows it.
    RANGE_ERROR = enum.auto()


class DeadEnd(NamedTuple):
    """Where the nodes got stuck in their local graphs, with a guide that leads there."""

    guide: Guide
    #: For each node, the furthest position that it reached.
    fronts: Positions
    #: For each node, the position of the first line that no step emitted.
    blamed: Positions


class Outcome(NamedTuple):
    """A finding, with the run, the dead end or the range error that shows it."""

    finding: Finding
    run: Replay | None = None
    dead_end: DeadEnd | None = None
    error: str = ""


class Decider:
    """Decides one timeline within `max_states`. `can_count` says that no fault duplicates messages.

    If the logs are `complete`, no node goes on after its log.
    """

    def __init__(
        self,
        machine: PythonMachine,
        sliced: SlicedMachine | None,
        timeline: Timeline,
        max_states: int,
        *,
        can_count: bool,
        complete: bool = False,
    ) -> None:
        self._machine = machine
        self._sliced = sliced
        self._timeline = timeline
        self._max_states = max_states
        self._can_count = can_count
        self._complete = complete
        starts = Moves(machine, timeline, may_overrun=True).list_starts()
        self._starts = [(start.state, start.positions, start.marks) for start in starts]
        self._searches: list[Search] = []
        self._graphs: LocalGraphs | None = None

    @property
    def states(self) -> int:
        """How many states of the whole system have been visited."""
        return sum(search.states for search in self._searches)

    @property
    def furthest(self) -> Point | None:
        """The point at which a search has emitted the most lines."""
        points = (search.best for search in self._searches if search.best)
        return max(points, key=lambda point: sum(point.positions), default=None)

    @property
    def fronts(self) -> Positions:
        """How far the nodes have been followed, for the report of a limit."""
        if self.furthest is not None:
            return self.furthest.positions
        return tuple(self._graphs.fronts) if self._graphs else self._timeline.beginning

    def decide(self, advice: Advice | None = None) -> Outcome:
        """Find a run or prove that there is none, trying the cheapest methods first.

        Raises `Stopped` at the limit of states, and whatever `poll` raises.
        """
        if run := self._follow_advice(advice):
            return Outcome(Finding.RUN, run)

        guided = None
        graphs = self._build_graphs()
        if graphs and not graphs.stuck:
            guide = Guide(graphs)
            guided = self._start_search(guide=guide)
            if run := self._resume(guided, _PATIENCE):
                return Outcome(Finding.RUN, run)
            graphs = self._count_messages(guide, guided) or graphs
        if graphs and graphs.stuck and (outcome := self._refute(graphs)):
            return outcome
        return self._search_exhaustively(graphs, guided)

    def _search_exhaustively(self, graphs: LocalGraphs | None, guided: Search | None) -> Outcome:
        """Run a search that misses no run. It takes ever longer turns with the guided one, if any."""
        exhaustive = self._start_search(copy_limit=2)
        patience = _PATIENCE
        while not exhaustive.is_exhausted:
            for search in (exhaustive, guided):
                if search and (run := self._resume(search, patience)):
                    return Outcome(Finding.RUN, run)
            if exhaustive.found:
                # The run failed its replay, so copies of messages must be counted further.
                exhaustive = self._start_search(copy_limit=2 * exhaustive.moves.copy_limit)
            is_third_turn = patience == 4 * _PATIENCE
            if guided and graphs and is_third_turn:
                guided = self._improve_guide(graphs) or guided
            patience *= 2

        if exhaustive.moves.error:
            return Outcome(Finding.RANGE_ERROR, error=exhaustive.moves.error)
        if exhaustive.moves.met_end and not self._complete:
            return self._search_past_ends()
        return Outcome(Finding.NO_RUN)

    def find_run(self, advice: Advice | None = None) -> Replay | None:
        """Look briefly for a run, without trying to prove that there is none."""
        if run := self._follow_advice(advice):
            return run
        graphs = self._build_graphs(depth=4)
        if graphs and graphs.stuck:
            return None
        return self._resume(
            self._start_search(guide=Guide(graphs) if graphs else None), 4 * _PATIENCE
        )

    def find_guide(self, *, interruptions: bool) -> Guide | None:
        """Return a guide to the ends of the logs, if a brief search finds one."""
        if self._sliced and self._starts:
            graphs = LocalGraphs(
                self._sliced, self._timeline, self._starts, interruptions=interruptions
            )
            with suppress(TooWideError):
                graphs.follow(depth=16)
                return None if graphs.stuck else Guide(graphs)
        return None

    def find_prefix(self, guide: Guide, goal: Positions) -> Point | None:
        """Return the end of a run that gets as close to the goal as a short search can."""
        search = Search(
            Moves(self._machine, self._timeline, guide=guide, goal=goal, may_overrun=True)
        )
        search.resume(_PATIENCE, math.inf)
        return search.found or search.best

    def _follow_advice(self, advice: Advice | None) -> Replay | None:
        return self._resume(self._start_search(guide=advice), 2 * _PATIENCE) if advice else None

    def _start_search(
        self, *, guide: Advice | None = None, copy_limit: int = 0, may_overrun: bool = False
    ) -> Search:
        moves = Moves(
            self._machine,
            self._timeline,
            guide=guide,
            copy_limit=copy_limit,
            may_overrun=may_overrun,
        )
        self._searches.append(Search(moves))
        return self._searches[-1]

    def _resume(self, search: Search, patience: int) -> Replay | None:
        """Continue a search, and return its run if it finds one that a replay confirms."""
        if search.found is None:
            search.resume(patience, self._max_states - self.states)
            if search.found is not None:
                if run := replay(self._machine, self._timeline, search.found):
                    return run
                search.best = None
        if self.states >= self._max_states and not search.is_exhausted:
            raise Stopped(Stop(Cause.STATE_LIMIT, self._max_states))
        return None

    def _build_graphs(
        self, counted: Sequence[Message] = (), depth: float = math.inf
    ) -> LocalGraphs | None:
        """Follow each node alone. Return None if the nodes cannot be separated, or have too many states."""
        if self._sliced is None or not self._starts:
            return None
        try:
            self._graphs = LocalGraphs(self._sliced, self._timeline, self._starts, counted)
            self._graphs.follow(depth)
        except TooWideError:
            self._graphs = None
        return self._graphs

    def _count_messages(self, guide: Guide, search: Search) -> LocalGraphs | None:
        """Try to refute the logs by counting the messages that a fruitless search has used up.

        Returns local graphs in which a node is stuck, or None if counting shows nothing.
        """
        if not self._can_count or search.best is None or self._sliced is None:
            return None
        marks = [mark for point in search.best.list_path() for mark in point.marks]
        received = set(self._sliced.list_messages(marks, "receive"))
        awaited = guide.list_awaited(search.best.positions)
        scarce = [message for message in awaited if message in received]
        if not scarce:
            return None
        graphs = self._build_graphs(scarce)
        return graphs if graphs and graphs.stuck else None

    def _improve_guide(self, graphs: LocalGraphs) -> Search | None:
        with suppress(TooWideError):
            graphs.complete()
            return self._start_search(guide=Guide(graphs))
        return None

    def _refute(self, graphs: LocalGraphs) -> Outcome | None:
        """Return what a node that is stuck in the local graphs proves, if anything."""
        if graphs.is_incomplete:
            return None
        dead_end = _record_dead_end(graphs)
        if self._complete:
            return Outcome(Finding.NO_RUN, dead_end=dead_end)

        # The node may only wait for a message that another sent after its log ended.
        size_before = graphs.size
        try:
            graphs.overrun()
        except TooWideError:
            return Outcome(Finding.ENDS_EARLY, dead_end=dead_end)
        if graphs.stuck and not graphs.is_incomplete:
            if graphs.size != size_before:
                dead_end = _record_dead_end(graphs)
            return Outcome(Finding.NO_RUN, dead_end=dead_end)

        outcome = self._search_past_ends()
        if outcome.finding is Finding.NO_RUN:
            return outcome
        return Outcome(Finding.ENDS_EARLY, dead_end=dead_end)

    def _search_past_ends(self) -> Outcome:
        """Given that no run emits exactly the logs, find out whether one emits further lines too."""
        search = self._start_search(copy_limit=2, may_overrun=True)
        while True:
            search.resume(_OVERRUN_STATES, min(self._max_states - self.states, _OVERRUN_STATES))
            if search.found is None or replay(self._machine, self._timeline, search.found):
                break
            # The run failed its replay, so copies of messages must be counted further.
            search.best = None
            search = self._start_search(copy_limit=2 * search.moves.copy_limit, may_overrun=True)
        if search.is_exhausted and not search.moves.error:
            return Outcome(Finding.NO_RUN)
        search.best = None  # the report shows where the logs themselves stop fitting
        return Outcome(Finding.ENDS_EARLY)


def _record_dead_end(graphs: LocalGraphs) -> DeadEnd:
    return DeadEnd(Guide(graphs), tuple(graphs.fronts), tuple(graphs.blamed))
