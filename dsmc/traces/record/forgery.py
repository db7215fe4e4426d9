"""Finds the Byzantine node behind a forged message. The step names only the claimed sender."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.frontend.lower.faults.byzantine import lies_of
from dsmc.traces.record.changes import Values


def find_forger(machine: PythonMachine, step: TracedStep, before: Values, claimed: int) -> int:
    """A node that would enable the step as the only Byzantine one, preferably the claimed sender."""
    roles = {lies_of(role).name: role for role in machine.system.roles}
    roles = {name: role for name, role in roles.items() if name in before}
    suspects = [
        lane
        for name, role in roles.items()
        for lane, is_byzantine in enumerate(before[name], role.first)
        if is_byzantine
    ]

    def suffices(lane: int) -> bool:
        alone = {
            name: tuple(role.first + n == lane for n in range(role.size))
            for name, role in roles.items()
        }
        enabled = machine.steps_from(machine.encode(before | alone))
        return any((e.action.name, e.labels) == (step.action.name, step.labels) for e in enabled)

    suspects.sort(key=lambda lane: lane != claimed)
    return next(filter(suffices, suspects[:-1]), suspects[-1])
