"""Finds the Byzantine node behind a forged message. The step names only the claimed sender."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.frontend.lower.faults.byzantine import lies_of
from dsmc.traces.record.changes import Values


def find_forger(machine: PythonMachine, step: TracedStep, before: Values, claimed: int) -> int:
    """Return a node that would enable a step as the only Byzantine one, preferably the claimed sender."""
    roles_by_flag = {lies_of(role).name: role for role in machine.system.roles}
    roles_by_flag = {flag: role for flag, role in roles_by_flag.items() if flag in before}
    suspects = [
        lane
        for flag, role in roles_by_flag.items()
        for lane, is_byzantine in enumerate(before[flag], role.first)
        if is_byzantine
    ]

    def suffices(lane: int) -> bool:
        alone = {
            flag: tuple(role.first + n == lane for n in range(role.size))
            for flag, role in roles_by_flag.items()
        }
        enabled = machine.steps_from(machine.encode(before | alone))
        return any(
            (other.action.name, other.labels) == (step.action.name, step.labels)
            for other in enabled
        )

    suspects.sort(key=lambda lane: lane != claimed)
    *others, last = suspects  # the last one needs no test
    return next(filter(suffices, others), last)
