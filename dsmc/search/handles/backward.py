"""Finds a concrete run along a trace of C, from its last state back to its first.

With a delay step, a stored state also has values that only a further delay reaches (`include_delays` in
`runtime/symbolic/handles.h`). So one edge of the trace stands for a step that may or may not be followed by a
delay, and which it is depends on the values that the run must end with.

The search therefore starts from concrete values of the last state. It solves for values of the previous
state that lead to them, and so on. No proof rests on this, and the run is replayed afterwards.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.backends.accelerated.forms import make_permuter
from dsmc.backends.symbolic.machine import SymbolicMachine, Values
from dsmc.backends.symbolic.operations import list_part_types, sort_bags
from dsmc.backends.symbolic.paths import (
    Chosen,
    Condition,
    Path,
    Term,
    list_terms,
    map_terms,
)
from dsmc.ir import types as t
from dsmc.ir.types import Type, Value
from dsmc.reduce.delays.step import find_delay
from dsmc.reduce.symmetry.permute import Permutation
from dsmc.search.space import LostTraceError
from dsmc.search.symbolic.runs import compose_inverse, replace_terms
from dsmc.search.symbolic.space import INIT
from dsmc.search.symbolic.store import Node, Store
from dsmc.smt.linear.constraints import EQUAL, Constraint, Linear, collect_intervals, constrain
from dsmc.smt.linear.differences import decide_differences, find_least_solution
from dsmc.smt.linear.exclusions import Exclusion

#: Constraints that make some terms equal to numbers.
_Equations: TypeAlias = list[Constraint]


class SymbolicState(NamedTuple):
    """A state of C in the form of the engine in Python: values with terms, and the condition on those."""

    values: Values
    condition: Condition


class _SymbolicStep(NamedTuple):
    """One path through an action, and the state that it leads to."""

    action: int
    chosen: tuple[Chosen, ...]
    result: Values
    condition: Condition


class _ConcreteStep(NamedTuple):
    """A step without unknowns. Applying the `permutation` to the state after it gives the `result`."""

    action: int
    chosen: tuple[Chosen, ...]
    result: Values
    permutation: Permutation


class _Segment(NamedTuple):
    """The part of a concrete run for one edge of the trace: one step, and perhaps a delay."""

    start: Values
    steps: list[_ConcreteStep]


class Backtracker:
    """Builds concrete states for a `store`. The `unused` variables are reset after the initialisation."""

    def __init__(self, machine: SymbolicMachine, store: Store, unused: frozenset[str]) -> None:
        self._machine = machine
        self._store = store
        self._delay_action = machine.system.actions.index(find_delay(machine.system))
        self._permute_variables = make_permuter(machine.system, store.shapes.symmetric)
        self._names = [variable.name for variable in machine.system.variables]
        #: The items of a state that are compared. The last has the wide values reported to observers.
        self._compared = [index for index, name in enumerate(self._names) if name not in unused]
        self._compared.append(len(self._names))

    def pick_values(self, values: Value, facts: Sequence[Constraint | Exclusion]) -> Value | None:
        """Replace the terms in some values by a solution of the facts. Return None if they have none."""
        constraints = [fact for fact in facts if isinstance(fact, Constraint)]
        if len(constraints) == len(facts):
            # Bounds on differences, which is what timers mostly give, can be solved without Z3.
            intervals = collect_intervals(constraints)
            if least := find_least_solution(intervals):
                constants = {unknown: Linear((), value) for unknown, value in least.items()}
                return map_terms(values, lambda term: term.linear.substitute(constants).offset)
            if decide_differences(intervals) is False:
                return None

        terms = [term.linear for term in list_terms(values)]
        # With `count=0`, nothing is minimised: any solution will do.
        solution = self._machine.explorer.solver.minimise(facts, terms, count=0)
        if solution is None:
            return None
        return replace_terms(values, iter(solution))

    def trace_back(self, trace: Sequence[SymbolicState], last: Values) -> Node:
        """Find a concrete run along a trace that ends with the `last` values. Return its last node.

        Raises `LostTraceError` and `OpenQueryError`.
        """
        sources = [None, *trace[:-1]]  # None stands for the initialisation
        target = last
        backward_steps: list[_ConcreteStep] = []
        for source in reversed(sources):
            # Symbolic steps leave bags unsorted, but the comparison with a target needs them sorted.
            sorted_target = tuple(map(sort_bags, self._machine.types, target))
            segment = self._find_segment(source, sorted_target)
            backward_steps += reversed(segment.steps)
            target = segment.start

        node = None
        for step in reversed(backward_steps):
            node = self._make_node(node, step)
        assert node
        return node

    def _make_node(self, parent: Node | None, step: _ConcreteStep) -> Node:
        """Return the result of a concrete step, as a symbolic state whose slots are all constants."""
        shape, slots = self._store.shapes.split_state(step.result)
        region = self._store.regions.get_region(slots, Condition())
        path = Path(result=None, condition=Condition(), chosen=step.chosen)
        return Node(shape, region, parent, step.action, path, slots, step.permutation)

    def _find_segment(self, source: SymbolicState | None, target: Values) -> _Segment:
        """Find values of a symbolic state, and steps from them to a concrete target, up to symmetry.

        C has renamed symmetric values before it stored the target. So each step is tried against each
        permutation of the target that has the shape of the step's result. A `source` of None stands for
        the initialisation.
        """
        start = source.values if source else ()
        for step in self._list_steps(source):
            for permutation in self._store.shapes.match(target, step.result, self._compared):
                permuted_target = self._permute(target, permutation)
                for steps in self._add_optional_delay(step):
                    if segment := self._solve_segment(start, steps, permuted_target):
                        # The rest of the run goes on from the target itself, so permute back.
                        inverse = compose_inverse({}, permutation)
                        last_step = segment.steps[-1]
                        segment.steps[-1] = last_step._replace(result=target, permutation=inverse)
                        return segment
        raise LostTraceError

    def _permute(self, state: Values, permutation: Permutation) -> Values:
        """Permute the variables of a concrete state. The values reported to observers stay as they are."""
        *values, reported = state
        variables = dict(zip(self._names, values, strict=True))
        return (*self._permute_variables(variables, permutation).values(), reported)

    def _list_steps(self, source: SymbolicState | None) -> Iterator[_SymbolicStep]:
        """Yield the steps from a state, or those of the initialisation if it is None."""
        if source is None:
            yield from _keep_completed(INIT, self._machine.list_initial())
            return
        for action in range(len(self._machine.system.actions)):
            paths = self._machine.list_steps(action, source.values, source.condition)
            yield from _keep_completed(action, paths)

    def _add_optional_delay(self, step: _SymbolicStep) -> Iterator[list[_SymbolicStep]]:
        """Yield a step alone, and then with each delay that can follow it."""
        yield [step]
        if step.action == INIT:
            return  # C includes delays only in successors
        paths = self._machine.list_steps(self._delay_action, step.result, step.condition)
        for delay in _keep_completed(self._delay_action, paths):
            yield [step, delay]

    def _solve_segment(
        self, start: Values, steps: Sequence[_SymbolicStep], target: Values
    ) -> _Segment | None:
        """Solve for the unknowns of consecutive steps, so that they lead from `start` to the target."""
        last_step = steps[-1]  # its condition includes those of the start and of any earlier step
        pairs = [
            _Pair(self._machine.types[index], last_step.result[index], target[index])
            for index in self._compared
        ]
        # Put all that has terms into one value, so that one solution is used throughout.
        step_values = tuple((_list_chosen_values(step), step.result) for step in steps)

        for equations in _equate_all(pairs):
            facts = [*last_step.condition.constraints, *equations]
            if solution := self.pick_values((start, step_values), facts):
                concrete_start, concrete_values = solution
                concrete_steps = [
                    _make_concrete(step, choices, result)
                    for step, (choices, result) in zip(steps, concrete_values, strict=True)
                ]
                return _Segment(concrete_start, concrete_steps)
        return None


def _keep_completed(action: int, paths: Iterable[Path]) -> Iterator[_SymbolicStep]:
    """Yield a step for each path through an action that does not end with an error."""
    for path in paths:
        if not isinstance(path.result, Exception):
            state, _ = path.result
            yield _SymbolicStep(action, path.chosen, state, path.condition)


def _list_chosen_values(step: _SymbolicStep) -> Values:
    return tuple(chosen.value for chosen in step.chosen)


def _make_concrete(step: _SymbolicStep, choices: Values, result: Values) -> _ConcreteStep:
    """Return the instance of a step that has these values for its choices and its result."""
    pairs = zip(step.chosen, choices, strict=True)
    chosen = tuple(symbolic._replace(value=value) for symbolic, value in pairs)
    return _ConcreteStep(step.action, chosen, result, permutation={})


# ---------------------------------------------------------------- matching terms with concrete values


class _Pair(NamedTuple):
    """A value that may contain terms, and a concrete one with sorted bags that it is to equal."""

    type: Type
    symbolic: Value
    concrete: Value


def _equate_all(pairs: Sequence[_Pair]) -> Iterator[_Equations]:
    """Yield alternative sets of equations, each of which makes all pairs equal.

    There are several if a bag has terms: `[a, b]` equals `[1, 2]` if `a = 1, b = 2` or if `a = 2, b = 1`.
    """
    equations: _Equations = []
    for index, pair in enumerate(pairs):
        if isinstance(pair.symbolic, Term):
            difference = pair.symbolic.linear.plus(Linear((), -pair.concrete))
            equation = constrain(difference, EQUAL)
            if not isinstance(equation, Constraint):
                return  # no integer is a solution, as for `2 * a = 3`
            equations.append(equation)
        elif list_terms(pair.symbolic):
            # Combine each alternative for this structure with each for the remaining pairs.
            for inner in _equate_parts(pair):
                for remaining in _equate_all(pairs[index + 1 :]):
                    yield [*equations, *inner, *remaining]
            return
        elif sort_bags(pair.type, pair.symbolic) != pair.concrete:
            return
    yield equations


def _equate_parts(pair: _Pair) -> Iterator[_Equations]:
    """Yield alternative sets of equations, each of which makes two records or collections equal."""
    of, symbolic, concrete = pair
    if len(symbolic) != len(concrete):
        return
    if not isinstance(of, t.Bag):
        parts = zip(list_part_types(of, symbolic), symbolic, concrete, strict=True)
        yield from _equate_all([_Pair(*part) for part in parts])
        return

    # A bag has no order, so try its first element against each distinct element of the other.
    for index, element in enumerate(concrete):
        if element in concrete[:index]:
            continue
        others = (*concrete[:index], *concrete[index + 1 :])
        first_pair = _Pair(of.of, symbolic[0], element)
        remaining_pair = _Pair(of, symbolic[1:], others)
        yield from _equate_all([first_pair, remaining_pair])
