"""Smaller runs that show the same: small passes under one order, each result verified by replay.

The order is in `order.py`: faults, then steps, then choices. A pass proposes lists of acts; the
reference takes them (`attempts.py`), and what does not show the same is no candidate (`goals.py`).
At the end, `arrangement.py` orders the independent steps for the reader.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import TypeAlias
from weakref import WeakKeyDictionary

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen
from dsmc.base.limits import LimitReached, no_overtime
from dsmc.engine.outcome import Run
from dsmc.traces.minimal.arrangement import arrange_steps
from dsmc.traces.minimal.attempts import Attempts, Candidate
from dsmc.traces.minimal.budget import SPENT, Budget, Spent
from dsmc.traces.minimal.faults import crash_between_steps, fewer_faults
from dsmc.traces.minimal.goals import goal_of
from dsmc.traces.minimal.steps import fewer_steps
from dsmc.traces.minimal.switches import fewer_switches
from dsmc.traces.minimal.values import smaller_values

Pass: TypeAlias = Callable[[Attempts, Candidate], Candidate]
#: What leaves out most at once comes first.
PASSES: tuple[Pass, ...] = (
    fewer_faults,
    fewer_steps,
    crash_between_steps,
    fewer_switches,
    smaller_values,
)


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
        known[number, run, effort] = _minimise(machine, number, run, effort)
    return known[number, run, effort]


def _minimise(machine: PythonMachine, number: int, run: Run, effort: int) -> Minimal:
    prop = machine.system.properties[number]
    budget = Budget(machine.system, effort, is_sampled=machine.is_sampled)
    attempts = Attempts(machine, prop, goal_of(machine, number, run, budget), budget)
    first = attempts.found(run)
    spent = _passed(attempts, first)
    best = attempts.best
    return Minimal(run if best is first else best.run, spent)


def minimise_in_time(machine: PythonMachine, number: int, run: Run) -> tuple[Run, str]:
    """Minimise a run without overtime. Return it with a note if minimisation stopped early."""
    try:
        with no_overtime():
            smaller = minimal(machine, number, run)
    except LimitReached as limit:
        return run, f"minimisation stopped: {limit}"
    return smaller.run, SPENT if smaller.spent else ""


def _passed(attempts: Attempts, best: Candidate) -> bool:
    """Take all passes until none of them finds anything; was the budget spent before?"""
    try:
        while True:
            before = best
            for one in PASSES:
                best = one(attempts, best)
            if best is before:
                break
    except Spent:
        return True
    with suppress(Spent):  # the run is minimal in any order
        arrange_steps(attempts, best)
    return False
