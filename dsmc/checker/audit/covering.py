"""Test that a saturated system simulates random runs of its source, step by step.

Saturation (`reduce.saturation`) turns some channels into *facts*, which hold every message that may be in
flight. It replaces some variables, the *records*, by the sets of their possible values. A saturated state
*covers* a real one if it has all its facts, allows the values of its records, and agrees on the other
shared variables. For example, a state with the facts {Vote(1), Vote(2)} covers one that has two copies of
Vote(1) in flight.

A test keeps a cover for the current state of a random run. It fails unless:

1. the cover and its steps decide whatever the state and its steps decide (`_check_verdicts`);
2. after each step, the same cover or one of its successors covers the new state (`_follow_step`).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from random import Random
from typing import Any

from dsmc.checker.audit.stages import Stage
from dsmc.checker.audit.stepping import SHARES, MismatchError, Stepper, Walk
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.reduce.saturation.facts import name_values

_MOST_STEPS = 30
#: The chance that the source loses all messages that are facts. The cover must stand for that state too.
_LOSS_CHANCE = 0.2


class Coverer:
    """Tests a saturated `target` against its `source`. `facts` names the saturated channels."""

    def __init__(
        self, stage: Stage, source: Stepper, target: Stepper, facts: Collection[str], random: Random
    ) -> None:
        self._source = source
        self._target = target
        self._saturated_channels = facts
        self._random = random
        self._claims = stage.list_claims()
        self._target_variables = {variable.name for variable in target.system.variables}

    def test(self) -> bool:
        """Test that the saturated system simulates one random run of the original.

        Throughout the run, some saturated state must *cover* the real one: it has all its messages, and
        allows its values. Raises `MismatchError` if none does. Return False if the test is inconclusive.
        """
        state = self._source.draw_initial(self._random)
        cover = self._find_cover(state, self._target.initial)
        if cover is None:
            return False  # the target may have a range error or too many initial states

        # Some runs begin with random values, to reach situations that short real runs do not.
        random_share = self._random.choice(SHARES)
        may_scramble = self._random.randrange(2) == 1
        if may_scramble and random_share > 0:
            state = self._source.scramble(state, random_share, self._random)
            cover = self._build_least_cover(state, defaults=cover)
        return self._follow_run(state, cover)

    def _follow_run(self, state: State, cover: State) -> bool:
        """Take a random run of the original from `state`, and follow it in the saturated system from `cover`.

        A *cover* is a saturated state that has all the messages of the real one, and allows its values.
        It must show each violation that the real state shows, and have a successor that covers the next
        state, or do so itself. Raises `MismatchError` otherwise. Return False if the test is
        inconclusive.
        """
        source = self._source
        target = self._target
        for _ in range(self._random.randint(1, _MOST_STEPS)):
            if self._random.random() < _LOSS_CHANCE:  # the cover must also stand for fewer messages
                state = self._empty_saturated_channels(state)
            decided = source.decide_state(state, self._claims)
            if not source.is_within(state):
                break

            from_cover = target.expand(target.all_actions, cover)
            if target.error in from_cover.decided:
                return False  # the range error may hide the step that the run needs
            decided |= source.expand(source.all_actions, state).decided
            # A violation that no step from the cover shows must show in the cover itself.
            self._check_verdicts(cover, decided - from_cover.decided)

            step = source.walk(state, source.all_actions, length=1, random=self._random)
            if not step.actions:
                break
            state = step.last
            cover = self._follow_step(step, [cover, *from_cover.states])
        return True

    def _empty_saturated_channels(self, state: State) -> State:
        """Return a state of the original system without the messages that saturation keeps forever."""
        machine = self._source.machine
        empty_channels = dict.fromkeys(self._saturated_channels, ())
        return machine.encode(machine.decode(state) | empty_channels)

    def _check_verdicts(self, cover: State, decided_by_source: set[str]) -> None:
        """Fail unless a saturated state has the violations and witnesses of the real one it stands for.

        `decided_by_source` names their properties. Only those that saturation claims to preserve are
        compared.
        """
        expected = decided_by_source.intersection(self._claims)
        missed = expected - self._target.decide_state(cover, expected)
        if missed:
            raise MismatchError(f"the saturated system misses the verdict on `{min(missed)}`")

    def _follow_step(self, step: Walk, candidates: list[State]) -> State:
        """Return a saturated state, among the candidates, that stands for the real state after a step.

        If there is none, the saturated system does not simulate the original, and the audit fails.
        """
        cover = self._find_cover(step.last, candidates)
        if cover is None:
            (action,) = step.actions
            title = self._source.system.actions[action].origin.title
            raise MismatchError(f"the saturated system cannot follow `{title}`")
        return cover

    def _find_cover(self, state: State, candidates: Iterable[State]) -> State | None:
        """Return the first saturated candidate that has a real state's messages and allows its values."""
        real = self._source.machine.decode(state)
        value_sets = self._build_value_sets(real)
        for candidate in candidates:
            self._source.effort.spend(1)
            if self._covers(self._target.machine.decode(candidate), real, value_sets):
                return candidate
        return None

    def _covers(
        self, saturated: Mapping[str, Any], real: Mapping[str, Any], value_sets: Mapping[str, Any]
    ) -> bool:
        """Return whether a saturated state stands for a real one. Both map variables to values.

        It must have every message that is really in flight, allow the real value wherever it keeps a set
        of possible values, and agree on the other variables. `value_sets` has those real values, as sets.
        """
        for name, value in real.items():
            if name not in saturated:
                continue
            if name in self._saturated_channels:
                if not set(value).issubset(saturated[name]):
                    return False
            elif value != saturated[name]:
                return False
        return all(_is_included(value, saturated[name]) for name, value in value_sets.items())

    def _build_least_cover(self, state: State, defaults: State) -> State:
        """Return the saturated state that has exactly the messages and values of a real state, and no others.

        The variables that the original lacks keep the values that they have in the saturated state
        `defaults`.
        """
        real = self._source.machine.decode(state)
        cover = self._target.machine.decode(defaults) | self._build_value_sets(real)
        for name in self._target_variables.intersection(real):
            if name in self._saturated_channels:
                cover[name] = tuple(dict.fromkeys(real[name]))  # one copy of each message
            else:
                cover[name] = real[name]
        return self._target.machine.encode(cover)

    def _build_value_sets(self, real: Mapping[str, Any]) -> dict[str, Any]:
        """Convert the variables of a real state that saturation replaces by sets of possible values.

        For example, a variable with the value 2 gives {2}, under the name of its set. Others are left out.
        """
        value_sets = {}
        for name, value in real.items():
            set_name = name_values(name)
            if set_name in self._target_variables:
                set_type = self._target.system.variable(set_name).type
                value_sets[set_name] = _make_singletons(set_type, value)
        return value_sets


def _make_singletons(set_type: t.Type, value: Any) -> Any:
    """Return the set that has only one value. If `set_type` is a map, return such a set for each entry."""
    if not isinstance(set_type, t.Map):
        return frozenset({value})
    if isinstance(value, frozenset):  # the target stores a set as a map from elements to Booleans
        value = [element in value for element in t.values(set_type.key)]
    return tuple(_make_singletons(set_type.value, entry) for entry in value)


def _is_included(smaller: Any, larger: Any) -> bool:
    """Return whether the first set is a subset of the second. Maps of sets are compared entry by entry."""
    if isinstance(smaller, frozenset):
        return smaller.issubset(larger)
    return all(map(_is_included, smaller, larger))
