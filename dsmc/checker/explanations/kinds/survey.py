"""Visits the nearest states in Python, for the kinds that no property can express.

Those are the statements at which a deadlock leaves its threads, the code that has a range error, and the
anomaly of a history.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.base.limits import poll
from dsmc.checker.details.kinds import Code, Kind, name_handler
from dsmc.engine.judge import Expansion, expand, is_within
from dsmc.engine.machine import State
from dsmc.engine.stop import CUT_OFF, Cause, Stop
from dsmc.ir.system import System
from dsmc.ir.types import Value
from dsmc.traces.explanation.waits import list_waits

#: The state limit, unless the user gives one.
_STATES = 50_000


class Survey:
    """The states of a breadth-first search, with a shortest path to each."""

    def __init__(self, machine: PythonMachine, most_states: int | None) -> None:
        self._machine = machine
        self._most_states = most_states or _STATES
        self._parents: dict[State, State | None] = dict.fromkeys(machine.initial()[0])
        #: Why some reachable states may be missing.
        self.gap = "wide values were only sampled" if machine.is_sampled else ""

    def expand_all(self) -> Iterator[Expansion]:
        """Yield the steps from each state."""
        waiting = deque(self._parents)
        while waiting:
            poll()
            if len(self._parents) > self._most_states:
                self.gap = Stop(Cause.STATE_LIMIT, self._most_states)
                return
            state = waiting.popleft()
            if not is_within(self._machine, state):
                continue

            expansion = expand(self._machine, state)
            if self._machine.error in expansion.violated:
                self.gap = CUT_OFF
            for successor in expansion.successors:
                if successor not in self._parents:
                    self._parents[successor] = state
                    waiting.append(successor)
            yield expansion

    def find_path(self, state: State) -> tuple[State, ...]:
        """Return the states from an initial one to a visited one."""
        path = [state]
        while (parent := self._parents[path[-1]]) is not None:
            path.append(parent)
        return tuple(reversed(path))


def classify_deadlock(system: System, values: dict[str, Value]) -> Kind:
    """Return the kind of a state in which nothing can move."""
    waits = list_waits(system, make_world(system, values))
    places = {name_handler(wait.attempts[0].action.origin) for wait in waits if wait.attempts}
    return Kind(waits=tuple(sorted(places, key=lambda code: (code.span.start, code.text))))


def classify_error(step: TracedStep) -> Kind:
    """Return the kind of a step that has a range error."""
    code = step.error.removeprefix(step.reason).removeprefix(", in ")
    return Kind(name_handler(step.action.origin), Code(code) if code else None)
