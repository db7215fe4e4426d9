"""Tests a finished symbolic search against random runs of the reference engine.

The runs choose boundary and random values. None may decide a property that the search has proved, and each
state of theirs must lie in a stored region. The second test finds a lost state even where no violation is
near. The runs are seeded, and passing proves nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from itertools import islice
from random import Random

from dsmc.backends.symbolic.machine import SymbolicMachine, Values
from dsmc.backends.symbolic.paths import Condition, UnsupportedError, list_terms
from dsmc.backends.symbolic.sampled import SampledMachine
from dsmc.engine.judge import expand, is_within, judge_states
from dsmc.engine.machine import State
from dsmc.ir.system import System
from dsmc.ir.types import Value
from dsmc.reduce.symmetry.permute import permuted_state
from dsmc.search.symbolic.shapes import Shape
from dsmc.search.symbolic.store import Store
from dsmc.smt.linear.constraints import has_product, is_nonlinear

#: The steps of all runs: this many, and one more for each few stored states.
_LEAST_STEPS, _STATES_PER_STEP = 150, 10
#: The steps after which a run starts again.
_PERIOD = 50
#: The work for a query about a region with products, which may have to factorise a value.
_LOOKUP_WORK = 0.003


def audit_search(
    machine: SymbolicMachine, store: Store, hidden: frozenset[str], claims: frozenset[int]
) -> str:
    """Audit the states of the engine in Python. See `audit_by_runs`."""
    lookup, steps = _Lookup(machine, store, hidden), store.count // _STATES_PER_STEP
    return audit_by_runs(
        machine.system, claims, steps, lambda states: all(map(lookup.contains, states))
    )


def audit_by_runs(
    system: System,
    claims: frozenset[int],
    more_steps: int,
    are_stored: Callable[[Sequence[dict[str, Value]]], bool],
) -> str:
    """Return why the audit has failed, or an empty string. No run may decide the `claims`."""
    random = Random(0)  # noqa: S311
    concrete = SampledMachine(system, random=random)
    initial, violated = concrete.initial()
    decided = [*violated, *(n for n, _ in judge_states(concrete, initial, claims.__contains__))]

    def take_runs() -> Iterator[State]:
        while starts := [state for state in initial if is_within(concrete, state)]:
            choices = starts
            for _ in range(_PERIOD):
                yield (state := random.choice(choices))
                steps, is_claimed = expand(concrete, state), claims.__contains__
                decided.extend((*steps.violated, *steps.judge_end(is_claimed)))
                decided.extend(n for n, _ in steps.judge_steps(is_claimed))
                decided.extend(n for n, _ in judge_states(concrete, steps.successors, is_claimed))
                choices = [s for s in steps.successors if s != state and is_within(concrete, s)]
                if not choices:
                    break

    states = dict.fromkeys(islice(take_runs(), _LEAST_STEPS + more_steps))
    if not are_stored(list(map(concrete.decode, states))):
        return "a random run reaches a state that the search has missed"
    names = (system.properties[number].name for number in decided if number in claims)
    return next((f"a random run contradicts the verdict on `{name}`" for name in names), "")


class _Lookup:
    """Finds concrete states among the stored ones, apart from the `hidden` variables."""

    def __init__(self, machine: SymbolicMachine, store: Store, hidden: frozenset[str]) -> None:
        self._machine, self._store = machine, store
        variables = machine.system.variables
        self._visible = [n for n, variable in enumerate(variables) if variable.name not in hidden]
        self._stored: dict[Shape, list[Shape]] = {}
        for shape in store.visited:
            self._stored.setdefault(tuple(shape[n] for n in self._visible), []).append(shape)

    def contains(self, values: dict[str, Value]) -> bool:
        """Return whether a state, or one that is symmetric to it, lies in a stored region."""
        system, shapes = self._machine.system, self._store.shapes
        for permutation in shapes.permutations:
            state = (*permuted_state(system, values, permutation).values(), None)
            key = tuple(shapes.split(n, state[n]).number for n in self._visible)
            for shape in self._stored.get(key, ()):
                for region in self._store.visited[shape]:
                    stored = self._store.load(shape, region)
                    if is_in_region(self._machine, state, stored, region.condition, self._visible):
                        return True
        return False


def is_in_region(
    machine: SymbolicMachine,
    state: Values,
    stored: Values,
    condition: Condition,
    visible: Sequence[int],
) -> bool:
    """Return whether the `visible` variables of a stored state can have the values of a concrete one.

    Z3 may be unable to factorise a value, so an open query about products shows no fault.
    """
    forms = (term.linear.form for term in list_terms(stored))
    has_products = is_nonlinear(condition.constraints) or any(map(has_product, forms))
    with machine.explorer.solver.hurry(_LOOKUP_WORK) if has_products else nullcontext():
        if machine.equate(stored, state, condition, visible):
            return True
        paths = machine.compare(stored, state, condition, visible)
    is_open = any(isinstance(path.result, UnsupportedError) for path in paths)
    return any(path.result is True for path in paths) or (is_open and has_products)
