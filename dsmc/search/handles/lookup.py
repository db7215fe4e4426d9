"""Finds concrete states among those that C has stored, for the audit in `search.symbolic.audit`.

C only lists the stored states with the right shape, and Python compares their values. So the audit does
not depend on the subsumption in C, which it is meant to check.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import cache

from dsmc.backends.symbolic.machine import SymbolicMachine, Values, has_instance
from dsmc.ir.types import Value
from dsmc.reduce.symmetry.permute import Permutation, permuted
from dsmc.search.handles.states import StoredStates
from dsmc.search.symbolic.audit import LookupBudget, is_in_region, list_visible
from dsmc.search.symbolic.shapes import Shapes


class Lookup:
    """Compares concrete states with those of a finished search, apart from the `hidden` variables."""

    def __init__(
        self,
        stored: StoredStates,
        machine: SymbolicMachine,
        shapes: Shapes,
        hidden: frozenset[str],
        budget: LookupBudget,
    ) -> None:
        self._budget = budget
        self._stored = stored
        self._decode = cache(stored.decode)
        self._machine = machine
        self._shapes = shapes
        self._visible = list_visible(machine.system, hidden)
        self._permuted: dict[tuple[int, str, Value], Value] = {}

    def contains_all(self, states: Sequence[dict[str, Value]]) -> bool:
        """Return whether each concrete state within the budget, or a symmetric one, lies in a stored one."""
        lookups = list(zip(states, self._stored.find_same_shape(states), strict=True))
        for state, keys in self._budget.ration(lookups):
            if self._is_among(state, keys):
                continue
            # C may have sorted the symmetric names of the stored state differently, so try each order.
            if not self._is_among(state, self._find_symmetric_shapes(state)):
                return False
        return True

    def _find_symmetric_shapes(self, state: dict[str, Value]) -> set[int]:
        """Return the keys of the stored states that have the shape of any permutation of a state."""
        variants = [self._permute(state, permutation) for permutation in self._shapes.permutations]
        return set().union(*self._stored.find_same_shape(variants))

    def _is_among(self, state: dict[str, Value], keys: Iterable[int]) -> bool:
        """Return whether some permutation of a concrete state lies in one of these stored states."""
        values = tuple(state[variable.name] for variable in self._machine.system.variables)

        # First try all of them with a cheap test that can only confirm, and then with the solver.
        undecided = []
        for stored in map(self._decode, keys):
            self._budget.count_comparison(len(self._visible))
            for permutation in self._shapes.match(values, stored.values, self._visible):
                concrete = tuple(self._permute(state, permutation).values())
                pattern = self._select_visible(stored.values)
                if has_instance(pattern, stored.condition, self._select_visible(concrete)):
                    return True
                undecided.append((concrete, stored))

        return any(
            is_in_region(self._machine, concrete, stored.values, stored.condition, self._visible)
            for concrete, stored in undecided
        )

    def _permute(self, state: dict[str, Value], permutation: Permutation) -> dict[str, Value]:
        """Apply one of the search's permutations to a concrete state.

        The states come from runs, and a step changes few variables. So each result is cached by variable.
        """
        renamed = {}
        for variable in self._machine.system.variables:
            value = state[variable.name]
            key = id(permutation), variable.name, value  # a permutation has no hash
            if key not in self._permuted:
                self._permuted[key] = permuted(variable.type, value, permutation)
            renamed[variable.name] = self._permuted[key]
        return renamed

    def _select_visible(self, state: Values) -> Values:
        return tuple([state[variable] for variable in self._visible])
