"""Finds the step after which a deadlock, or a violation at rest or of liveness, is unavoidable.

Going backwards through the run, a search without further faults looks for an escape from each state.
The step that leaves the last state with an escape is the point of no return.
"""

from __future__ import annotations

import enum
from collections.abc import Callable, Iterator
from functools import partial

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import poll
from dsmc.base.work import measure_work
from dsmc.engine.judge import Expansion, expand, is_within
from dsmc.engine.machine import State
from dsmc.frontend.lower.faults.unforced import separate_inner_faults
from dsmc.ir import system as y
from dsmc.ir.ops import RangeError
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.minimal import SOLVING, weigh_state
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import TurningPoint

#: The transitions that all searches for one trace may take. Beyond them no step is marked.
TRANSITIONS = 10_000


class _UndecidedError(Exception):
    """The budget, the state constraint, a range error or a wide choice keeps a search from being complete."""


def find_turning_point(
    trace: TraceData, machine: PythonMachine, property_number: int, replays: Replays
) -> TurningPoint | None:
    """Return the point of no return of a trace, if the searches prove one."""
    prop = machine.system.properties[property_number]
    separated = separate_inner_faults(machine.system)
    if separated is not machine.system:
        machine = machine.for_system(separated)
    states = replays.states
    goal = replays.continuation.goal
    if isinstance(prop, y.Temporal):
        assert trace.loop is not None
        if goal is None:
            return None
        search = _Search(machine, partial(_judge_goal, replays), cycles_escape=False)
        states = states[: trace.loop + 1]
    else:
        search = _Search(machine, partial(_judge_end, prop, property_number), cycles_escape=True)

    try:
        backwards = reversed(range(len(states)))
        last_chance = next((number for number in backwards if search.escapes(states[number])), None)
    except (_UndecidedError, RangeError):
        return None
    if last_chance is None or last_chance == len(states) - 1:
        return None
    return TurningPoint(last_chance + 1, goal.text if goal else "", search.has_ignored_faults)


class _Prospect(enum.Enum):
    """What a state means for the search for an escape."""

    ESCAPE = enum.auto()
    VIOLATION = enum.auto()
    OPEN = enum.auto()


def _judge_goal(replays: Replays, expansion: Expansion) -> _Prospect:
    """A run escapes a violation of liveness when the awaited condition is true."""
    return (
        _Prospect.ESCAPE if replays.continuation.reaches_goal(expansion.state) else _Prospect.OPEN
    )


def _judge_end(prop: y.Property, property_number: int, expansion: Expansion) -> _Prospect:
    """A run escapes a deadlock or a violation at rest when it ends without one."""
    if list(expansion.judge_end(lambda number: number == property_number)):
        return _Prospect.VIOLATION
    count = expansion.work if isinstance(prop, y.Quiescent) else expansion.faultless
    has_ended = all(successor == expansion.state for successor in expansion.successors[:count])
    return _Prospect.ESCAPE if has_ended else _Prospect.OPEN


class _Search:
    """A depth-first search for an escape, along steps without faults."""

    def __init__(
        self,
        machine: PythonMachine,
        judge: Callable[[Expansion], _Prospect],
        *,
        cycles_escape: bool,
    ) -> None:
        self._machine = machine
        self._judge = judge
        self._cycles_escape = cycles_escape
        self._seen: set[State] = set()
        self._transitions_left = TRANSITIONS
        self._work_limit = measure_work() + SOLVING
        #: Whether a fault is enabled in a state from which no escape was found.
        self.has_ignored_faults = False

    def escapes(self, start: State) -> bool:
        """Is there an escape from a state? Earlier calls must have found none."""
        has_faults = False
        passed = []
        path: dict[State, None] = {}
        stack: list[Iterator[State]] = [iter([start])]
        while stack:
            state = next(stack[-1], None)
            if state is None:
                stack.pop()
                if path:
                    path.popitem()
            elif state in path and self._cycles_escape:
                return True
            elif state not in self._seen:
                expansion = self._expand(state)
                prospect = self._judge(expansion)
                if prospect is _Prospect.ESCAPE:
                    return True
                successors = expansion.successors[: expansion.faultless]
                has_faults |= not set(successors).issuperset(expansion.successors)
                if prospect is _Prospect.OPEN:
                    passed.append(state)
                    path[state] = None
                    stack.append(iter([target for target in successors if target != state]))

        if not all(map(self._machine.has_all_steps, passed)):
            raise _UndecidedError
        self.has_ignored_faults |= has_faults
        return False

    def _expand(self, state: State) -> Expansion:
        """Return the successors of a state, and charge them to the budget. Raises `_UndecidedError`."""
        poll()
        self._seen.add(state)
        machine = self._machine
        expansion = expand(machine, state)
        self._transitions_left -= (len(expansion.successors) + 1) * weigh_state(machine, state)
        is_cut_off = machine.error in expansion.violated or not is_within(machine, state)
        if is_cut_off or self._transitions_left < 0 or measure_work() > self._work_limit:
            raise _UndecidedError
        return expansion
