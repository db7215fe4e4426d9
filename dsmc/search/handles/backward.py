"""Finds a concrete run along a path of C, from its last state back to its first.

With a delay step, a stored state also has values that only a further delay reaches (`include_delays` in
`runtime/handles.h`). Which values of a state need one shows only at the end of the path.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.forms import make_permuter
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
from dsmc.search.symbolic.runs import compose_inverse
from dsmc.search.symbolic.space import INIT
from dsmc.search.symbolic.store import Node, Store
from dsmc.smt.linear.constraints import EQUAL, Constraint, Linear, collect_intervals, constrain
from dsmc.smt.linear.differences import decide_differences, find_least_solution
from dsmc.smt.linear.exclusions import Exclusion

#: Makes some terms equal to numbers.
_Equations: TypeAlias = list[Constraint]
#: Paths that follow each other, each with the number of its action.
_Way: TypeAlias = list[tuple[int, Path]]


class SymbolicState(NamedTuple):
    """A state of C in the form of the engine in Python."""

    values: Values
    condition: Condition


class _Step(NamedTuple):
    """A concrete step. It leads to the `result` once that has been permuted."""

    action: int
    chosen: tuple[Chosen, ...]
    result: Values
    permutation: Permutation


class Backtracker:
    """Builds states of a `store`. The `unused` variables are reset after the initialisation."""

    def __init__(self, machine: SymbolicMachine, store: Store, unused: frozenset[str]) -> None:
        self._machine, self._store = machine, store
        self._delay = machine.system.actions.index(find_delay(machine.system))
        variables = machine.system.variables
        self._names = [variable.name for variable in variables]
        self._used = [
            *(n for n, name in enumerate(self._names) if name not in unused),
            len(variables),
        ]
        self._permute = make_permuter(machine.system, store.shapes.symmetric)

    def pick_values(self, values: Value, facts: Sequence[Constraint | Exclusion]) -> Value | None:
        """Replace the terms in some values by a solution of the facts. Return None if they have none."""
        constraints = [one for one in facts if isinstance(one, Constraint)]
        if len(constraints) == len(facts):
            intervals = collect_intervals(constraints)
            if least := find_least_solution(intervals):
                known = {unknown: Linear((), value) for unknown, value in least.items()}
                return map_terms(values, lambda term: term.linear.substitute(known).offset)
            if decide_differences(intervals) is False:
                return None
        terms = [term.linear for term in list_terms(values)]
        if (solution := self._machine.explorer.solver.minimise(facts, terms, 0)) is None:
            return None
        numbers = iter(solution)
        return map_terms(values, lambda _: next(numbers))

    def trace_back(self, path: Sequence[SymbolicState], last: Values) -> Node:
        """Return the last of a chain of concrete states that leads to the `last` values of a path.

        Raises `LostTraceError` and `OpenQueryError`.
        """
        steps: list[_Step] = []
        for source in (*reversed(path[:-1]), None):
            last, found = self._find_steps(source, tuple(map(sort_bags, self._machine.types, last)))
            steps += reversed(found)
        node = None
        for action, chosen, result, permutation in reversed(steps):
            shape, slots = self._store.shapes.split_state(result)
            region = self._store.regions.get_region(slots, Condition())
            node = Node(
                shape, region, node, action, Path(None, Condition(), chosen), slots, permutation
            )
        assert node
        return node

    def _find_steps(
        self, source: SymbolicState | None, target: Values
    ) -> tuple[Values, list[_Step]]:
        """Return values of a state, and one or two concrete steps from them to a target."""
        start = source.values if source else ()
        for action, path in self._list_steps(source):
            for permutation in self._store.shapes.match(target, path.result[0], self._used):
                # The reported values, which come last, have no names.
                renamed = self._permute(dict(zip(self._names, target, strict=False)), permutation)
                for way in self._list_ways(action, path):
                    if known := self._solve_way(start, way, (*renamed.values(), target[-1])):
                        values, (*first, last) = known
                        back = compose_inverse({}, permutation)
                        return values, [*first, last._replace(result=target, permutation=back)]
        raise LostTraceError

    def _list_steps(self, source: SymbolicState | None) -> Iterator[tuple[int, Path]]:
        machine = self._machine
        for action in range(len(machine.system.actions)) if source else (INIT,):
            paths = machine.list_steps(action, *source) if source else machine.list_initial()
            yield from ((action, path) for path in _keep_results(paths))

    def _list_ways(self, action: int, path: Path) -> Iterator[_Way]:
        """Yield a step alone, and with each delay after it."""
        yield [(action, path)]
        if action != INIT:
            delays = self._machine.list_steps(self._delay, path.result[0], path.condition)
            yield from ([(action, path), (self._delay, one)] for one in _keep_results(delays))

    def _solve_way(
        self, start: Values, way: _Way, wanted: Values
    ) -> tuple[Values, list[_Step]] | None:
        """Return values of a state from which some paths lead to a concrete one, and their steps."""
        types, end = self._machine.types, way[-1][1]
        unknown = start, tuple((_list_chosen(path), path.result[0]) for _, path in way)
        for equations in _equate_all([(types[n], end.result[0][n], wanted[n]) for n in self._used]):
            if known := self.pick_values(unknown, [*end.condition.constraints, *equations]):
                return known[0], [
                    _Step(action, _replace_chosen(path, chosen), result, {})
                    for (action, path), (chosen, result) in zip(way, known[1], strict=True)
                ]
        return None


def _keep_results(paths: Iterable[Path]) -> Iterator[Path]:
    return (path for path in paths if not isinstance(path.result, Exception))


def _list_chosen(path: Path) -> Value:
    return tuple(chosen.value for chosen in path.chosen)


def _replace_chosen(path: Path, values: Value) -> tuple[Chosen, ...]:
    return tuple(one._replace(value=value) for one, value in zip(path.chosen, values, strict=True))


def _equate_all(pairs: Sequence[tuple[Type, Value, Value]]) -> Iterator[_Equations]:
    """Yield each way to make values with terms equal to known ones, of which a bag has one for each order."""
    equations: _Equations = []
    for place, (of, value, known) in enumerate(pairs):
        if isinstance(value, Term):
            equation = constrain(value.linear.plus(Linear((), -known)), EQUAL)
            if not isinstance(equation, Constraint):  # no integer is a solution
                return
            equations.append(equation)
        elif list_terms(value):
            for own in _equate_parts(of, value, known):
                yield from ([*equations, *own, *rest] for rest in _equate_all(pairs[place + 1 :]))
            return
        elif sort_bags(of, value) != known:
            return
    yield equations


def _equate_parts(of: Type, value: Value, known: Value) -> Iterator[_Equations]:
    if len(value) != len(known):
        return
    if not isinstance(of, t.Bag):
        yield from _equate_all(list(zip(list_part_types(of, value), value, known, strict=True)))
        return
    for place, element in enumerate(known):
        rest = (*known[:place], *known[place + 1 :])
        if element not in known[:place]:
            yield from _equate_all([(of.of, value[0], element), (of, value[1:], rest)])
