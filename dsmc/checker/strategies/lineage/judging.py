"""What runs of rounds decide of a property."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.worlds import make_world
from dsmc.checker.strategies.lineage.gates import Run
from dsmc.checker.strategies.lineage.schedule import Schedule
from dsmc.engine import outcome
from dsmc.engine.judge import expand
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import RangeError


def is_judged(prop: y.Property) -> bool:
    """Do runs of rounds decide it?"""
    if y.is_never_stuck(prop):
        return False
    return isinstance(prop, y.Invariant | y.Quiescent) or goal(prop) is not None


def goal(prop: y.Property) -> x.Expr | None:
    """What has to become true some time, if that is what a property says."""
    match prop:
        case y.Temporal(_, "eventually", f.Eventually(f.Now(e))):
            return e
        case _:
            return None


class Judge:
    """Judges runs by one property."""

    def __init__(self, schedule: Schedule, number: int) -> None:
        self._schedule = schedule
        self._machine: PythonMachine = schedule.machine
        self.number = number
        self.prop = schedule.system.properties[number]
        assert is_judged(self.prop)

    # ------------------------------------------------------------ verdicts

    def broken(self, run: Run) -> outcome.Run | None:
        """The run, if it breaks the property, up to where it does."""
        match self.prop:
            case y.Invariant():
                index = self._machine.state_deciders[self.number](run.states)
                return None if index < 0 else outcome.Run(run.states[: index + 1])
            case y.Quiescent():
                bad = self._machine.rest_deciders[self.number]
                last = run.states[-1]
                return outcome.Run(run.states) if self.is_at_rest(run) and bad(last) else None
            case y.Temporal():
                never = self.is_at_rest(run) and not any(self._reached(run))
                return self._for_ever(run) if never else None
            case _:
                raise AssertionError(self.prop)

    def _for_ever(self, run: Run) -> outcome.Run:
        """It stays where it is."""
        return outcome.Run(run.states, start=len(run.states) - 1)

    def _reached(self, run: Run) -> Iterator[bool]:
        """Is the goal true, in each state?"""
        wanted = goal(self.prop)
        assert wanted is not None
        for values in run.values:
            try:
                yield bool(evaluate(wanted, make_world(self._schedule.system, values)))
            except RangeError:
                yield False

    def is_at_rest(self, run: Run) -> bool:
        """Is there no work left in the end?"""
        return expand(self._machine, run.states[-1]).is_quiescent
