"""Proves that independent subsystems are never stuck, from the graph in which only one of them moves.

Example: ten sagas retry their compensations, and share only fault budgets. If each can finish while the
others stand still, then all can finish, one after another.

`reduce.subsystems.focus` checks the independence, and gives each subsystem its part of the condition.
The proof also needs that:

1. each subsystem can make its part true for good, since the next one may need shared work (`can_settle`);
2. a monitor accepts a state only if its observer does (`_has_deterministic_monitors`).

The argument is in docs/design/stuck-states.md. This graph gives no counterexample.
"""

from __future__ import annotations

from dsmc.engine.stuck.analysis import GraphAnswer
from dsmc.ir import system as y
from dsmc.reduce.interface import Goal, Reduced, list_names, list_switches
from dsmc.reduce.plan import SWITCHES, Reductions


def focus_on_subsystem(system: y.System, allowed: Reductions) -> Reduced | None:
    """Let only one subsystem move in each run, if they are independent. Raises `ReductionError`."""
    if not (allowed.subsystems and _has_deterministic_monitors(system)):
        return None
    from dsmc.reduce.passes import reduce_system

    names = list_names(prop for prop in system.properties if isinstance(prop, y.Quiescent))
    # An observer is one variable that all subsystems change, while a monitor has an entry for each.
    needed = allowed.without(name for name in SWITCHES if name not in ("monitors", "subsystems"))
    (part,) = reduce_system(system, Goal(names, traced=names, allowed=needed))
    return part if "subsystems" in list_switches(part.applied) else None


def can_settle(answer: GraphAnswer) -> bool:
    """Return whether work leads from every state to one after which it keeps the condition true."""
    return answer.can_always_escape and not answer.unsettled_loop


def _has_deterministic_monitors(system: y.System) -> bool:
    """Those of sagas are. A monitor that samples events could find a way out by ignoring one."""
    return all(observer.history.object == "saga" for observer in system.observers)
