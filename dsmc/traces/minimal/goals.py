"""What a run has to show: that it decides its property, as the first one did."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.traces.minimal.budget import Budget
from dsmc.traces.runs.steps import steps_of
from dsmc.traces.runs.validate import decides


class Goal:
    """Completes the paths that decide a property as the `original` run does.

    Of a lasso only the stem may change, since the cycle alone decides whether the run is fair.
    """

    def __init__(self, machine: PythonMachine, number: int, original: Run, budget: Budget) -> None:
        self._machine, self._number, self._budget = machine, number, budget
        self._original, self._prop = original, machine.system.properties[number]

    def list_steps(self, run: Run) -> list[TracedStep]:
        """Return the steps by which runs are compared. Raises `ReplayError` if it is no run."""
        return steps_of(self._machine, self._prop, run)[: run.start]

    def complete(self, path: tuple[State, ...]) -> Run | None:
        """Return the run along a path, with its deciding step or cycle, if it decides the property."""
        if self._original.start is not None:
            return self._add_cycle(path, self._original.start)
        self._budget.expand(self._machine, path[-1])
        run: Run | None = Run(path, in_step=self._original.in_step)
        if self._number in self._machine.step_deciders:
            steps = expand(self._machine, path[-1]).judge_steps(lambda n: n == self._number)
            run = next((Run(path, in_step=True, target=target) for _, target in steps), None)
        return run if run and decides(self._machine, self._number, run) else None

    def _add_cycle(self, stem: tuple[State, ...], old_start: int) -> Run | None:
        first, *cycle = self._original.states[old_start:]
        if stem[-1] != first:
            return None
        start = len(stem) - 1
        # A lasso need not record its fairness constraints, but a shorter list would cut off its cycle.
        owed = self._original.owed[old_start:] or (None,) * len(cycle)
        run = replace(
            self._original, states=(*stem, *cycle), start=start, owed=(None,) * start + owed
        )
        if not decides(self._machine, self._number, run):
            return None
        return replace(run, owed=(*(step.owed for step in self.list_steps(run)), *owed))
