"""A symbolic machine that records which outcomes each comparison of the spec can have.

`--explain-pruning` lists the branches that the symbolic search never had to take. Example: after
`require amount <= 10`, the comparison `amount > 20` cannot be true, so that outcome is *pruned*.

A *site* is a comparison or a range check in the source. Each time that one is evaluated, the machine first
runs it aside, in a *trial*, to see which outcomes the constraints of the current path allow.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from dsmc.backends.symbolic.expressions import Expressions
from dsmc.backends.symbolic.machine import SymbolicMachine, Test, Values
from dsmc.backends.symbolic.paths import (
    Condition,
    Explorer,
    Path,
    Pruner,
    UnsupportedError,
)
from dsmc.checker.details.pruning import PrunedSide
from dsmc.checker.explanations.pruning.examples import (
    Named,
    name_integers,
    name_operands,
    name_variable,
    write_example,
)
from dsmc.checker.explanations.pruning.sites import RecordingExpressions, Site, find_comparisons
from dsmc.frontend.project import Job
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import written
from dsmc.ir.ops import RangeError
from dsmc.ir.system import System
from dsmc.ir.types import Value
from dsmc.smt.linear.constraints import Constraint


class _Tally:
    """The evaluations of one site. The keys of the dictionaries are impossible outcomes."""

    def __init__(self) -> None:
        self.evaluations = 0
        self.possible: set[bool] = set()
        self.pruned = defaultdict[bool, Counter[Pruner]](Counter)
        self.examples: dict[bool, tuple[str, ...]] = {}


class ConditionLog:
    """The evaluations of one search, which may use several machines."""

    def __init__(self, job: Job) -> None:
        self.comparisons = find_comparisons(job)
        self.tallies = defaultdict[Site, _Tally](_Tally)

    def add_possible(self, other: ConditionLog) -> None:
        """Mark the outcomes that another search has seen as possible, without counting its evaluations.

        They are then no longer reported as impossible every time.
        """
        for site, tally in self.tallies.items():
            tally.possible |= other.tallies[site].possible

    def list_sides(self) -> tuple[PrunedSide, ...]:
        """Return each outcome of a comparison that was impossible at least once, in source order."""
        sides = []
        for site, tally in self.tallies.items():
            for outcome, counts in tally.pruned.items():
                side = PrunedSide(
                    span=site.span,
                    range=t.show(site.range) if site.range else "",
                    outcome=outcome,
                    by_z3=counts[Pruner.Z3],
                    by_intervals=counts[Pruner.INTERVALS],
                    evaluations=tally.evaluations,
                    every_time=outcome not in tally.possible,
                    example=tally.examples[outcome],
                )
                sides.append(side)
        sides.sort(key=lambda side: (side.span.source.name, side.span.start, side.outcome))
        return tuple(sides)


class _Trial(NamedTuple):
    """The outcomes that a site can have, the branches that were pruned in it, and the values it has read."""

    outcomes: set[bool]
    pruned: Counter[Pruner]
    operands: list[tuple[x.Expr, Value]]


class RecordingMachine(SymbolicMachine):
    """Takes the same steps as its base class, and enters each evaluation of a site in a log."""

    def __init__(self, log: ConditionLog, system: System, explorer: Explorer, narrow: int) -> None:
        self._log = log
        super().__init__(system, explorer, narrow)
        #: What the running trial has read. None outside a trial.
        self._operands: list[tuple[x.Expr, Value]] | None = None
        #: The state in which the running code began, and the variables that it may have changed since.
        self._state: Values = ()
        self._assigned: frozenset[str] = frozenset()

    def _make_expressions(self, observe: Callable[..., int]) -> Expressions:
        """Use a code generator that wraps each comparison in a call of `record`."""
        return RecordingExpressions(self, observe, self._log.comparisons, self)

    def list_steps(self, action: int, state: Values, condition: Condition) -> list[Path]:
        """List an action's steps as usual, but remember the state, for the names in the examples."""
        self._state = state
        self._assigned = s.assigned(self.system.actions[action].body)
        return super().list_steps(action, state, condition)

    def compile_test(self, expr: x.Expr) -> Test:
        """Compile a condition as usual, but let it remember the state in which it runs, for the examples."""
        test = super().compile_test(expr)

        def run(state: Values, condition: Condition, before: Values | None = None) -> list[Path]:
            self._state = state
            self._assigned = frozenset()
            return test(state, condition, before)

        return run

    def record(self, site: Site, code: Callable[[], Value]) -> Value:
        """Evaluate a comparison for the generated code, after logging which outcomes it can have here.

        Nothing is logged within a trial, or while the explorer repeats the start of a path that it has seen.
        """
        is_in_trial = self._operands is not None
        if not (is_in_trial or self.explorer.is_repeating):
            self._log_evaluation(site, code)
        return code()

    def note(self, operand: x.Expr, value: Value) -> Value:
        """Remember a value for the example of the site that is being tried."""
        if self._operands is not None:
            self._operands.append((operand, value))
        return value

    def _log_evaluation(self, site: Site, code: Callable[[], Value]) -> None:
        """Try a comparison under the current path's constraints, and log the outcomes that it can have.

        If one is impossible for the first time, also store an example: the constraints that exclude it.
        """
        trial = self._run_trial(site, code, self.explorer.condition.constraints)
        tally = self._log.tallies[site]
        tally.evaluations += 1
        tally.possible |= trial.outcomes
        if len(trial.outcomes) != 1 or not trial.pruned:
            return

        (impossible,) = {True, False} - trial.outcomes
        pruner = Pruner.Z3 if trial.pruned[Pruner.Z3] else Pruner.INTERVALS
        counts_by_pruner = tally.pruned[impossible]
        counts_by_pruner[pruner] += 1
        # An example that needed Z3 says more than a pair of bounds does.
        is_first_by_z3 = pruner is Pruner.Z3 and counts_by_pruner[pruner] == 1
        if is_first_by_z3 or impossible not in tally.examples:
            core = self._find_core(site, code, impossible)
            operands = name_operands(trial.operands, self.explorer.condition.fresh)
            tally.examples[impossible] = write_example(core, operands, self._name_context())

    def _run_trial(
        self, site: Site, code: Callable[[], Value], assumed: Sequence[Constraint]
    ) -> _Trial:
        """Find the outcomes that a comparison can have under the `assumed` constraints.

        It is explored aside, so the current path does not change.
        """
        condition = Condition(tuple(assumed), self.explorer.condition.fresh)
        operands = self._operands = []  # `note` fills this while the code runs
        paths, pruned = self.explorer.explore_aside(condition, lambda: site.judge(code()))
        self._operands = None

        outcomes: set[bool] = set()
        for path in paths:
            if isinstance(path.result, UnsupportedError):
                outcomes |= {True, False}  # neither has been excluded
            elif not isinstance(path.result, RangeError):
                outcomes.add(path.result)
        return _Trial(outcomes, pruned, operands)

    def _find_core(
        self, site: Site, code: Callable[[], Value], impossible: bool
    ) -> list[Constraint]:
        """Return a minimal subset of the current path's constraints that still makes an outcome impossible.

        Each constraint is dropped in turn, and stays out if the outcome is still excluded. The oldest are
        tried last, because the later ones often only repeat the condition.
        """
        core = list(dict.fromkeys(self.explorer.condition.constraints))
        for candidate in core[::-1]:
            others = [constraint for constraint in core if constraint != candidate]
            if impossible not in self._run_trial(site, code, others).outcomes:
                core = others
        return core

    def _name_context(self) -> Iterator[Named]:
        """Yield each integer among the step's choices and in the state, with its name in the spec.

        An example uses these for its unknowns. A variable that the step may have assigned is called `old(…)`.
        """
        for chosen in self.explorer.chosen:
            yield from name_integers(written(chosen.name), chosen.type, chosen.value)
        for variable, value in zip(self.system.variables, self._state, strict=False):
            is_stale = variable.name in self._assigned and variable.name not in self.system.channels
            for named in name_variable(variable, value):
                yield named._replace(name=f"old({named.name})") if is_stale else named
