"""Plans runs in which a comparison of wide values is at its boundary, or just below or above it.

Each finished run is executed with unknowns for its wide choices. For a boundary that no run has met, Z3
then finds other values with which the same steps lead there, however long ago those values were chosen.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.symbolic.paths import Choice
from dsmc.drive.concolic import (
    Comparison,
    ConcolicTracer,
    Prefix,
    Site,
    TracedComparisons,
    make_concrete,
)
from dsmc.drive.cues import ChosenValue, Cue
from dsmc.engine.machine import State
from dsmc.smt.linear.constraints import (
    EQUAL,
    Constraint,
    Linear,
    constrain,
    name_unknown,
    select_connected,
    unpack_form,
)
from dsmc.smt.linear.solver import LinearSolver, OpenQueryError

#: How many runs should meet a goal. An error there may show only in some continuations.
_HITS = 2
#: The most runs that are planned for one goal.
_MOST_PLANS = 4
#: How many runs may turn out to have no values for a goal, for each number of unknowns compared.
_MOST_FAILURES = 24
#: Comparisons of more unknowns than this share that count.
_MANY_UNKNOWNS = 4
#: The solver's work for a query with products.
_PRODUCT_WORK = 0.05


class _Goal(NamedTuple):
    """A comparison, with operands that are equal (`side` is 0) or as close as possible (-1 or 1).

    A goal with a `path` must be met in a step that takes this path, since others may ignore the result.
    Its oldest unknown must then come from a step with the path `origin`, such as a lease's last renewal.
    A division has a goal for each outcome of the next `tests` of its quotient, since a cap may hide it.
    """

    site: Site
    side: int
    #: Whether the operands depend on several choices, such as a balance after an earlier request.
    is_combined: bool
    path: int | None = None
    origin: int | None = None
    tests: frozenset[tuple[Site, bool]] = frozenset()


class _Lead(NamedTuple):
    """The beginning of a run that would meet a goal if its values satisfied the `target`."""

    prefix: Prefix
    target: Constraint

    @property
    def size(self) -> int:
        """The number of unknowns in the target, up to `_MANY_UNKNOWNS`."""
        return min(len(self.target.form), _MANY_UNKNOWNS)


class _Opportunity(NamedTuple):
    """A goal that a run comes across, how the run could meet it, and whether it already does."""

    goal: _Goal
    lead: _Lead
    is_met: bool


class _Step(NamedTuple):
    """The comparisons of a step. The initialisation and actions that are only tried have no `path`."""

    traced: TracedComparisons
    path: int | None = None


class BoundaryPlanner:
    """Learns from the runs of a machine, and plans the beginnings of further ones."""

    def __init__(self, machine: PythonMachine) -> None:
        self._solver = LinearSolver()
        self._tracer = ConcolicTracer(machine, self._solver)
        actions = machine.system.actions
        self._untaken = {action.name: action for action in actions if not action.origin.fault}
        #: For each goal, how many runs have met it, and how many were planned for it.
        self._hits: Counter[Hashable] = Counter()
        self._plans: Counter[_Goal] = Counter()
        #: For each goal and size, how many leads had no solution.
        self._failures: Counter[tuple[_Goal, int]] = Counter()
        #: For each goal, the leads to try. The last is tried first.
        self._leads: dict[_Goal, list[_Lead]] = {}
        self._unsolved: set[tuple[Constraint, ...]] = set()
        #: The constants with which runs have compared a difference or a sum of unknowns, in order.
        self.distances: dict[int, None] = {}

    def record(
        self,
        first: State,
        steps: Sequence[TracedStep],
        paths: Sequence[int],
        known: int = 0,
        *,
        has_failures: bool = False,
    ) -> dict[Hashable, int]:
        """Note the boundaries that a run has met or missed, apart from those in its first `known` steps.

        Return those that it has met, each with the number of steps that lead there. Plans start from a run
        that `has_failures` only as a last resort.
        """
        run = list(self._trace(first, steps, paths, known))
        self._record_distances(run)

        met: dict[Hashable, int] = {}
        first_leads: dict[tuple[_Goal, int], _Lead] = {}
        for goal, lead, is_met in _list_opportunities(run):
            if is_met:
                length = len(lead.prefix.cues) - 1  # the first cue is the initialisation
                on_any_path = _Goal(goal.site, goal.side, goal.is_combined)
                met[goal] = length
                met[on_any_path] = length
            else:
                first_leads.setdefault((goal, lead.size), lead)

        for (goal, _), lead in first_leads.items():
            self._add_lead(goal, lead, is_last_resort=has_failures)
        self._hits.update(met.keys())
        return met

    def plan_run(self) -> list[Cue]:
        """Return the cues for the start and the first steps of a run, or none if no goal is in reach."""
        rarest_first = sorted(self._leads, key=lambda goal: self._hits[goal] + self._plans[goal])
        for goal in rarest_first:
            while self._leads[goal] and self._is_open(goal):
                lead = self._leads[goal].pop()
                query = _build_query(lead)
                if query in self._unsolved:
                    continue  # runs that are derived from each other often have the same lead
                if values := self._solve(lead, query):
                    self._plans[goal] += 1
                    return [_fill_unknowns(cue, values) for cue in lead.prefix.cues]
                self._failures[goal, lead.size] += 1
                self._unsolved.add(query)
            del self._leads[goal]
        return []

    def _is_open(self, goal: _Goal) -> bool:
        return self._hits[goal] < _HITS and self._plans[goal] < _MOST_PLANS

    def _add_lead(self, goal: _Goal, lead: _Lead, *, is_last_resort: bool) -> None:
        if self._is_open(goal) and self._failures[goal, lead.size] < _MOST_FAILURES:
            others = self._leads.get(goal, [])[-_MOST_FAILURES:]
            self._leads[goal] = [lead, *others] if is_last_resort else [*others, lead]

    def _record_distances(self, run: Sequence[_Step]) -> None:
        """Note constants such as the 30 in `now - granted > 30`."""
        for step in run:
            for comparison in step.traced.comparisons:
                difference = comparison.difference
                if len(difference.form) > 1 and difference.offset and not comparison.is_division:
                    self.distances[abs(difference.offset)] = None

    def _trace(
        self, first: State, steps: Sequence[TracedStep], paths: Sequence[int], known: int
    ) -> Iterator[_Step]:
        """Yield the steps of a run with their comparisons. The first `known` steps get none.

        An action that no run has taken may need other values for its guard, so it is tried in between.
        """
        for step in steps:
            self._untaken.pop(step.action.name, None)
        untaken = self._untaken.values()

        yield _Step(self._tracer.start(first))
        for number, (step, path) in enumerate(zip(steps, paths, strict=True)):
            if number < known:
                yield _Step(self._tracer.take(step)._replace(comparisons=()), path)
            else:
                yield _Step(self._tracer.attempt(untaken))
                yield _Step(self._tracer.take(step), path)
        yield _Step(self._tracer.attempt(untaken))

    def _solve(self, lead: _Lead, facts: Sequence[Constraint]) -> list[int] | None:
        """Return a value for each unknown that meets the target, and changes few choices if possible."""
        old_values = lead.prefix.values
        origins = lead.prefix.condition.origins
        unknowns = sorted({unknown for fact in facts for unknown in unpack_form(fact.form)})
        names = [name_unknown(unknown) for unknown in unknowns]
        choices = [unknown for unknown in unknowns if isinstance(origins[unknown], Choice)]
        in_target = unpack_form(lead.target.form)
        compared = [choice for choice in choices if choice in in_target] or choices

        with suppress(OpenQueryError), self._solver.hurry(_PRODUCT_WORK):
            if not self._solver.is_satisfiable(facts):
                return None
            # Let the latest compared choice change, then all compared ones, then all choices.
            for free in (compared[-1:], compared, choices):
                fixed = [
                    _fix(choice, old_values[choice]) for choice in choices if choice not in free
                ]
                if solution := self._solver.minimise([*facts, *fixed], names, count=0):
                    solved = dict(zip(unknowns, solution, strict=True))
                    return [solved.get(unknown, old) for unknown, old in enumerate(old_values)]
        return None


def _fix(unknown: int, value: int) -> Constraint:
    """Return the equation `unknown == value`."""
    return Constraint(((unknown, 1),), EQUAL, value)


def _is_combined(comparison: Comparison) -> bool:
    """Do the operands depend on several choices?"""
    origins = comparison.before.condition.origins
    unknowns = unpack_form(comparison.difference.form)
    return sum(isinstance(origins[unknown], Choice) for unknown in unknowns) > 1


def _build_query(lead: _Lead) -> tuple[Constraint, ...]:
    """Return the target of a lead, after the constraints of its run that bear on it."""
    connected = select_connected(lead.prefix.condition.constraints, lead.target.form)
    return (*dict.fromkeys(connected), lead.target)


def _list_opportunities(run: Sequence[_Step]) -> Iterator[_Opportunity]:
    """Yield the goals of all comparisons in a run."""
    origins: list[int | None] = []  # for each unknown, the path of the step that chose it
    for number, step in enumerate(run):
        after = step.traced.after
        if after:
            new_unknowns = len(after.values) - len(origins)
            origins += [step.path] * new_unknowns

        for comparison in step.traced.comparisons:
            if not comparison.difference.form:
                continue  # no choice can change it
            unknowns = unpack_form(comparison.difference.form)
            goal = _Goal(
                comparison.site,
                side=0,
                is_combined=_is_combined(comparison),
                path=step.path,
                origin=origins[min(unknowns)] if after else None,
            )
            end = after
            if after and comparison.is_division:
                quotient = max(unknowns)  # it is the newest unknown
                if next_tests := _find_tests(quotient, run[number:]):
                    tests, end = next_tests
                    goal = goal._replace(tests=tests)
            yield from _list_sides(comparison, end, goal)


def _find_tests(
    unknown: int, steps: Sequence[_Step]
) -> tuple[frozenset[tuple[Site, bool]], Prefix] | None:
    """Find the first step that compares an unknown. Return its outcomes, and the run up to its end."""
    for step in steps:
        tests = frozenset(
            (comparison.site, comparison.is_true)
            for comparison in step.traced.comparisons
            if not comparison.is_division and unknown in unpack_form(comparison.difference.form)
        )
        if step.traced.after and tests:
            return tests, step.traced.after
    return None


def _list_sides(
    comparison: Comparison, after: Prefix | None, goal: _Goal
) -> Iterator[_Opportunity]:
    """Yield the versions of a comparison's goal at its boundary, just below it and just above it.

    `after` is the run up to the end of the comparison's step, if that step is taken.
    """
    for side, target in _list_targets(comparison.difference):
        if comparison.is_division and side != 0:
            continue
        if after and (comparison.outcome is None or _is_implied(comparison.outcome, target)):
            # The comparison keeps its outcome, so the rest of the step can stay as it is.
            is_met = target.is_true_of(after.values)
            yield _Opportunity(goal._replace(side=side), _Lead(after, target), is_met)
        else:
            on_any_path = _Goal(comparison.site, side, goal.is_combined)
            yield _Opportunity(on_any_path, _Lead(comparison.before, target), is_met=False)


def _list_targets(difference: Linear) -> Iterator[tuple[int, Constraint]]:
    """Yield the equations that put a difference at zero, and at its nearest value on each side.

    For example, `10 * a + 3` is never zero, and its nearest values are -7 (side -1) and 3 (side 1).
    """
    stride = math.gcd(*(weight for _, weight in difference.form))
    remainder = difference.offset % stride
    below = remainder - stride
    above = remainder or stride
    for side, value in ((0, 0), (-1, below), (1, above)):
        target = constrain(difference.plus(Linear((), -value)), EQUAL)
        if isinstance(target, Constraint):
            yield side, target


def _is_implied(outcome: Constraint, target: Constraint) -> bool:
    """Does an equation imply a constraint on the same form?"""
    return constrain(Linear((), target.bound - outcome.bound), outcome.relation) is True


def _fill_unknowns(cue: Cue, values: Sequence[int]) -> Cue:
    """Return the cue with each unknown replaced by its value."""

    def fill(decision: ChosenValue) -> ChosenValue:
        return decision._replace(value=make_concrete(decision.type, decision.value, values))

    arguments = [fill(argument) for argument in cue.arguments]
    choices = [fill(choice) for choice in cue.choices]
    return cue._replace(arguments=arguments, choices=choices)
