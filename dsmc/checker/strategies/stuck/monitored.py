"""Proves that nothing is stuck from the graph in which monitors replace the observers of guarantees.

Example: the observer of a broadcast keeps the order of each node's deliveries, so its graph has a state for
every order. The monitor of `reliable` keeps only sets, and the graph shrinks as the search at rest did.

No guard reads a monitor, so both systems take the same steps. A way out in this graph is therefore a real
one, provided that:

1. the monitor's state depends only on the events so far (`DETERMINISTIC`). One that samples events could
   find a way out by ignoring one;
2. the monitor accepts a history only if its observer does, which `reduce.monitors.rewrite` requires of all;
3. work can make the monitor's condition true for good (`_can_settle`), so that the observer's stays true too.
   For the extra property of `quiescent`, no receipts of merged copies may keep making it false (`_judge`).

A monitor may reject a correct history, so this graph gives no counterexample.
The argument is in docs/design/stuck-states.md.
"""

from __future__ import annotations

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.checker.run.proved import PendingClaims
from dsmc.checker.strategies.stuck.counterexamples import list_goals, select_goals
from dsmc.checker.strategies.stuck.graphs import GraphResult, GraphSearch
from dsmc.checker.strategies.stuck.methods import (
    Audit,
    Findings,
    Loops,
    Method,
    Outcome,
    Refinement,
    Task,
)
from dsmc.checker.strategies.stuck.state_graph import list_titles, search_reduced
from dsmc.checker.strategies.stuck.watching import Pause
from dsmc.engine.stuck import GraphAnswer
from dsmc.ir import system as y
from dsmc.reduce.interface import Goal, Reduced, list_names, list_switches
from dsmc.reduce.plan import SWITCHES, Reductions

#: The kinds of history whose monitors make no choices.
DETERMINISTIC = ("saga", "broadcast", "commit")


class MonitoredGraph(Method):
    """The whole graph, with monitors in place of observers."""

    name = "state graph with monitors"
    is_aside = True
    takes_passengers = True
    #: Whether a state that seems stuck is searched again with finer counts of messages.
    #: It may really be stuck, and the graph with observers, which can show that, should not have to wait.
    refines_counts = False

    def __init__(self, pause: Pause | None = None) -> None:
        self._pause = pause

    def examine(self, task: Task) -> Findings | None:
        """See `Method`."""
        abstraction = task.setting.abstraction
        if is_too_wide(abstraction.system):
            return None
        system = select_goals(abstraction.system, task.names)
        smaller = self._shrink(system, task.setting.reductions)
        if smaller is None:
            return None

        machine = LeapingMachine(smaller.system)
        goals = list_goals(smaller.system)
        graphs = GraphSearch(task.check, machine, goals, abstraction.presumed, self._pause)
        searched = search_reduced(graphs, task)
        audit = Audit(system, list_switches(smaller.applied), PendingClaims(), (smaller,))
        searched = searched._replace(audits=(audit, *searched.audits))
        outcomes = {
            name: _judge(task, name, searched.found, self.refines_counts) for name in task.names
        }
        return searched.report(outcomes)

    def _shrink(self, system: y.System, allowed: Reductions) -> Reduced | None:
        """Return the system whose graph is searched, unless the method declines. Raises `ReductionError`."""
        if not (system.observers and allowed.monitors):
            return None
        return reduce_with_monitors(system, allowed, "monitors")


def reduce_with_monitors(system: y.System, allowed: Reductions, switch: str) -> Reduced | None:
    """Apply deterministic monitors, and the reduction of a switch. Return None unless that one applies."""
    if any(observer.history.object not in DETERMINISTIC for observer in system.observers):
        return None
    from dsmc.reduce.passes import reduce_system

    names = list_names(list_goals(system))
    needed = allowed.without(name for name in SWITCHES if name not in ("monitors", switch))
    (part,) = reduce_system(system, Goal(names, traced=names, allowed=needed))
    return part if switch in list_switches(part.applied) else None


def _judge(task: Task, name: str, found: GraphResult, refines_counts: bool) -> Outcome:
    shown = found.answers[name]
    # A way out can leave further copies in flight, but a claim about all later work has to receive them.
    is_upset_by_copies = task.question.must_settle(name) and shown.may_alternate
    is_proved = _can_settle(shown) and not is_upset_by_copies

    loops = None
    if found.statistics.complete and is_proved:
        loops = Loops(can_fail_forever=shown.can_fail_forever)
    elif shown.stuck_path and shown.failing_loop:
        # The whole graph may be too large to reach this loop, which deserves a warning.
        loops = Loops(failing=list_titles(found, shown.failing_loop))
    refinement = Refinement(
        growing=found.growing,
        misleading=shown.misleading,
        needs_counts=refines_counts and not shown.can_always_escape,
    )
    return Outcome(is_proved=is_proved, refinement=refinement, loops=loops)


def _can_settle(answer: GraphAnswer) -> bool:
    """Return whether work leads from every state to one after which it keeps the condition true."""
    return answer.can_always_escape and not answer.unsettled_loop
