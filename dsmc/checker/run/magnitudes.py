"""Takes a run again with small numbers for its wide choices. A hunt tends to find the largest ones.

Later messages carry values that are computed from a choice, so all steps must change together.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from contextlib import suppress

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.types import Value
from dsmc.ir.width import NARROW, has_wide_integer
from dsmc.traces.minimal.budget import Budget, Spent
from dsmc.traces.minimal.goals import Goal
from dsmc.traces.record.following import Follower, Path
from dsmc.traces.record.routine import classify_step
from dsmc.traces.runs.ticks import Wait, group_ticks

#: The search gives up after so many states.
_MOST_STATES = 300


def lower_magnitudes(machine: PythonMachine, number: int, run: Run) -> Run:
    """Return a finite run with steps of the same kinds and smaller numbers, or else the same run."""
    if not (machine.is_sampled and run.states) or run.start is not None:
        return run
    machine.admit(run.path)
    search = _Search(machine, number, run)
    weight = search.weigh(*run.states)
    if weight == 0:
        return run

    first = run.states[0]
    initial = machine.initial()[0]
    smaller_starts = [state for state in initial if search.weigh(state) < search.weigh(first)]
    with suppress(Spent):
        found = search.find_run(smaller_starts) or search.find_run([first])
        if found and search.weigh(*found.states) < weight:
            return found
    return run


class _Search:
    """A depth-first search among the sampled choices for the steps of a run, the smallest first."""

    def __init__(self, machine: PythonMachine, number: int, run: Run) -> None:
        budget = Budget(machine.system, is_sampled=True)
        self._decode = machine.decode
        self._length = run.length
        self._goal = Goal(machine, number, run, budget)
        self._follower = Follower(machine, _identify, budget.step, budget.wait, budget.choose)
        self._steps = group_ticks(self._goal.list_steps(run)[: len(run.states) - 1])
        self._states = [run.states[0], *(step.target for step in self._steps)]

    def weigh(self, *states: State) -> int:
        """Return by how many bits the numbers in some states exceed narrow ones."""
        return sum(_list_sizes([self._decode(state).values() for state in states]))

    def find_run(self, starts: Iterable[State]) -> Run | None:
        """Return the first run from some states that decides the property. Raises `Spent`."""
        smallest_first = sorted(starts, key=self.weigh)
        stack = [(0, Path(state)) for state in reversed(smallest_first)]
        seen: set[tuple[int, State]] = set()
        while stack and len(seen) < _MOST_STATES:
            depth, path = stack.pop()
            if (depth, path.state) in seen:
                continue
            seen.add((depth, path.state))
            if depth < len(self._steps):
                steps = self._list_alike(depth, path.state)
                stack += ((depth + 1, path.extend(step)) for step in reversed(steps))
            else:
                found = self._goal.complete(path.list_states())
                if found and found.length == self._length:
                    return found
        return None

    def _list_alike(self, depth: int, state: State) -> list[TracedStep]:
        """Return the steps from a state that are of the same kind as one of the run."""
        original = self._steps[depth]
        if isinstance(original, Wait):
            return self._follower.wait(original.schedule, state)
        kind = self._classify(self._states[depth], original)
        steps = self._follower.repeat(state, original.action.name, _identify(original))
        alike = (step for step in steps if self._classify(state, step) == kind)
        return sorted(alike, key=lambda step: self.weigh(step.target))

    def _classify(self, state: State, step: TracedStep) -> Hashable:
        return classify_step(step, self._decode(state), self._decode(step.target))


def _identify(step: TracedStep) -> Hashable:
    """Return the arguments of a step that must stay the same."""
    return tuple(value for _, value, of in step.labels if not has_wide_integer(of))


def _list_sizes(value: Value) -> Iterator[int]:
    if isinstance(value, int):
        yield (abs(value) // NARROW).bit_length()
    else:
        for part in value:
            yield from _list_sizes(part)
