"""Proves that independent subsystems are never stuck, from the graph in which only one of them moves.

Example: ten sagas retry their compensations, and share only fault budgets. If each can finish while the
others stand still, then all can finish, one after another.

`reduce.subsystems.focus` checks the independence, and gives each subsystem its part of the condition.
The proof also needs that:

1. each subsystem can make its part true for good, since the next one may need shared work (`_can_settle`);
2. a monitor accepts a state only if its observer does (`_has_deterministic_monitors`).

The argument is in docs/design/stuck-states.md. This graph gives no counterexample.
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
from dsmc.engine.stuck.analysis import GraphAnswer
from dsmc.ir import system as y
from dsmc.reduce.interface import Goal, Reduced, list_names, list_switches
from dsmc.reduce.plan import SWITCHES, Reductions


class Subsystems(Method):
    """The graph in which only one subsystem moves in each run."""

    name = "state graph of one subsystem"
    is_aside = True

    def examine(self, task: Task) -> Findings | None:
        """See `Method`."""
        abstraction = task.setting.abstraction
        if is_too_wide(abstraction.system):
            return None
        system = select_goals(abstraction.system, task.names)
        focused = _focus_on_subsystem(system, task.setting.reductions)
        if focused is None:
            return None

        machine = LeapingMachine(focused.system)
        goals = list_goals(focused.system)
        graphs = GraphSearch(task.check, machine, goals, presumed=abstraction.presumed)
        searched = search_reduced(graphs, task)
        audit = Audit(system, list_switches(focused.applied), PendingClaims(), (focused,))
        searched = searched._replace(audits=(audit, *searched.audits))
        return searched.report({name: _judge(name, searched.found) for name in task.names})


def _judge(name: str, found: GraphResult) -> Outcome:
    shown = found.answers[name]
    loops = None
    if found.statistics.complete and _can_settle(shown):
        loops = Loops(can_fail_forever=shown.can_fail_forever)
    elif shown.stuck_path and shown.failing_loop:
        # The whole graph may be too large to reach this loop, which deserves a warning.
        loops = Loops(failing=list_titles(found, shown.failing_loop))
    refinement = Refinement(
        growing=found.growing, misleading=shown.misleading, needs_counts=not shown.can_always_escape
    )
    return Outcome(is_proved=_can_settle(shown), refinement=refinement, loops=loops)


def _focus_on_subsystem(system: y.System, allowed: Reductions) -> Reduced | None:
    """Let only one subsystem move in each run, if they are independent. Raises `ReductionError`."""
    if not (allowed.subsystems and _has_deterministic_monitors(system)):
        return None
    from dsmc.reduce.passes import reduce_system

    names = list_names(prop for prop in system.properties if isinstance(prop, y.Quiescent))
    # An observer is one variable that all subsystems change, while a monitor has an entry for each.
    needed = allowed.without(name for name in SWITCHES if name not in ("monitors", "subsystems"))
    (part,) = reduce_system(system, Goal(names, traced=names, allowed=needed))
    return part if "subsystems" in list_switches(part.applied) else None


def _can_settle(answer: GraphAnswer) -> bool:
    """Return whether work leads from every state to one after which it keeps the condition true."""
    return answer.can_always_escape and not answer.unsettled_loop


def _has_deterministic_monitors(system: y.System) -> bool:
    """Those of sagas are. A monitor that samples events could find a way out by ignoring one."""
    return all(observer.history.object == "saga" for observer in system.observers)
