"""Plans runs in which a comparison of wide values is at its boundary, or just below or above it.

Each finished run is executed with unknowns for its wide choices. For a boundary that no run has met, Z3
then finds other values with which the same steps lead there, however long ago those values were chosen.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from dsmc.analyses.testgen.concolic import (
    Comparison,
    ConcolicTracer,
    Prefix,
    Site,
    TracedComparisons,
    make_concrete,
)
from dsmc.analyses.testgen.cues import Cue, Decision
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.symbolic.paths import Choice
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
        return min(len(self.target.form), _MANY_UNKNOWNS)


class BoundaryPlanner:
    """Learns from the runs of a machine, and plans the beginnings of further ones."""

    def __init__(self, machine: PythonMachine) -> None:
        self._solver = LinearSolver()
        self._tracer = ConcolicTracer(machine, self._solver)
        actions = machine.system.actions
        self._untaken = {one.name: one for one in actions if not one.origin.fault}
        self._hits: Counter[Hashable] = Counter()
        self._plans: Counter[_Goal] = Counter()
        self._failures: Counter[tuple[_Goal, int]] = Counter()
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
        met: dict[Hashable, int] = {}
        leads: dict[tuple[_Goal, int], _Lead] = {}
        origins: list[int | None] = []  # for each unknown, the path of the step that chose it
        traced = list(self._trace(first, steps, paths, known))
        for number, ((comparisons, after), path) in enumerate(traced):
            if after:
                origins += [path] * (len(after.values) - len(origins))
            for comparison in comparisons:
                form, offset = comparison.difference
                if len(form) > 1 and offset and comparison.outcome:
                    self.distances[abs(offset)] = None
                origin = origins[min(unpack_form(form))] if after and form else None
                place, end = (
                    _Goal(comparison.site, 0, _is_combined(comparison), path, origin),
                    after,
                )
                if after and form and comparison.outcome is None:
                    quotient, later = max(unpack_form(form)), (one for one, _ in traced[number:])
                    tests, end = _find_tests(quotient, later) or (place.tests, after)
                    place = place._replace(tests=tests)
                for goal, lead, is_met in _list_goals(comparison, end, place):
                    if is_met:
                        anywhere = _Goal(goal.site, goal.side, goal.is_combined)
                        met[goal] = met[anywhere] = len(lead.prefix.cues) - 1
                    else:
                        leads.setdefault((goal, lead.size), lead)
        for (goal, _), lead in leads.items():
            if self._is_open(goal) and self._failures[goal, lead.size] < _MOST_FAILURES:
                others = self._leads.get(goal, [])[-_MOST_FAILURES:]
                self._leads[goal] = [lead, *others] if has_failures else [*others, lead]
        self._hits.update(met.keys())
        return met

    def plan_run(self) -> list[Cue]:
        """Return the cues for the start and the first steps of a run, or none if no goal is in reach."""
        for goal in sorted(self._leads, key=lambda one: self._hits[one] + self._plans[one]):
            while self._leads[goal] and self._is_open(goal):
                lead = self._leads[goal].pop()
                if (query := _build_query(lead)) in self._unsolved:
                    continue  # runs that are derived from each other often have the same lead
                if values := self._solve(lead, query):
                    self._plans[goal] += 1
                    return [_fill(cue, values) for cue in lead.prefix.cues]
                self._failures[goal, lead.size] += 1
                self._unsolved.add(query)
            del self._leads[goal]
        return []

    def _is_open(self, goal: _Goal) -> bool:
        return self._hits[goal] < _HITS and self._plans[goal] < _MOST_PLANS

    def _trace(
        self, first: State, steps: Sequence[TracedStep], paths: Sequence[int], known: int
    ) -> Iterator[tuple[TracedComparisons, int | None]]:
        """An action that no run has taken may need other values for its guard, so it is tried too."""
        for step in steps:
            self._untaken.pop(step.action.name, None)
        yield self._tracer.start(first), None
        for step, path in zip(steps[:known], paths, strict=False):
            yield self._tracer.take(step)._replace(comparisons=()), path
        for step, path in zip(steps[known:], paths[known:], strict=True):
            yield self._tracer.attempt(self._untaken.values()), None
            yield self._tracer.take(step), path
        yield self._tracer.attempt(self._untaken.values()), None

    def _solve(self, lead: _Lead, facts: Sequence[Constraint]) -> list[int] | None:
        """Return a value for each unknown that meets the target, and changes few choices if possible."""
        (_, condition, old), target = lead
        unknowns = sorted({unknown for fact in facts for unknown in unpack_form(fact.form)})
        choices = [one for one in unknowns if isinstance(condition.origins[one], Choice)]
        compared = [one for one in choices if one in unpack_form(target.form)] or choices
        with suppress(OpenQueryError), self._solver.hurry(_PRODUCT_WORK):
            if not self._solver.is_satisfiable(facts):
                return None
            for free in (compared[-1:], compared, choices):
                kept = [Constraint(((u, 1),), EQUAL, old[u]) for u in choices if u not in free]
                asked = list(map(name_unknown, unknowns))
                if found := self._solver.minimise([*facts, *kept], asked, count=0):
                    new = dict(zip(unknowns, found, strict=True))
                    return [new.get(unknown, value) for unknown, value in enumerate(old)]
        return None


def _is_combined(comparison: Comparison) -> bool:
    origins, unknowns = comparison.before.condition.origins, unpack_form(comparison.difference.form)
    return sum(isinstance(origins[one], Choice) for one in unknowns) > 1


def _build_query(lead: _Lead) -> tuple[Constraint, ...]:
    """Return the target of a lead, after the constraints of its run that bear on it."""
    connected = select_connected(lead.prefix.condition.constraints, lead.target.form)
    return (*dict.fromkeys(connected), lead.target)


def _find_tests(
    unknown: int, steps: Iterable[TracedComparisons]
) -> tuple[frozenset[tuple[Site, bool]], Prefix] | None:
    """Find the first step that compares an unknown. Return its outcomes, and the run up to its end."""
    for comparisons, after in steps:
        tests = frozenset(
            (one.site, one.is_true)
            for one in comparisons
            if one.outcome and unknown in unpack_form(one.difference.form)
        )
        if after and tests:
            return tests, after
    return None


def _list_goals(
    comparison: Comparison, after: Prefix | None, place: _Goal
) -> Iterator[tuple[_Goal, _Lead, bool]]:
    """Yield the goals of a comparison, how the run might meet each, and whether it does already.

    A target that gives the comparison the same outcome is sought with the rest of the step unchanged.
    """
    site, difference, outcome, before, _ = comparison
    if not difference.form:
        return
    for side, target in _list_targets(difference):
        if outcome is None and side:
            continue
        if after and (outcome is None or _is_implied(outcome, target)):
            is_met = target.is_true_of(after.values)
            yield place._replace(side=side), _Lead(after, target), is_met
        else:
            yield _Goal(site, side, place.is_combined), _Lead(before, target), False


def _list_targets(difference: Linear) -> Iterator[tuple[int, Constraint]]:
    """Yield the equations that put a difference at zero, and at its nearest value on each side."""
    stride = math.gcd(*(weight for _, weight in difference.form))
    below, above = -(-difference.offset % stride or stride), difference.offset % stride or stride
    for side, value in ((0, 0), (-1, below), (1, above)):
        target = constrain(difference.plus(Linear((), -value)), EQUAL)
        if isinstance(target, Constraint):
            yield side, target


def _is_implied(outcome: Constraint, target: Constraint) -> bool:
    """Does an equation imply a constraint on the same form?"""
    return constrain(Linear((), target.bound - outcome.bound), outcome.relation) is True


def _fill(cue: Cue, values: Sequence[int]) -> Cue:
    def fill(decision: Decision) -> Decision:
        return decision._replace(value=make_concrete(decision.type, decision.value, values))

    arguments, choices = list(map(fill, cue.arguments)), list(map(fill, cue.choices))
    return cue._replace(arguments=arguments, choices=choices)
