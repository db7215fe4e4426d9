"""What a run has to show: that it decides its property, as the first one did."""

from __future__ import annotations

from typing import Protocol, TypeAlias

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.system import Temporal
from dsmc.traces.minimal.budget import Budget
from dsmc.traces.runs.steps import steps_of
from dsmc.traces.runs.validate import decides

Path: TypeAlias = tuple[State, ...]


class Goal(Protocol):
    """Knows which part of a run may be another one, and when that does."""

    def steps(self, run: Run) -> list[TracedStep]:
        """The steps by which runs are compared. Raises `ReplayError` if it is no run."""

    def body(self, steps: list[TracedStep]) -> list[TracedStep]:
        """Those that may be others; what comes after them is found again."""

    def run(self, path: Path) -> Run | None:
        """The run along a path, if it shows what it has to."""


def goal_of(machine: PythonMachine, number: int, run: Run, budget: Budget) -> Goal:
    """What a run shows that decides the property of that number."""
    if isinstance(machine.system.properties[number], Temporal):
        return _Lasso(machine, number, run)
    return _Decided(machine, number, budget, in_step=run.in_step)


class _Decided:
    """The property is decided where the run ends, or by a step from there."""

    def __init__(
        self, machine: PythonMachine, number: int, budget: Budget, *, in_step: bool
    ) -> None:
        self._machine, self._number, self._budget = machine, number, budget
        self._in_step = in_step

    def steps(self, run: Run) -> list[TracedStep]:
        return steps_of(self._machine, self._machine.system.properties[self._number], run)

    def body(self, steps: list[TracedStep]) -> list[TracedStep]:
        return steps[:-1] if self._in_step else steps

    def run(self, path: Path) -> Run | None:
        self._budget.expand()
        if self._number in self._machine.step_deciders:
            run = self._by_step(path)
        else:
            run = Run(path, in_step=self._in_step)
        return run if run and decides(self._machine, self._number, run) else None

    def _by_step(self, path: Path) -> Run | None:
        steps = expand(self._machine, path[-1]).judge_steps(lambda n: n == self._number)
        return next((Run(path, in_step=True, target=target) for _, target in steps), None)


class _Lasso:
    """The way into the round may be another one: whether the run is fair, the round alone decides."""

    def __init__(self, machine: PythonMachine, number: int, run: Run) -> None:
        assert run.start is not None
        self._machine, self._number, self._run = machine, number, run
        self._start = run.start

    def steps(self, run: Run) -> list[TracedStep]:
        assert run.start is not None
        return steps_of(self._machine, self._machine.system.properties[self._number], run)[
            : run.start
        ]

    def body(self, steps: list[TracedStep]) -> list[TracedStep]:
        return steps

    def run(self, path: Path) -> Run | None:
        if path[-1] != self._run.states[self._start]:
            return None
        start = len(path) - 1
        round_ = self._run.states[self._start + 1 :]
        owed = self._run.owed[self._start :]
        run = replace(
            self._run, states=(*path, *round_), start=start, owed=((None,) * start + owed)
        )
        if not decides(self._machine, self._number, run):
            return None
        return replace(run, owed=(*(step.owed for step in self.steps(run)), *owed))
