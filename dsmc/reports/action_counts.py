"""The table of `simulate` that says how often each action was enabled and taken."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

import click

from dsmc.base.source import COMMAND_LINE
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir.system import Action
from dsmc.reports.text import table

if TYPE_CHECKING:
    from dsmc.analyses.simulation import Simulation


def render_action_counts(simulation: Simulation) -> str:
    """Return the table. Actions that have the same name and line share a row, which adds their counts."""
    from dsmc.traces.wording.actions import name_action

    system = simulation.system
    found = simulation.simulated
    groups: dict[tuple[str, str], list[int]] = defaultdict(list)
    for number, action in enumerate(system.actions):
        groups[name_action(system, action), _find_line(action)].append(number)

    rows = []
    for (name, line), numbers in groups.items():
        taken = sum(found.taken[number] for number in numbers)
        enabled = sum(found.enabled[number] for number in numbers)
        remark = ""
        if found.steps and not taken:
            remark = click.style("never taken" if enabled else "never enabled", fg="yellow")
        rows.append((name, line, f"{taken:,}", f"{enabled:,}", remark))
    return table(rows, ("action", "line", "taken", "enabled", ""))


def _find_line(action: Action) -> str:
    """Return where the user wrote an action. Several handlers may take one kind of message."""
    span = action.origin.span
    if span.source.name in ("", COMMAND_LINE) or is_prelude(span.source):
        return ""
    return str(span.line)
