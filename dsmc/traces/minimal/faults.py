"""Fewer faults: some of them are left out, and with them what is not possible without them."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.traces.minimal.attempts import Attempts, Candidate
from dsmc.traces.minimal.ddmin import ddmin


def fewer_faults(attempts: Attempts, best: Candidate) -> Candidate:
    """The run without the faults that it does not need."""
    return ddmin(attempts, best, lambda act: bool(act.fault))


def crash_between_steps(attempts: Attempts, best: Candidate) -> Candidate:
    """Replace a step that a crash interrupts with a plain crash, if that shows the same."""
    whole = [
        action for action in attempts.machine.system.actions if not action.origin.is_interrupted
    ]
    for place, act in enumerate(best.acts):
        if not act.is_interrupted or act.actor is None:
            continue
        for action in whole:
            if (action.origin.role, action.origin.fault) == (act.actor[0], act.fault):
                labels = tuple(label for label in act.labels if label[0] == action.origin.node)
                crash = replace(act, action=action.name, labels=labels, is_interrupted=False)
                if found := attempts.smaller((*best.acts[:place], crash, *best.acts[place + 1 :])):
                    return found
    return best
