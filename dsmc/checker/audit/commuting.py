"""Test partial-order reduction on concrete runs, without the solver or its encoding.

Example: in some state the stubborn set is {a}, so the search skips the run `b c`. That is right only if `b c`
decides no property, and if `a b c` reaches every state that `b c a` reaches.

A test walks to a random reachable state, and takes a random run outside its stubborn set. It fails unless:

1. no key of a stable target lies on a cycle of that walk (`_check_keys`);
2. the enabled transitions have exactly the steps of the actions from which they were split (`_check_split`);
3. each member of the set commutes with the run (`_check_commutes`);
4. the run decides nothing that the reduced search would miss (`_check_verdicts`).

A *target* consists of the states that decide a property. A set with an enabled *key* of a target need not
lead towards it. A *stable* target is then only postponed: taking the key keeps it within reach.
As in `reduce.partial_order.sets`, a set of transitions is a bit mask.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from random import Random

from dsmc.backends.accelerated.stubborn import StubbornMachine
from dsmc.base.bit_sets import list_bits
from dsmc.checker.audit.stepping import MismatchError, Stepper, Successors, Walk
from dsmc.engine.machine import State
from dsmc.reduce.partial_order.sets import StubbornSets

#: The most steps that lead to a tested state.
_MOST_STEPS_BEFORE = 30
#: The most steps that are taken outside its stubborn set.
_MOST_STEPS_OUTSIDE = 5


class Commuter:
    """Tests the stubborn sets of a system, which are to preserve the properties named in `claims`.

    The `source` has the actions, and `split` has them split into transitions. Both have the same states.
    """

    def __init__(
        self,
        source: Stepper,
        split: Stepper,
        sets: StubbornSets,
        claims: Collection[str],
        random: Random,
    ) -> None:
        self._source = source
        self._split = split
        self._sets = sets
        self._claims = sorted(claims)
        self._random = random
        self._machine = StubbornMachine(sets)

    def test(self) -> bool:
        """Test partial-order reduction in one random state. Raises `MismatchError` if it is wrong there.

        The search would take only the transitions in the state's stubborn set. So a random run of the
        others must commute with them, and must show no violation that the search would miss. Return False
        if the test is inconclusive.
        """
        split = self._split  # the system whose actions are split into finer transitions
        initial = split.draw_initial(self._random)
        prefix = self._walk(initial, split.all_actions, _MOST_STEPS_BEFORE)
        self._check_keys(prefix)

        state = prefix.last
        # Select the stubborn set as the search would, from the truth of the conditions in this state.
        split.effort.spend(len(self._sets.conditions))
        enabled, stubborn = self._sets.select(self._machine.evaluate_conditions(state))
        unsplit_steps = self._source.expand(self._source.all_actions, state)
        if split.error in unsplit_steps.decided:
            return False  # a range error cuts an action short, so its steps are incomplete
        self._check_split(state, enabled, unsplit_steps)

        outside = [number for number in split.all_actions if not stubborn & (1 << number)]
        skipped = self._walk(state, outside, _MOST_STEPS_OUTSIDE)
        if skipped.actions:
            for member in list_bits(stubborn):
                self._check_commutes(member, skipped)
        self._check_verdicts(skipped, enabled, stubborn)
        return True

    def _walk(self, state: State, transitions: Sequence[int], most_steps: int) -> Walk:
        """Return a random run of random length that takes only the given transitions."""
        length = self._random.randint(0, most_steps)
        return self._split.walk(state, transitions, length, self._random)

    def _check_keys(self, run: Walk) -> None:
        """Fail if a run has a cycle through a transition that the reduction assumes to occur finitely often.

        Such a *key* transition lets the search put off the steps towards a violation that cannot be
        undone. On a cycle, it could put them off forever (the ignoring problem).
        """
        keys = self._collect_stable_keys()
        first_visits: dict[State, int] = {}
        for position, state in enumerate(run.states):
            first_visit = first_visits.setdefault(state, position)
            cycle = run.actions[first_visit:position]  # empty if the state is new
            if any(keys & (1 << transition) for transition in cycle):
                raise MismatchError("a transition that is said to be finite lies on a cycle")

    def _check_split(self, state: State, enabled: int, by_actions: Successors) -> None:
        """Fail unless the enabled transitions of a state have the same results as the original actions.

        Partial-order reduction splits each action into finer transitions, which must lose and add
        nothing. `enabled` is their bit mask, and `by_actions` is what the unsplit actions do in the
        state.
        """
        by_transitions = self._split.expand(list_bits(enabled), state)
        has_same_states = set(by_transitions.states) == set(by_actions.states)
        if not has_same_states or by_transitions.decided != by_actions.decided:
            raise MismatchError("the enabled transitions differ from the steps of the actions")

    def _check_commutes(self, member: int, skipped: Walk) -> None:
        """Fail if a transition in the stubborn set does not commute with a run that the search skips.

        Every state that `skipped` and then `member` reach must also be reached by taking `member` first.
        """
        ends_if_last = self._split.take(member, skipped.last).states
        if not ends_if_last:
            return  # it is disabled there

        # A transition may have several successors, so follow all states that the other order can reach.
        ends_if_first = {skipped.first}
        for transition in (member, *skipped.actions):
            sources = ends_if_first
            ends_if_first = set()
            for state in sources:
                ends_if_first.update(self._split.take(transition, state).states)

        if not ends_if_first.issuperset(ends_if_last):
            name = self._split.system.actions[member].origin.title
            raise MismatchError(f"`{name}` does not commute with a run outside its stubborn set")

    def _check_verdicts(self, skipped: Walk, enabled: int, stubborn: int) -> None:
        """Fail if a run that the reduced search skips has a violation or witness that the search would miss.

        The search does not miss one that it finds in the first state of the run, by the transitions in
        the bit mask `stubborn`, or one that it only postpones.
        """
        split = self._split
        found_by_search = split.expand(list_bits(stubborn), skipped.first).decided
        found_by_search |= split.decide_state(skipped.first, self._claims)

        found_by_run = split.decide_state(skipped.last, self._claims)
        found_by_run |= split.expand(split.all_actions, skipped.last).decided

        missed = found_by_run.intersection(self._claims) - found_by_search
        for name in sorted(missed):
            if not self._is_postponed(name, taken=enabled & stubborn, deciding=skipped.last):
                raise MismatchError(f"a run outside a stubborn set decides `{name}`")

    def _is_postponed(self, name: str, taken: int, deciding: State) -> bool:
        """Return whether the search will still find a violation of a property, although it skips this one.

        `deciding` is the skipped state with the violation (or witness), and `taken` is the bit mask of
        the transitions that the search takes instead. These must include a *key* of the property: a
        transition that undoes no violation. It commutes with the skipped run, so the search can still get
        to its successor.
        """
        keys = self._collect_stable_keys(name) & taken
        successors = set(self._split.expand(list_bits(keys), deciding).states)
        if not successors:
            return False
        # The violation must still be there after each key.
        return all(self._split.decide_state(state, [name]) for state in successors)

    def _collect_stable_keys(self, name: str | None = None) -> int:
        """Return a bit mask of the transitions that may be taken first because they undo no violation.

        These *keys* are collected for one property, or by default for all.
        """
        keys = 0
        # A target is the set of states that violate a property, or witness it.
        for target in self._sets.targets:
            if target.is_stable and name in (None, target.name):
                keys |= target.keys
        return keys
