"""Simpler faults: a crash between steps in place of one inside a step."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.ir.system import System
from dsmc.traces.minimal.acts import Act


def list_plain_crashes(system: System, acts: Sequence[Act]) -> Iterator[list[Act]]:
    """Yield the acts with a plain crash in place of one step that a crash interrupts."""
    whole = [action for action in system.actions if not action.origin.is_interrupted]
    for place, act in enumerate(acts):
        if not act.is_interrupted or act.node is None:
            continue
        for action in whole:
            if (
                action.origin.fault == act.fault
                and act.node.role.name in action.origin.struck_roles
            ):
                labels = tuple(label for label in act.labels if label[0] == action.origin.node)
                crash = replace(act, action=action.name, labels=labels, is_interrupted=False)
                yield [*acts[:place], crash, *acts[place + 1 :]]
