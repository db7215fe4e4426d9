"""Checks stubborn sets on concrete runs, without the solver or its encoding."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import islice
from random import Random

from dsmc.backends.python.stubborn import StubbornMachine
from dsmc.checker.audit.stepping import MismatchError, Stepper
from dsmc.engine.machine import State
from dsmc.reduce.partial_order.sets import StubbornSets, list_bits

#: The most steps that lead to a tested state, and that are taken outside its stubborn set.
_PREFIX, _OUTSIDE = 30, 5


class Commuter:
    """Tests the stubborn set of a reachable state against a random run outside the set.

    The `source` has the actions, and `split` the transitions. Both have the same states.
    """

    def __init__(
        self,
        source: Stepper,
        split: Stepper,
        sets: StubbornSets,
        claims: Collection[str],
        random: Random,
    ) -> None:
        self._source, self._split, self._sets, self._random = source, split, sets, random
        self._claims = sorted(claims)
        self._machine = StubbornMachine(sets)

    def test(self) -> bool:
        """Test one state, and return whether that was conclusive. Raises `MismatchError`."""
        split, random = self._split, self._random
        start = split.draw_initial(random)
        prefix = list(islice(split.walk(start, split.every, random), random.randint(0, _PREFIX)))
        self._check_keys(start, prefix)
        first = prefix[-1][1] if prefix else start
        split.effort.spend(len(self._sets.conditions))
        enabled, chosen = self._sets.select(self._machine.evaluate_conditions(first))
        successors, decided = _expand(self._source, self._source.every, first)
        if split.error in decided:
            return False
        if (successors, decided) != _expand(split, list(list_bits(enabled)), first):
            raise MismatchError("the enabled transitions differ from the steps of the actions")
        outside = [n for n in split.every if not chosen >> n & 1]
        run = list(islice(split.walk(first, outside, random), random.randint(0, _OUTSIDE)))
        last = run[-1][1] if run else first
        for number in list_bits(chosen) if run else ():
            self._check_commutes(number, first, run)
        known = _expand(split, list(list_bits(chosen)), first)[1]
        known |= split.decide_state(first, self._claims)
        later = split.decide_state(last, self._claims) | _expand(split, split.every, last)[1]
        for name in sorted(later.intersection(self._claims) - known):
            if not self._is_postponed(name, enabled & chosen, last):
                raise MismatchError(f"a run outside a stubborn set decides `{name}`")
        return True

    def _check_keys(self, start: State, run: Sequence[tuple[int, State]]) -> None:
        """A cycle of keys could postpone a stable target forever: the ignoring problem."""
        seen = {start: 0}
        for length, (_, state) in enumerate(run, start=1):
            cycle = [number for number, _ in run[seen.setdefault(state, length) : length]]
            if any(t.is_stable and t.keys >> n & 1 for t in self._sets.targets for n in cycle):
                raise MismatchError("a transition that is said to be finite lies on a cycle")

    def _check_commutes(self, number: int, first: State, run: Sequence[tuple[int, State]]) -> None:
        """Each step of a transition after the run must also be possible before it, with the same end."""
        after, states = self._split.take(number, run[-1][1])[0], {first}
        for step in (number, *(other for other, _ in run)) if after else ():
            states = {new for state in states for new in self._split.take(step, state)[0]}
        if after and not states.issuperset(after):
            name = self._split.system.actions[number].origin.title
            raise MismatchError(f"`{name}` does not commute with a run outside its stubborn set")

    def _is_postponed(self, name: str, taken: int, last: State) -> bool:
        """Does a key of a stable target lead on from the last state, to states that all decide it too?"""
        keys = sum(t.keys for t in self._sets.targets if t.is_stable and t.name == name) & taken
        states, _ = _expand(self._split, list(list_bits(keys)), last)
        return bool(states) and all(self._split.decide_state(state, [name]) for state in states)


def _expand(stepper: Stepper, actions: Sequence[int], state: State) -> tuple[set[State], set[str]]:
    """Return the successors by some actions, and the properties that their steps decide."""
    taken = [stepper.take(action, state) for action in actions]
    return {s for found, _ in taken for s in found}, {n for _, names in taken for n in names}
