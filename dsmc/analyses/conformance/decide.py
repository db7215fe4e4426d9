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

from dsmc.analyses.conformance.guide import Advice, Guide
from dsmc.analyses.conformance.local import LocalGraphs, TooWideError
from dsmc.analyses.conformance.moves import Moves, Point
from dsmc.analyses.conformance.nodes import Message, SlicedMachine
from dsmc.analyses.conformance.replay import Replay, replay
from dsmc.analyses.conformance.search import Search
from dsmc.analyses.conformance.timeline import Positions, Timeline
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.stop import Cause, Stop, Stopped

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


class Outcome(NamedTuple):
    """A finding. If the local graphs prove it, `stuck` has their guide, fronts and unexplained positions."""

    finding: Finding
    run: Replay | None = None
    stuck: tuple[Guide, Positions, Positions] | None = None
    error: str = ""


class Decider:
    """Decides one timeline within `most` states. `can_count` says that no fault duplicates messages.

    If the logs are `complete`, no node goes on after its log.
    """

    def __init__(
        self,
        machine: PythonMachine,
        sliced: SlicedMachine | None,
        timeline: Timeline,
        most: int,
        *,
        can_count: bool,
        complete: bool = False,
    ) -> None:
        self._machine, self._sliced, self._timeline = machine, sliced, timeline
        self._most, self._can_count, self._complete = most, can_count, complete
        starts = Moves(machine, timeline, may_overrun=True).list_starts()
        self._starts = [(p.state, p.positions, p.step[2]) for p in starts]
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
        return tuple(self._graphs.fronts) if self._graphs else (0,) * len(self._timeline.ends)

    def decide(self, advice: Advice | None = None) -> Outcome:
        """Follow the advice first. Raises `Stopped` at the limit of states, and whatever `poll` raises."""
        if run := self._follow_advice(advice):
            return Outcome(Finding.RUN, run)
        guided = None
        if graphs := self._follow():
            if not graphs.stuck:
                guided = self._start(guide=(guide := Guide(graphs)))
                if run := self._resume(guided, _PATIENCE):
                    return Outcome(Finding.RUN, run)
                graphs = self._count_messages(guide, guided) or graphs
            if graphs.stuck and (outcome := self._refute(graphs)):
                return outcome
        exact, patience = self._start(many=2), _PATIENCE
        while not exact.is_exhausted:
            for search in filter(None, (exact, guided)):
                if run := self._resume(search, patience):
                    return Outcome(Finding.RUN, run)
            if exact.found:
                exact = self._start(many=2 * exact.moves.many)
            if guided and graphs and patience == 4 * _PATIENCE:
                guided = self._improve_guide(graphs) or guided
            patience *= 2
        if exact.moves.error:
            return Outcome(Finding.RANGE_ERROR, error=exact.moves.error)
        may_go_on = exact.moves.met_end and not self._complete
        return self._overrun() if may_go_on else Outcome(Finding.NO_RUN)

    def find_run(self, advice: Advice | None = None) -> Replay | None:
        """Look briefly for a run, without trying to prove that there is none."""
        if run := self._follow_advice(advice):
            return run
        graphs = self._follow(depth=4)
        if graphs and graphs.stuck:
            return None
        return self._resume(self._start(guide=Guide(graphs) if graphs else None), 4 * _PATIENCE)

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
        return self._resume(self._start(guide=advice), 2 * _PATIENCE) if advice else None

    def _start(
        self, *, guide: Advice | None = None, many: int = 0, may_overrun: bool = False
    ) -> Search:
        moves = Moves(
            self._machine, self._timeline, guide=guide, many=many, may_overrun=may_overrun
        )
        self._searches.append(Search(moves))
        return self._searches[-1]

    def _resume(self, search: Search, patience: int) -> Replay | None:
        if search.found is None:
            search.resume(patience, self._most - self.states)
            if search.found is not None:
                if run := replay(self._machine, self._timeline, search.found):
                    return run
                search.best = None
        if self.states >= self._most and not search.is_exhausted:
            raise Stopped(Stop(Cause.STATE_LIMIT, self._most))
        return None

    def _follow(
        self, counted: Sequence[Message] = (), depth: float = math.inf
    ) -> LocalGraphs | None:
        if self._sliced is None or not self._starts:
            return None
        try:
            self._graphs = LocalGraphs(self._sliced, self._timeline, self._starts, counted)
            self._graphs.follow(depth)
        except TooWideError:
            self._graphs = None
        return self._graphs

    def _count_messages(self, guide: Guide, search: Search) -> LocalGraphs | None:
        """Return stuck graphs if the search is waiting for a message of which it has used every copy."""
        if not self._can_count or search.best is None or self._sliced is None:
            return None
        marks = [mark for point in search.best.list_path() for mark in point.step[2]]
        received = set(self._sliced.list_messages(marks, "receive"))
        scarce = [
            message for message in guide.list_awaited(search.best.positions) if message in received
        ]
        graphs = self._follow(scarce) if scarce else None
        return graphs if graphs and graphs.stuck else None

    def _improve_guide(self, graphs: LocalGraphs) -> Search | None:
        with suppress(TooWideError):
            graphs.complete()
            return self._start(guide=Guide(graphs))
        return None

    def _refute(self, graphs: LocalGraphs) -> Outcome | None:
        """Conclude from complete graphs in which a node is stuck."""
        if graphs.is_incomplete:
            return None
        stuck, size = _describe(graphs), graphs.size
        if self._complete:
            return Outcome(Finding.NO_RUN, stuck=stuck)
        try:
            graphs.overrun()
        except TooWideError:
            return Outcome(Finding.ENDS_EARLY, stuck=stuck)
        if graphs.stuck and not graphs.is_incomplete:
            return Outcome(
                Finding.NO_RUN, stuck=stuck if graphs.size == size else _describe(graphs)
            )
        outcome = self._overrun()
        return (
            outcome
            if outcome.finding is Finding.NO_RUN
            else Outcome(Finding.ENDS_EARLY, stuck=stuck)
        )

    def _overrun(self) -> Outcome:
        """No run emits exactly the logs. Find out whether one emits more."""
        search = self._start(many=2, may_overrun=True)
        while True:
            search.resume(_OVERRUN_STATES, min(self._most - self.states, _OVERRUN_STATES))
            if search.found is None or replay(self._machine, self._timeline, search.found):
                break
            search.best = None
            search = self._start(many=2 * search.moves.many, may_overrun=True)
        if search.is_exhausted and not search.moves.error:
            return Outcome(Finding.NO_RUN)
        search.best = None  # the report shows where the logs themselves stop fitting
        return Outcome(Finding.ENDS_EARLY)


def _describe(graphs: LocalGraphs) -> tuple[Guide, Positions, Positions]:
    return Guide(graphs), tuple(graphs.fronts), tuple(graphs.blamed)
