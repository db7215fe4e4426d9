"""What is done in a step, apart from the states that it leads between: it can be done elsewhere."""

from __future__ import annotations

from typing import TypeAlias

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import Frozen, replace
from dsmc.ir.system import System
from dsmc.ir.types import Type, Value
from dsmc.traces.record.data import Thread
from dsmc.traces.record.faulty import fault_in
from dsmc.traces.record.threads import Node, find_node, find_thread
from dsmc.traces.runs.ticks import Schedule, Wait, is_plain_tick

#: The name of a parameter, its value and its type.
Label: TypeAlias = tuple[str, Value, Type]


class Act(Frozen):
    """An action with the values of its parameters, and which fault was committed in it (or none)."""

    action: str
    labels: tuple[Label, ...]
    node: Node | None = None
    fault: str = ""
    #: Whether a crash strikes in the middle of it.
    is_interrupted: bool = False
    #: The thread that acts, if its process has several.
    thread: Thread | None = None
    #: The ticks of a long wait, which are left out or moved together.
    wait: Schedule | None = None

    @property
    def actor(self) -> tuple[Node | None, Thread | None]:
        """Who takes it."""
        return self.node, self.thread

    @property
    def length(self) -> int:
        """The number of its steps."""
        return len(self.wait.order) if self.wait else 1


def act_of(system: System, step: TracedStep) -> Act:
    """What a step does."""
    if isinstance(step, Wait):
        return Act(step.action.name, (), wait=step.schedule)
    if is_plain_tick(step) and not step.labels:
        return Act(step.action.name, ())
    action, thread = step.action, find_thread(system, step)
    act = Act(
        action.name, step.labels, find_node(step), fault_in(step), action.origin.is_interrupted
    )
    return replace(act, thread=thread) if thread and thread.parameter else act
