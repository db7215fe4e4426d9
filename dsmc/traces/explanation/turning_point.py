"""Finds the step after which a deadlock, or a violation at rest or of liveness, is unavoidable.

Going backwards through the run, a search without further faults looks for an escape from each state.
The step that leaves the last state with an escape is the decisive one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import poll
from dsmc.base.work import measure_work
from dsmc.engine.judge import Expansion, expand, is_within
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.ops import RangeError
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.minimal.budget import SOLVING, weigh_state
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import TurningPoint

#: The transitions that all searches for one trace may take. Beyond them no step is marked.
TRANSITIONS = 10_000


class _UndecidedError(Exception):
    """The budget, the state constraint, a range error or a wide choice keeps a search from being complete."""


def find_turning_point(
    trace: TraceData, machine: PythonMachine, number: int, replays: Replays
) -> TurningPoint | None:
    """Return the decisive step of a trace, if the searches prove one."""
    prop = machine.system.properties[number]
    states, goal = replays.states, replays.continuation.goal
    if isinstance(prop, y.Temporal):
        assert trace.loop is not None
        if goal is None:
            return None

        def reaches_goal(found: Expansion) -> bool | None:
            return replays.continuation.reaches_goal(found.state) or None

        search = _Search(machine, reaches_goal, cycles_escape=False)
        states = states[: trace.loop + 1]
    else:

        def ends_well(found: Expansion) -> bool | None:
            if list(found.judge_end(number.__eq__)):
                return False
            count = found.work if isinstance(prop, y.Quiescent) else found.faultless
            return set(found.successors[:count]) <= {found.state} or None

        search = _Search(machine, ends_well, cycles_escape=True)
    try:
        last = next((n for n in reversed(range(len(states))) if search.escapes(states[n])), None)
    except (_UndecidedError, RangeError):
        return None
    if last is None or last == len(states) - 1:
        return None
    return TurningPoint(last + 1, goal.text if goal else "", search.has_ignored_faults)


class _Search:
    """A depth-first search for an escape. `judge` says whether a state is one, or None to go on."""

    def __init__(
        self,
        machine: PythonMachine,
        judge: Callable[[Expansion], bool | None],
        *,
        cycles_escape: bool,
    ) -> None:
        self._machine, self._judge, self._cycles_escape = machine, judge, cycles_escape
        self._seen: set[State] = set()
        self._left, self._last_work = TRANSITIONS, measure_work() + SOLVING
        #: Whether a fault is enabled in a state from which no escape was found.
        self.has_ignored_faults = False

    def escapes(self, start: State) -> bool:
        """Is there an escape from a state? Earlier calls must have found none."""
        has_faults, passed = False, []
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
                found = self._expand(state)
                if verdict := self._judge(found):
                    return True
                has_faults |= found.faultless < len(found.successors)
                onward = found.successors[: found.faultless] if verdict is None else []
                passed += [state] if verdict is None else []
                path[state] = None
                stack.append(iter([one for one in onward if one != state]))
        if not all(map(self._machine.has_all_steps, passed)):
            raise _UndecidedError
        self.has_ignored_faults |= has_faults
        return False

    def _expand(self, state: State) -> Expansion:
        poll()
        self._seen.add(state)
        found = expand(self._machine, state)
        self._left -= (len(found.successors) + 1) * weigh_state(self._machine, state)
        is_cut_off = self._machine.error in found.violated or not is_within(self._machine, state)
        if is_cut_off or self._left < 0 or measure_work() > self._last_work:
            raise _UndecidedError
        return found
