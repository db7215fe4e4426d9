"""Compares the steps, guards and properties seen in random runs with the encoding that `dsmc prove` uses.

The comparisons take turns among the actions and properties, so that a small effort still covers rare steps.
"""

from __future__ import annotations

import functools
import itertools
import random
from collections.abc import Iterator, Sequence
from contextlib import suppress

from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.checker.audit.effort import Effort
from dsmc.checker.audit.runs import Sample
from dsmc.engine.growing import EnoughError
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.names import shown
from dsmc.ir.ops import RangeError
from dsmc.ir.temporal import conditions
from dsmc.smt.agreement import UNBOUNDED, Agreement, Bounds, Labels, Values

#: The cost of a comparison, apart from its terms.
_COMPARISON_COST = 20

_Step = tuple[State, RawStep]


class Comparison:
    """Compares a machine with the encoding of a system, until the effort is spent."""

    def __init__(
        self,
        machine: PythonMachine,
        system: y.System,
        effort: Effort,
        seed: int,
        bounds: Bounds | None = None,
    ) -> None:
        self._machine, self._system, self._effort = machine, system, effort
        self._agreement = Agreement(system, effort.spend, bounds or UNBOUNDED)
        self._functions = {function.name: function for function in system.functions}
        self._decode = functools.cache(machine.decode)
        self._random = random.Random(seed)  # noqa: S311
        self.count = 0

    def find_mismatch(self, sample: Sample) -> str:
        """Describe the first thing that the encoding gets wrong. Empty if there is none."""
        steps: dict[int, list[_Step]] = {}
        for state, enabled in sample.enabled.items():
            for step in enabled:
                steps.setdefault(step[0], []).append((state, step))
        states = list(sample.enabled)
        every = [(source, step[-1]) for some in steps.values() for source, step in some]
        every = every or [(state, state) for state in sample.initial]
        turns = [self._compare_steps(number, some, states) for number, some in steps.items()]
        self._random.shuffle(turns)
        turns += [self._compare_property(prop, every) for prop in self._system.properties]
        turns.append(self._compare_starts(sample.initial))
        with suppress(EnoughError):
            while turns:
                for turn in list(turns):
                    self._effort.spend(_COMPARISON_COST)
                    if (mismatch := next(turn, None)) is None:
                        turns.remove(turn)
                    elif mismatch:
                        return mismatch
                    else:
                        self.count += 1
        return ""

    def _compare_condition(
        self, condition: x.Expr, labels: Labels, state: Values, old: Values
    ) -> bool:
        """Does the encoding agree with the evaluator on a condition?"""
        names = {name: value for name, value, _ in labels}
        try:
            value = bool(evaluate(condition, World(self._functions, state, old), names))
        except RangeError:
            value = None
        return self._agreement.admits_value(condition, value, labels, state, old)

    def _compare_starts(self, initial: Sequence[State]) -> Iterator[str]:
        for state in self._random.sample(initial, min(len(initial), self._effort.limit)):
            agrees = self._agreement.admits_start(self._decode(state))
            yield "" if agrees else "the encoding excludes an initial state"

    def _compare_steps(self, number: int, steps: list[_Step], states: list[State]) -> Iterator[str]:
        """After each step comes its guard, with the same parameters in a state where it may be false."""
        action = self._system.actions[number]
        name, has_guard = shown(action.name), action.guard != x.TRUE and _is_evaluable(action.guard)
        remaining = self._random.sample(steps, len(steps))
        labels: Labels = ()
        for other in self._random.sample(states, len(states)):
            if remaining:
                source, step = remaining.pop()
                labels = self._machine.decode_step(step).labels
                before, after = self._decode(source), self._decode(step[-1])
                agrees = self._agreement.admits_step(action, labels, before, after)
                yield "" if agrees else f"the encoding excludes a step of `{name}`"
            if has_guard:
                state = self._decode(other)
                agrees = self._compare_condition(action.guard, labels, state, state)
                yield "" if agrees else f"the guard of `{name}` is encoded wrongly"

    def _compare_property(
        self, prop: y.Property, steps: list[tuple[State, State]]
    ) -> Iterator[str]:
        evaluable = list(filter(_is_evaluable, _list_conditions(prop)))
        order = self._random.sample(steps, len(steps)) if evaluable else []
        for (source, target), condition in zip(order, itertools.cycle(evaluable)):
            agrees = self._compare_condition(
                condition, (), self._decode(target), self._decode(source)
            )
            yield "" if agrees else f"the property `{prop.name}` is encoded wrongly"


def _list_conditions(prop: y.Property) -> list[x.Expr]:
    match prop:
        case y.Invariant(_, e) | y.Transition(_, e) | y.Quiescent(_, e) | y.Reachable(_, e):
            return [e]
        case y.NoDeadlock(_, final):
            return [final]
        case y.Temporal(_, _, formula):
            return list(conditions(formula))
        case _:
            return []


def _is_evaluable(condition: x.Expr) -> bool:
    """The state of a history observer means nothing to the evaluator, or to the encoding."""
    return not any(isinstance(part, x.Observe) for part in x.walk(condition))
