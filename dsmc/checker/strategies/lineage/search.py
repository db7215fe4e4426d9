"""The search: the smallest set of faults that cuts all supports so far is tried, until there is none."""

from __future__ import annotations

from dsmc.base.frozen import Frozen
from dsmc.checker.strategies.lineage.gates import Fault, Run
from dsmc.checker.strategies.lineage.good import Good
from dsmc.checker.strategies.lineage.judging import Judge
from dsmc.checker.strategies.lineage.schedule import Schedule
from dsmc.checker.strategies.lineage.static import Static
from dsmc.checker.strategies.lineage.supports import Learned, Supports
from dsmc.checker.strategies.lineage.telling import Teller
from dsmc.engine import outcome
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.system import Purpose
from dsmc.smt.cuts import Cuts
from dsmc.smt.monotone import Formulas
from dsmc.smt.solving import Clock


class Found(Frozen):
    """What was found of a property from an initial state: the run that breaks it (None: there is none by
    the schedule), how many runs were taken, how many of them came to rest, and the faults of the last.
    """

    run: outcome.Run | None
    runs: int
    at_rest: int = 0
    faults: frozenset[Fault] = frozenset()


class Search:
    """Looks for sets of faults that break properties; runs are taken once for all of these."""

    def __init__(self, schedule: Schedule, clock: Clock) -> None:
        self._schedule = schedule
        self._clock = clock
        self._static = Static(schedule.slots)
        self._teller = Teller(schedule.system, schedule.slots)
        self._runs: dict[tuple[State, frozenset[Fault]], Run] = {}
        self._limits = limits(schedule)

    @property
    def runs(self) -> int:
        """How many different runs were taken."""
        return len(self._runs)

    @property
    def steps(self) -> int:
        """How many steps, but for faults, these took."""
        gates = (gate for run in self._runs.values() for gate in run.gates)
        return sum(gate.step is not None and gate.fault is None for gate in gates)

    def look(self, number: int, first: State) -> Found:
        """Look for faults that break the property of that number, from an initial state. Raises `GaveUp`."""
        judge = Judge(self._schedule, number)
        learned = Learned(self._schedule.slots, self._static, self._teller)
        cuts = Cuts(learned.formulas, self._clock)
        faults: frozenset[Fault] | None = frozenset()
        count = rests = 0
        while faults is not None:
            run = self._run(first, faults)
            count, rests = count + 1, rests + judge.is_at_rest(run)
            broken = judge.broken(run)
            if broken is not None:
                return Found(broken, count, rests, faults)
            cuts.add(self._support(judge, run, learned))
            faults = cuts.smallest(self._groups(learned.formulas))
        return Found(None, count, rests)

    def _run(self, first: State, faults: frozenset[Fault]) -> Run:
        self._clock.left()
        key = (first, faults)
        if key not in self._runs:
            self._runs[key] = self._schedule.run(first, faults)
        return self._runs[key]

    def _support(self, judge: Judge, run: Run, learned: Learned) -> int:
        """Why the run is good. It is true of its own faults: so no set of faults is tried twice."""
        supports = Supports(run, learned)
        support = Good(self._schedule, judge.prop, supports).support()
        supports.learn()
        assert learned.formulas.is_true(support, run.faults), (
            "a run is not supported by its own faults"
        )
        return support

    def _groups(self, formulas: Formulas[Fault]) -> list[tuple[int, list[Fault]]]:
        """The faults that are known so far, by what they are counted by, and how many there may be."""
        found: dict[str, list[Fault]] = {}
        for fault in formulas.atoms:
            for budget in self._limits.budgets[fault.action]:
                found.setdefault(budget, []).append(fault)
        return [(self._limits.most[budget], faults) for budget, faults in found.items()]


class Limits(Frozen):
    """How many faults there may be: what the faults of each action are counted by, and the most of it."""

    budgets: dict[str, tuple[str, ...]]
    most: dict[str, int]


def limits(schedule: Schedule) -> Limits:
    """What the spec says of how many faults there may be."""
    most = {
        v.name: v.type.high for v in schedule.system.variables
        if v.purpose is Purpose.BUDGET and isinstance(v.type, t.Int)
    }  # fmt: skip
    budgets = {
        action.name: tuple(dict.fromkeys(
            part.name for part in x.find_all(action.guard, x.Global) if part.name in most
        ))
        for action in schedule.faults
    }  # fmt: skip
    return Limits(budgets, most)
