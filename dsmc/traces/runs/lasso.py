"""Evaluates temporal formulas on a run that ends in a cycle."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from typing import assert_never

from dsmc.backends.python.worlds import make_world
from dsmc.base.limits import polled
from dsmc.ir import temporal as f
from dsmc.ir.access import looked_at
from dsmc.ir.evaluate import evaluate
from dsmc.ir.expr import Expr, Function
from dsmc.ir.ops import RangeError
from dsmc.ir.system import System
from dsmc.ir.temporal import Formula
from dsmc.ir.types import Value

States = Sequence[dict[str, Value]]


def is_broken(system: System, formula: Formula, states: States, start: int) -> bool:
    """Return whether a formula is false of the lasso whose cycle begins after `start` steps."""
    return not Lasso(system, states, start).holds(formula)


def group_alike(
    e: Expr, functions: Mapping[str, Function], states: Iterable[dict[str, Value]]
) -> Iterator[States]:
    """Split states into series that a condition cannot tell apart, such as those of a long wait."""
    names = looked_at([e], functions)
    for _, alike in groupby(polled(states), lambda state: [state[name] for name in names]):
        yield list(alike)


class Lasso:
    """An infinite run, given by states of which the last equals the one after `start` steps."""

    def __init__(self, system: System, states: States, start: int) -> None:
        self._system = system
        self._functions = system.functions_by_name
        self._start = start
        self._stutters = start == len(states) - 1
        self._states = states if self._stutters else states[:-1]
        #: For each position, the one that follows it.
        self._successors = [*range(1, len(self._states)), start]
        self._known: dict[tuple[Formula, bool], list[bool]] = {}

    def holds(self, formula: Formula, place: int = 0, *, undefined: bool = False) -> bool:
        """Return whether a formula is true after `place` steps.

        `undefined` is the truth value of a condition that has a range error. A negation flips it.
        """
        return self._list_truths(formula, undefined)[self._index(place)]

    def _index(self, time: int) -> int:
        """Return the position in the lasso after any number of steps."""
        period = len(self._states) - self._start
        return time if time < self._start else self._start + (time - self._start) % period

    def _list_truths(self, formula: Formula, undefined: bool) -> list[bool]:
        """Return the truth of a formula at each position."""
        key = (formula, undefined)
        if key not in self._known:
            self._known[key] = self._compute_truths(formula, undefined)
        return self._known[key]

    def _compute_truths(self, formula: Formula, undefined: bool) -> list[bool]:
        """Derive the truth of a formula at each position from that of its operands."""
        match formula:
            case f.Now(condition):
                truths: list[bool] = []
                for states in group_alike(condition, self._functions, self._states):
                    truths += [self._is_true(condition, states[0], undefined)] * len(states)
                return truths
            case f.Not(operand):
                return _negate(self._list_truths(operand, not undefined))
            case f.Both(left, right) | f.Either(left, right):
                combine = all if isinstance(formula, f.Both) else any
                lefts = self._list_truths(left, undefined)
                rights = self._list_truths(right, undefined)
                return [combine(pair) for pair in zip(lefts, rights, strict=True)]
            case f.Next(operand):
                truths = self._list_truths(operand, undefined)
                return [truths[successor] for successor in self._successors]
            case f.Until(left, right):
                lefts = self._list_truths(left, undefined)
                rights = self._list_truths(right, undefined)
                return self._apply_until(lefts, rights)
            case f.Eventually(operand):
                return self._apply_eventually(self._list_truths(operand, undefined))
            case f.Always(operand):
                failures = _negate(self._list_truths(operand, undefined))
                return _negate(self._apply_eventually(failures))
            case _:
                assert_never(formula)

    def _apply_eventually(self, truths: list[bool]) -> list[bool]:
        return self._apply_until([True] * len(truths), truths)

    def _apply_until(self, left: list[bool], right: list[bool]) -> list[bool]:
        truths = list(right)
        for _ in range(2):  # the second pass carries what is true at the cycle's start to its end
            for place in reversed(range(len(truths))):
                truths[place] = right[place] or (left[place] and truths[self._successors[place]])
        return truths

    def _is_true(self, condition: Expr, state: dict[str, Value], undefined: bool) -> bool:
        try:
            return bool(evaluate(condition, make_world(self._system, state)))
        except RangeError:
            return undefined


def _negate(truths: list[bool]) -> list[bool]:
    return [not truth for truth in truths]
