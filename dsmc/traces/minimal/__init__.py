"""Smaller runs that show the same: small passes under one order, each result verified by replay.

The order is in `order.py`: faults, then steps, then choices. A pass proposes lists of acts; the
reference takes them (`attempts.py`), and what does not show the same is no candidate (`goals.py`).
At the end, `arrangement.py` and `gathering.py` order the independent steps for the reader.
"""

from __future__ import annotations

from contextlib import suppress
from weakref import WeakKeyDictionary

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.defects import contain_defect
from dsmc.base.frozen import Frozen
from dsmc.base.limits import LimitReached, no_overtime
from dsmc.engine.outcome import Run
from dsmc.traces.minimal.arrangement import arrange_steps
from dsmc.traces.minimal.attempts import Attempts
from dsmc.traces.minimal.budget import FOLLOWED, SPENT, Budget, Spent
from dsmc.traces.minimal.ddmin import remove_acts
from dsmc.traces.minimal.faults import list_plain_crashes
from dsmc.traces.minimal.gathering import gather_handlers
from dsmc.traces.minimal.switches import list_regroupings
from dsmc.traces.minimal.values import list_smaller_values
from dsmc.traces.runs.steps import ReplayError


class Minimal(Frozen):
    """A run that no pass makes smaller; or, if the budget was `spent`, the smallest that was found."""

    run: Run
    spent: bool = False


#: A run that was minimised for its announcement is not minimised again for the report.
_known: WeakKeyDictionary[PythonMachine, dict[tuple[int, Run, int], Minimal]] = WeakKeyDictionary()


def minimal(machine: PythonMachine, number: int, run: Run, effort: int = 1) -> Minimal:
    """A run that decides the property as this one does, and is none larger. The same one, if no pass
    finds a smaller one. `effort` multiplies the budget. Raises `ReplayError` if this is no run.
    """
    if not run.states or not run.length:
        return Minimal(run)
    machine.admit(run.path)
    known = _known.setdefault(machine, {})
    if (number, run, effort) not in known:
        smallest = Minimal(run)
        with contain_defect("minimisation", ReplayError):
            smallest = _minimise(machine, number, run, effort)
        known[number, run, effort] = smallest
    return known[number, run, effort]


def _minimise(machine: PythonMachine, number: int, run: Run, effort: int) -> Minimal:
    budget = Budget(machine.system, effort, is_sampled=machine.is_sampled)
    attempts = Attempts(machine, number, run, budget)
    first, is_spent = attempts.best, True
    if effort > 1 and len(first.acts) ** 2 > effort * FOLLOWED:
        return Minimal(run, is_spent)  # even this budget cannot try the run without each act
    with suppress(Spent):
        _run_passes(attempts)
        is_spent = False  # the run is minimal in any order
        arrange_steps(attempts)
        gather_handlers(attempts)
    return Minimal(run if attempts.best is first else attempts.best.run, is_spent)


def minimise_in_time(machine: PythonMachine, number: int, run: Run) -> tuple[Run, str]:
    """Minimise a run without overtime. Return it with a note if minimisation stopped early."""
    try:
        with no_overtime():
            smaller = minimal(machine, number, run)
    except LimitReached as limit:
        return run, f"minimisation stopped: {limit}"
    return smaller.run, SPENT if smaller.spent else ""


def _run_passes(attempts: Attempts) -> None:
    """Repeat all passes until none finds a smaller run. Those that remove most come first."""
    before = None
    while attempts.best is not before:
        before = attempts.best
        remove_acts(attempts, lambda act: bool(act.fault))
        remove_acts(attempts, lambda _: True)
        attempts.try_each(list_plain_crashes(attempts.machine.system, attempts.best.acts))
        while attempts.try_each(list_regroupings(attempts.best.acts)):
            pass
        while attempts.try_each(list_smaller_values(attempts)):
            pass
