"""Continues a run of one subsystem until the others have come to rest too (see `reduce.subsystems`).

Example: one client ends with a stale cache, while a second has not even started. That state is quiescent
only in the reduced system. The second client cannot change the first one's cache, so the violation is still
there once it has finished.
"""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import polled
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.system import Property, Quiescent

#: The most steps that are added. If the others need more, the check searches without the reduction.
_MOST_STEPS = 1_000


def continue_to_rest(machine: PythonMachine, prop: Property, run: Run) -> Run:
    """Add the steps that keep a run from being quiescent or deadlocked, while they lead to new states.

    The result need not be at rest, so the caller must validate it.
    """
    path = list(run.states)
    visited = set(path)
    for _ in polled(range(_MOST_STEPS)):
        successors: list[State] = []
        work, own = machine.expand(path[-1], successors, [])
        # The first `work` successors rule out quiescence, and the first `own` ones a deadlock.
        due = successors[:work] if isinstance(prop, Quiescent) else successors[:own]
        target = next((state for state in due if state not in visited), None)
        if target is None:
            break
        path.append(target)
        visited.add(target)
    return Run(tuple(path))
