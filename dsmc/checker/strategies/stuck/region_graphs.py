"""Builds the graph of the symbolic states of a labelled system in Python, within a budget of work."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.nested import CheckContext
from dsmc.checker.strategies.stuck.watching import make_watcher
from dsmc.engine.outcome import Pump, Statistics
from dsmc.engine.progress import SYMBOLIC_TRANSITION, Progress, WideProgress
from dsmc.engine.stop import CUT_OFF, Cause, Stop, Stopped, cause_of, raise_stop
from dsmc.ir import system as y
from dsmc.reduce.interface import Reduced, describe
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.result import SearchResult
from dsmc.search.space import StateSpace
from dsmc.search.symbolic.escapes.edges import WorkEdges
from dsmc.search.symbolic.escapes.forward import ForwardSpace
from dsmc.search.symbolic.escapes.solving import Question, Solution, solve

#: The most work in Python for one graph, unless the user limits the states instead.
MOST_WORK = 20.0
#: After these stops, the part of the graph that was found is still examined.
_PARTIAL = (
    None,
    Cause.STATE_LIMIT,
    Cause.STATE_BUDGET,
    Cause.WIDE_BUDGET,
    Cause.UNBOUNDED_CHANNEL,
    Cause.UNSUPPORTED,
)


class GraphRequest(NamedTuple):
    """A labelled system whose symbolic states are wanted."""

    check: CheckContext
    #: The system with the reductions in it, and its machine.
    part: Reduced
    machine: PythonMachine
    #: The names of the labelled actions that are work, and of those that receive a merged copy.
    work_names: Collection[str]
    copy_names: Collection[str]
    #: A choice among more integers than this becomes an unknown.
    narrow: int

    def list_work(self) -> list[int]:
        """Return the numbers of the actions that are work."""
        actions = enumerate(self.machine.system.actions)
        return [number for number, action in actions if get_label(action) in self.work_names]

    def list_copies(self) -> list[int]:
        """Return the numbers of the actions that receive a message and leave a copy of it in flight."""
        actions = enumerate(self.machine.system.actions)
        return [number for number, action in actions if get_label(action) in self.copy_names]

    def make_goal(self) -> Goal:
        """Return the goal of a search that visits every state, and decides nothing."""
        properties = enumerate(self.machine.system.properties)
        failures = frozenset(n for n, p in properties if isinstance(p, y.NoError | y.Assertion))
        return Goal(frozenset(), untraced=failures, exhaustive=True)


class SymbolicGraph(NamedTuple):
    """The states that a search has stored, and the work between them."""

    space: ForwardSpace
    edges: WorkEdges
    #: Its field `stopped` says why the graph is incomplete, if it is.
    statistics: Statistics
    pump: Pump | None

    def solve(self, questions: Iterable[Question]) -> list[Solution]:
        """Find the good values. In an incomplete graph, the states that were not expanded count as good."""
        places = self.space.list_places()
        unexpanded = []
        if self.statistics.stopped and not self.space.is_widened:
            unexpanded = [place for place in places if place not in self.space.expanded]
        return [solve(self.edges, question, places, unexpanded) for question in questions]


def get_label(action: y.Action) -> str:
    """Return the name of the labelled action with which an action of a reduced system begins."""
    return action.owed or action.name


def build_graph(request: GraphRequest, work: float, *, may_widen: bool) -> SymbolicGraph:
    """Search the symbolic states for at most some work. A limit on time or memory raises."""
    symmetric = request.part.hints.symmetric
    goal = request.make_goal()
    space = ForwardSpace(request.machine, goal, symmetric, request.narrow, may_widen=may_widen)
    found = search_within_budget(request, space, work, lambda: space.measure_effort().work)
    return SymbolicGraph(space, space.open_edges(request.list_work()), found.statistics, found.pump)


def search_within_budget(
    request: GraphRequest, space: StateSpace, work: float, measure_slow_work: Callable[[], float]
) -> SearchResult:
    """Run a search. Its statistics say that it has stopped unless its states are closed under steps.

    The slow work is that in Python or on constraints, which `MOST_WORK` limits.
    """
    limits = request.check.runner.restrict(request.check.options.limits)
    most_slow_work = MOST_WORK if limits.states is None else math.inf
    watch_check = make_watcher(request.check, _measure_transitions)

    def watch(now: Progress) -> None:
        watch_check(now)
        assert isinstance(now, WideProgress)
        if not now.frontier:
            return  # the search has ended
        if measure_slow_work() > most_slow_work:
            raise Stopped(Stop(Cause.WIDE_BUDGET, now.states))
        if now.effort.work > work:
            raise Stopped(Stop(Cause.STATE_BUDGET, now.states))

    found = explore(space, request.make_goal(), limits, watch)
    stopped = found.statistics.stopped
    if cause_of(stopped) not in _PARTIAL:
        raise_stop(stopped)
    if not stopped and (request.machine.error in found.hit or not found.statistics.complete):
        stopped = CUT_OFF

    reductions = describe([request.part])
    statistics = replace(
        found.statistics, complete=not stopped, stopped=stopped, reductions=reductions
    )
    return replace(found, statistics=statistics)


def _measure_transitions(now: Progress) -> float:
    assert isinstance(now, WideProgress)
    return SYMBOLIC_TRANSITION * now.effort.transitions
