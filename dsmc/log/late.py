"""Recognises logs that begin after the run did."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence

from dsmc.backends.python.machine import PythonMachine
from dsmc.ir import types as t
from dsmc.log.gaps import Gap, fits_with_gaps
from dsmc.log.nodes import list_nodes
from dsmc.log.raw import list_emits
from dsmc.log.report import LogReport
from dsmc.log.timeline import Timeline

LATE = "the logs may start late"
ADVICE = "give the earlier files, or --complete if there are none"


def find_start_events(machine: PythonMachine, role: t.Role) -> set[str]:
    """Return the events with which the logs of a role begin. It is empty if a node may start silently."""
    events = set()
    for _, marks in machine.raw_starts:
        for node in list_nodes(role):
            emits = list_emits(marks, node)
            if not emits:
                return set()
            _, _, _, event = emits[0]
            events.add(event)
    return events


def find_late_nodes(
    machine: PythonMachine, timeline: Timeline, roles: Iterable[t.Role]
) -> list[int]:
    """Return the nodes whose logs lack the line that they emit when they start."""
    late = []
    for role in roles:
        start_events = find_start_events(machine, role)
        for node in list_nodes(role):
            lines = timeline.lines[node]
            if start_events and lines and lines[0].event not in start_events:
                late.append(node)
    return late


def explain_late_start(
    machine: PythonMachine, timeline: Timeline, report: LogReport, names: Sequence[str]
) -> str:
    """Return why logs that do not fit may only lack their beginning, or nothing."""
    if late := find_late_nodes(machine, timeline, machine.system.roles):
        node = late[0]
        where = f"{timeline.lines[node][0].place} is the first line of {names[node]}"
        return f"{LATE}: {where}, but not that of its start; {ADVICE}"

    # Otherwise, suspect a late start only if the very first line is unexplained.
    first_lines = {node: lines[0] for node, lines in enumerate(timeline.lines) if lines}
    earliest_node = min(first_lines, key=lambda node: timeline.ranks[node][0])
    unexplained = {line.place for line in report.unexplained}
    if sum(timeline.ends) > 1 and first_lines[earliest_node].place in unexplained:
        silent = list_silent_starters(machine)
        gaps = [Gap(node, until=-math.inf) for node in silent if node in first_lines]
        if gaps and fits_with_gaps(machine, timeline, gaps):
            return f"{LATE}: they fit only after lines that they do not have; {ADVICE}"
    return ""


def list_silent_starters(machine: PythonMachine) -> set[int]:
    """Return the nodes whose logs cannot show that they begin at the start."""
    roles = (role for role in machine.system.roles if not find_start_events(machine, role))
    return {node for role in roles for node in list_nodes(role)}
