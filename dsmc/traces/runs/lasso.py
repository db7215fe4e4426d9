"""Evaluates temporal formulas on a run that ends in a cycle."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from typing import assert_never

from dsmc.base.limits import polled
from dsmc.ir import temporal as f
from dsmc.ir.access import looked_at
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.expr import Expr, Function
from dsmc.ir.ops import RangeError
from dsmc.ir.system import System
from dsmc.ir.temporal import Formula
from dsmc.ir.types import Value

States = Sequence[dict[str, Value]]


def is_broken(system: System, formula: Formula, states: States, start: int) -> bool:
    """Is the formula false of that run?"""
    return not Lasso(system, states, start).holds(formula)


def group_alike(
    e: Expr, functions: Mapping[str, Function], states: Iterable[dict[str, Value]]
) -> Iterator[States]:
    """Split states into series that a condition cannot tell apart, such as those of a long wait."""
    names = looked_at([e], functions)
    for _, alike in groupby(polled(states), lambda state: [state[name] for name in names]):
        yield list(alike)


class Lasso:
    """A run whose last state is the one after `start` steps again."""

    def __init__(self, system: System, states: States, start: int) -> None:
        self._functions = system.functions_by_name
        self._start = start
        self._stutters = start == len(states) - 1
        self._states = states if self._stutters else states[:-1]
        self._after = [*range(1, len(self._states)), start]
        self._known: dict[tuple[Formula, bool], list[bool]] = {}

    def holds(self, formula: Formula, place: int = 0, *, undefined: bool = False) -> bool:
        """Is the formula true after so many steps?"""
        return self._places(formula, undefined)[self._index(place)]

    def _index(self, time: int) -> int:
        """The position in the lasso after any number of steps."""
        period = len(self._states) - self._start
        return time if time < self._start else self._start + (time - self._start) % period

    def _places(self, formula: Formula, undefined: bool) -> list[bool]:
        """Where it is true; a condition without a value is taken to be `undefined`."""
        key = (formula, undefined)
        if key not in self._known:
            self._known[key] = self._evaluated(formula, undefined)
        return self._known[key]

    def _evaluated(self, formula: Formula, undefined: bool) -> list[bool]:
        match formula:
            case f.Now(e):
                values: list[bool] = []
                for states in group_alike(e, self._functions, self._states):
                    values += [self._true(e, states[0], undefined)] * len(states)
                return values
            case f.Not(of):
                return [not value for value in self._places(of, not undefined)]
            case f.Both(left, right) | f.Either(left, right):
                joined = all if isinstance(formula, f.Both) else any
                parts = (self._places(part, undefined) for part in (left, right))
                return [joined(pair) for pair in zip(*parts, strict=True)]
            case f.Next(of):
                inner = self._places(of, undefined)
                return [inner[after] for after in self._after]
            case f.Until(left, right):
                return self._until(*(self._places(part, undefined) for part in (left, right)))
            case f.Eventually(of):
                return self._until([True] * len(self._states), self._places(of, undefined))
            case f.Always(of):
                ends = [not value for value in self._places(of, undefined)]
                return [not value for value in self._until([True] * len(ends), ends)]
            case _:
                assert_never(formula)

    def _until(self, left: list[bool], right: list[bool]) -> list[bool]:
        found = list(right)
        for _ in range(2):  # the second pass carries what is true at the cycle's start to its end
            for place in reversed(range(len(found))):
                found[place] = right[place] or (left[place] and found[self._after[place]])
        return found

    def _true(self, e: Expr, state: dict[str, Value], undefined: bool) -> bool:
        try:
            return bool(evaluate(e, World(self._functions, state)))
        except RangeError:
            return undefined
