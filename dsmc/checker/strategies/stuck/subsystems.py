"""Proves that independent subsystems are never stuck, from the graph in which only one of them moves.

Example: ten sagas retry their compensations, and share only fault budgets. If each can finish while the
others stand still, then all can finish, one after another.

`reduce.subsystems` checks the independence, and gives each subsystem its part of the condition.
The proof also needs the conditions of `monitored`. In particular, each subsystem must be able to make its
part true for good, since the next one may need shared work.

The argument is in docs/design/stuck-states.md. This graph gives no counterexample.
"""

from __future__ import annotations

from dsmc.checker.strategies.stuck.monitored import MonitoredGraph, reduce_with_monitors
from dsmc.ir import system as y
from dsmc.reduce.interface import Reduced
from dsmc.reduce.plan import Reductions


class Subsystems(MonitoredGraph):
    """The graph in which only one subsystem moves in each run."""

    name = "state graph of one subsystem"
    takes_passengers = False  # their conditions may tie the subsystems together
    refines_counts = True  # this graph is far smaller than the one that follows

    def _shrink(self, system: y.System, allowed: Reductions) -> Reduced | None:
        has_only_sagas = all(observer.history.is_saga for observer in system.observers)
        if not (allowed.subsystems and has_only_sagas):
            return None
        # An observer is one variable that all subsystems change, while a monitor has an entry for each.
        return reduce_with_monitors(system, allowed, "subsystems")
