"""The run of a small instance, as the waypoints for a run of a large one."""

from __future__ import annotations

from collections.abc import Hashable
from typing import NamedTuple

from dsmc.backends.python.events import MessageEvent
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.machine import TracedStep
from dsmc.ir.system import Kind
from dsmc.ir.types import Value
from dsmc.traces.record.data import Execution
from dsmc.traces.record.threads import find_node, find_thread
from dsmc.traces.runs.ticks import count_leaped
from dsmc.traces.scaling.groups import Grouping


class Move(NamedTuple):
    """A step without its data: the action, who takes it, and the links whose messages it takes."""

    action: str
    kind: Kind
    node: int | None
    links: frozenset[tuple[int, int]]

    def project(self, grouping: Grouping) -> Move:
        """Return the move that this one imitates."""
        node = None if self.node is None else grouping[self.node]
        links = frozenset((grouping[sender], grouping[receiver]) for sender, receiver in self.links)
        return Move(self.action, self.kind, node, links)


def find_move(step: TracedStep) -> Move:
    """Return the move of a step."""
    node = find_node(step)
    events = MessageEvent.among(step.events)
    links = (event.link for event in events if event.kind in ("receive", "lose"))
    lane = node.lane if node else None
    return Move(step.action.name, step.action.origin.kind, lane, frozenset(links))


class Waypoint(NamedTuple):
    """A move, the state after it, its ticks if it is a leap, and whether it sends a message."""

    move: Move
    state: dict[str, Value]
    leap: int
    sends: bool


class Guide:
    """A run to imitate. If it is a lasso, its cycle begins after `loop` waypoints."""

    def __init__(self, run: Execution, loop: int | None) -> None:
        layout = Layout(run.system)
        self.system = run.system
        self.loop = loop
        self.start = layout.decode(run.first)
        self.waypoints = [
            Waypoint(
                move=find_move(step),
                state=layout.decode(step.target),
                leap=count_leaped(step),
                sends=any(event.kind == "send" for event in step.events),
            )
            for step in run.steps
            if step.target is not None
        ]
        self.initiatives = _find_initiatives(run)


def _find_initiatives(run: Execution) -> frozenset[str]:
    """Return the actions that send before they receive, and those of the processes that do so.

    The copy of a candidate should usually vote for it, and not stand against it.
    """
    owners: dict[str, Hashable] = {}  # of each action: its process, or else the action itself
    first_events: dict[Hashable, str] = {}
    for step in run.steps:
        action = step.action
        thread = find_thread(run.system, step)
        owner = (action.origin.role, thread.process) if thread else action.name
        owners[action.name] = owner
        if action.origin.kind in (Kind.FAULT, Kind.RECOVERY):
            continue
        for event in step.events:
            if event.kind in ("send", "receive"):
                first_events.setdefault(owner, event.kind)
    return frozenset(name for name, owner in owners.items() if first_events.get(owner) == "send")
