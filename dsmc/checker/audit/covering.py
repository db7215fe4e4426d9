"""Checks that a saturated system simulates random runs of its source, step by step."""

from __future__ import annotations

import itertools
from collections.abc import Collection
from random import Random
from typing import Any

from dsmc.checker.audit.stages import Stage
from dsmc.checker.audit.stepping import SHARES, MismatchError, Stepper
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.reduce.saturation.facts import name_values

_MOST_STEPS = 30
#: The chance that the source loses all messages that are facts. The target covers that state too.
_LOSING = 0.2


class Coverer:
    """Keeps a state of the target that covers that of a run, and decides at least the same properties."""

    def __init__(
        self, stage: Stage, source: Stepper, target: Stepper, facts: Collection[str], random: Random
    ) -> None:
        self._source, self._target, self._facts, self._random = source, target, facts, random
        self._claims = stage.list_claims()
        self._kept = {v.name for v in target.system.variables}

    def test(self) -> bool:
        """Follow one run, and return whether the target had no range error. Raises `MismatchError`."""
        source, target, random = self._source, self._target, self._random
        state = source.draw_initial(random)
        if (cover := self._find_cover(state, target.initial)) is None:
            return False  # the target has a range error or too many initial states
        if share := random.choice(SHARES) * random.randrange(2):
            state = source.scramble(state, share, random)
            cover = self._abstract(state, cover)
        for _ in range(random.randint(1, _MOST_STEPS)):
            if random.random() < _LOSING:
                values = source.machine.decode(state) | dict.fromkeys(self._facts, ())
                state = source.machine.encode(values)
            decided = source.decide_state(state, self._claims)
            if not source.is_within(state):
                break
            steps = [target.take(action, cover) for action in target.every]
            names = set[str]().union(*(names for _, names in steps))
            if target.error in names:
                return False
            decided.update(*(source.take(action, state)[1] for action in source.every))
            missed = decided.intersection(self._claims) - names
            if missed := missed - target.decide_state(cover, missed):
                raise MismatchError(f"the saturated system misses the verdict on `{min(missed)}`")
            if (step := next(source.walk(state, source.every, random), None)) is None:
                break
            action, state = step
            successors = itertools.chain.from_iterable(found for found, _ in steps)
            if (cover := self._find_cover(state, [cover, *dict.fromkeys(successors)])) is None:
                title = source.system.actions[action].origin.title
                raise MismatchError(f"the saturated system cannot follow `{title}`")
        return True

    def _abstract(self, state: State, other: State) -> State:
        """Return the least state that covers one. The target's own variables are those of another."""
        values = self._target.machine.decode(other)
        for name, value in self._source.machine.decode(state).items():
            if name in self._kept:
                values[name] = tuple(dict.fromkeys(value)) if name in self._facts else value
            elif name_values(name) in self._kept:
                values[name_values(name)] = self._wrap(name, value)
        return self._target.machine.encode(values)

    def _find_cover(self, state: State, candidates: list[State]) -> State | None:
        real = self._source.machine.decode(state)
        records = (name for name in real if name_values(name) in self._kept)
        least = {name_values(name): self._wrap(name, real[name]) for name in records}

        def covers(candidate: State) -> bool:
            self._source.effort.spend(1)
            values = self._target.machine.decode(candidate)
            return all(
                {*value} <= {*values[name]} if name in self._facts else value == values[name]
                for name, value in real.items()
                if name in values
            ) and all(_is_within(value, values[name]) for name, value in least.items())

        return next(filter(covers, candidates), None)

    def _wrap(self, name: str, value: Any) -> Any:
        """Return the possible values of a record that is known to have one value."""

        def wrap(of: t.Type, value: Any) -> Any:
            if not isinstance(of, t.Map):
                return frozenset({value})
            if isinstance(value, frozenset):  # a set that is split into its members
                value = [member in value for member in t.values(of.key)]
            return tuple(wrap(of.value, entry) for entry in value)

        return wrap(self._target.system.variable(name_values(name)).type, value)


def _is_within(some: Any, possible: Any) -> bool:
    return some <= possible if isinstance(some, frozenset) else all(map(_is_within, some, possible))
