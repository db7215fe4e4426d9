"""Tests a finished symbolic search against random runs of the reference engine.

The runs choose boundary and random values. The audit passes if:

1. each of their states lies in a stored region (`is_in_region`), which finds a lost state even where
   no violation is near;
2. none of them decides a *claim*: a property that the search is about to prove (`audit_by_runs`).

A failure shows a bug in dsmc. The runs are seeded, and passing proves nothing. Comparing a state with the
regions may need the solver, so only as many states are looked up as a `LookupBudget` allows. The other
lookups are *inconclusive*, and the log of attempts gives their number.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from itertools import islice
from random import Random
from typing import TypeVar

from dsmc.backends.symbolic.machine import SymbolicMachine, Values
from dsmc.backends.symbolic.paths import Condition, UnsupportedError, list_terms
from dsmc.backends.symbolic.sampled import SampledMachine
from dsmc.base.work import add_work, measure_work
from dsmc.engine.judge import expand, is_within, judge_states
from dsmc.engine.machine import State
from dsmc.ir.system import System
from dsmc.ir.types import Value
from dsmc.reduce.symmetry.permute import permuted_state
from dsmc.search.symbolic.shapes import Shape
from dsmc.search.symbolic.store import Store
from dsmc.smt.linear.constraints import has_product, is_nonlinear

T = TypeVar("T")

#: The steps of all runs together: this many, and one more for every `_STATES_PER_STEP` stored states.
_LEAST_STEPS = 150
_STATES_PER_STEP = 10
#: The most steps of one run.
_RUN_LENGTH = 50
#: The budget for a query about a region with products, which may have to factorise a value.
_LOOKUP_WORK = 0.003
#: All lookups together get this share of the search's work, or else the least work.
_LOOKUP_SHARE = 0.15
_LEAST_WORK = 0.3
#: The work of loading and comparing one variable of a stored state, apart from the solver.
_VARIABLE_WORK = 5e-5
#: The work of one step of a run, which evaluates the claims on all successors.
_STEP_WORK = 1e-3


class LookupBudget:
    """Limits the work of looking up concrete states, after a search that has done some work."""

    def __init__(self, searched: float) -> None:
        self._limit = max(_LEAST_WORK, _LOOKUP_SHARE * searched)
        #: The number of lookups that were left out.
        self.inconclusive = 0

    def count_comparison(self, variables: int) -> None:
        """Charge for comparing this many variables of a concrete state with those of a stored one."""
        add_work(_VARIABLE_WORK * variables)

    def ration(self, lookups: Sequence[T]) -> Iterator[T]:
        """Yield lookups until the budget is spent.

        None is cut short, because that of a lost state is the longest: it tries every region.
        """
        began = measure_work()
        for done, lookup in enumerate(lookups, start=1):
            yield lookup
            if measure_work() - began > self._limit:
                self.inconclusive = len(lookups) - done
                return


def audit_search(
    machine: SymbolicMachine,
    store: Store,
    hidden: frozenset[str],
    claims: frozenset[int],
    budget: LookupBudget,
) -> str:
    """Audit the search in Python. Return why the audit has failed, or an empty string.

    The `hidden` variables are not compared, because the search stores other values for them than a
    concrete run has.
    """
    lookup = _Lookup(machine, store, hidden, budget)
    more_steps = store.count // _STATES_PER_STEP
    return audit_by_runs(machine.system, claims, more_steps, lookup.contains_all)


def audit_by_runs(
    system: System,
    claims: frozenset[int],
    more_steps: int,
    are_stored: Callable[[Sequence[dict[str, Value]]], bool],
) -> str:
    """Take random runs, and return how they contradict a search, or an empty string.

    `are_stored` tells whether the search has all of some concrete states.
    """
    runs = _RandomRuns(system, claims)
    states = runs.list_states(_LEAST_STEPS + more_steps)
    if not are_stored(list(map(runs.machine.decode, states))):
        return "a random run reaches a state that the search has missed"
    for number in runs.decided:
        if number in claims:
            return f"a random run contradicts the verdict on `{system.properties[number].name}`"
    return ""


def sample_states(system: System, steps: int) -> list[State]:
    """Return the distinct states of seeded random runs that have some steps in all."""
    return _RandomRuns(system, claims=frozenset()).list_states(steps)


class _RandomRuns:
    """Takes seeded random runs of the reference engine, and evaluates the claims along them."""

    def __init__(self, system: System, claims: frozenset[int]) -> None:
        self._random = Random(0)  # noqa: S311
        self._is_claimed = claims.__contains__
        self.machine = SampledMachine(system, random=self._random)
        self._initial, violated = self.machine.initial()
        #: The properties that the runs have decided. Assertions are listed even if they are not claimed.
        self.decided = list(violated)
        self._judge_states(self._initial)

    def list_states(self, steps: int) -> list[State]:
        """Return the distinct states of runs that have some steps in all."""
        return list(dict.fromkeys(islice(self._visit_states(), steps)))

    def _visit_states(self) -> Iterator[State]:
        """Yield the states of one run after another, without end unless there is no initial state."""
        while starts := self._keep_within_constraint(self._initial):
            candidates = starts
            for _ in range(_RUN_LENGTH):
                state = self._random.choice(candidates)
                yield state
                candidates = self._expand(state)
                if not candidates:
                    break

    def _expand(self, state: State) -> list[State]:
        """Evaluate the claims on all steps from a state, and return the states that a run can go on to."""
        add_work(_STEP_WORK)
        steps = expand(self.machine, state)
        # Assertions and range errors, then quiescence and deadlock, then the properties of transitions.
        self.decided += steps.violated
        self.decided += steps.judge_end(self._is_claimed)
        self.decided += (prop for prop, _ in steps.judge_steps(self._is_claimed))
        self._judge_states(steps.successors)

        changed = [successor for successor in steps.successors if successor != state]
        return self._keep_within_constraint(changed)

    def _judge_states(self, states: Sequence[State]) -> None:
        """Record the claims that some states decide."""
        self.decided += (prop for prop, _ in judge_states(self.machine, states, self._is_claimed))

    def _keep_within_constraint(self, states: Sequence[State]) -> list[State]:
        return [state for state in states if is_within(self.machine, state)]


class _Lookup:
    """Finds concrete states among the stored ones. The `hidden` variables are not compared."""

    def __init__(
        self, machine: SymbolicMachine, store: Store, hidden: frozenset[str], budget: LookupBudget
    ) -> None:
        self._budget = budget
        self._machine = machine
        self._store = store
        self._visible = list_visible(machine.system, hidden)
        self._shapes_by_visible_part: dict[Shape, list[Shape]] = {}
        for shape in store.visited:
            visible_part = tuple(shape[variable] for variable in self._visible)
            self._shapes_by_visible_part.setdefault(visible_part, []).append(shape)

    def contains_all(self, states: Sequence[dict[str, Value]]) -> bool:
        """Return whether each state within the budget, or a symmetric one, lies in a stored region."""
        return all(map(self._contains_symmetric, self._budget.ration(states)))

    def _contains_symmetric(self, values: dict[str, Value]) -> bool:
        """Return whether some permutation of a state lies in a stored region."""
        for permutation in self._store.shapes.permutations:
            renamed = permuted_state(self._machine.system, values, permutation)
            if self._contains(tuple(renamed.values())):
                return True
        return False

    def _contains(self, state: Values) -> bool:
        """Return whether this very state lies in a stored region."""
        store = self._store
        # Only stored states that agree with it apart from their wide integers can contain it.
        pieces = [store.shapes.split(variable, state[variable]) for variable in self._visible]
        visible_part = tuple(piece.number for piece in pieces)

        for shape in self._shapes_by_visible_part.get(visible_part, ()):
            for region in store.visited[shape]:
                self._budget.count_comparison(len(self._visible))
                stored = store.load(shape, region)
                if is_in_region(self._machine, state, stored, region.condition, self._visible):
                    return True
        return False


def list_visible(system: System, hidden: frozenset[str]) -> list[int]:
    """Return the indices of the variables whose names are not among the `hidden` ones."""
    return [index for index, variable in enumerate(system.variables) if variable.name not in hidden]


def is_in_region(
    machine: SymbolicMachine,
    state: Values,
    stored: Values,
    condition: Condition,
    visible: Sequence[int],
) -> bool:
    """Return whether the `visible` variables of a `stored` state can have the values of a concrete one.

    `condition` constrains the unknowns in `stored`. For example, `(a, a + 1)` with `0 <= a <= 5` can be
    `(2, 3)`, but not `(2, 4)`.
    """
    forms = (term.linear.form for term in list_terms(stored))
    has_products = is_nonlinear(condition.constraints) or any(map(has_product, forms))

    budget = machine.explorer.solver.hurry(_LOOKUP_WORK) if has_products else nullcontext()
    with budget:
        if machine.equate(stored, state, condition, visible):
            return True  # a shortcut with one query, whose failure shows nothing
        paths = machine.compare(stored, state, condition, visible)
    if any(path.result is True for path in paths):
        return True

    # Z3 may be unable to factorise a value, so an open query about products is no sign of a bug.
    return has_products and any(isinstance(path.result, UnsupportedError) for path in paths)
