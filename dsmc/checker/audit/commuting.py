"""Checks the two reductions that leave a system as it is: symmetry, and stubborn sets."""

from __future__ import annotations

import itertools
from collections.abc import Collection
from random import Random

from dsmc.backends.python.forms import make_permuter
from dsmc.checker.audit.stepping import SHARES, MismatchError, Stepper
from dsmc.engine.liveness.formula import may_be
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.temporal import conditions
from dsmc.reduce.por.stubborn import Stubborn
from dsmc.reduce.symmetry.permute import Symmetric, count_pinned

#: The most steps that lead to a tested state, and that are taken outside a stubborn set.
_PREFIX, _OUTSIDE = 30, 5
#: The effort of permuting one cell.
_PERMUTING_COST = 2


def _draw_state(stepper: Stepper, share: float, random: Random) -> State:
    """The last state of a random run from a random state."""
    state = stepper.scramble(stepper.draw_initial(random), share, random)
    run = itertools.islice(stepper.walk(state, stepper.every, random), random.randint(0, _PREFIX))
    return [state, *(target for _, target in run)][-1]


class Permuter:
    """A permutation must commute with the steps from a random state, and preserve what they decide."""

    def __init__(self, stepper: Stepper, group: tuple[Symmetric, ...], random: Random) -> None:
        self._stepper, self._random, self._pinned = stepper, random, count_pinned(group)
        system = stepper.system
        self._permute = make_permuter(system, group)
        formulas = (prop.formula for prop in system.properties if isinstance(prop, y.Temporal))
        observed = [e for formula in formulas for e in conditions(formula)]
        self._facts = stepper.machine.facts(observed) if observed else lambda _: 0

    def test(self) -> bool:
        """Test one state, and return whether that was conclusive. Raises `MismatchError`."""
        stepper, machine, random = self._stepper, self._stepper.machine, self._random
        state = _draw_state(stepper, random.choice(SHARES), random)
        permutation = {
            of: (*range(pinned), *random.sample(range(pinned, of.size), of.size - pinned))
            for of, pinned in self._pinned.items()
        }

        def permute(state: State) -> State:
            stepper.effort.spend(_PERMUTING_COST * len(stepper.cells.all))
            return machine.encode(self._permute(machine.decode(state), permutation))

        other = permute(state)
        (successors, decided), (others, also_decided) = map(self._expand, (state, other))
        if stepper.error in decided | also_decided:
            return False  # the order of names decides which steps precede the error
        if differing := sorted(decided ^ also_decided):
            raise MismatchError(f"a permutation changes the verdict of a state on `{differing[0]}`")
        if any(observe(state) != observe(other) for observe in (self._facts, stepper.is_within)):
            raise MismatchError("a permutation changes the truth of a condition")
        for successor in random.sample(list(successors), min(len(successors), _OUTSIDE)):
            if permute(successor) not in others:
                name = stepper.system.actions[successors[successor]].name
                raise MismatchError(f"a permutation does not commute with `{name}`")
        return True

    def _expand(self, state: State) -> tuple[dict[State, int], set[str]]:
        """The successors, each with an action that leads to it, and what the state and its steps decide."""
        stepper, successors = self._stepper, dict[State, int]()
        decided = stepper.decide_state(state, stepper.names)
        for action in stepper.every:
            found, names = stepper.take(action, state)
            successors |= dict.fromkeys(found, action)
            decided |= names
        return successors, decided


class Commuter:
    """After a run outside a stubborn set, each step in the set must also be possible before that run, with
    the same result. The run must not decide a property.

    The relations may rest on invariants, so only reachable states are tested.
    """

    def __init__(
        self, stepper: Stepper, order: Stubborn, claims: Collection[str], random: Random
    ) -> None:
        self._stepper, self._order, self._random = stepper, order, random
        self._claims = [name for name in stepper.names if name in claims]
        self._facts = stepper.machine.facts(order.conditions)

    def test(self) -> bool:
        """Test one state, and return whether that was conclusive. Raises `MismatchError`."""
        stepper, order, random = self._stepper, self._order, self._random
        first = _draw_state(stepper, 0.0, random)
        facts, numbers = self._facts(first), range(len(order.conditions))
        stepper.effort.spend(len(numbers))
        true = [bool(facts & may_be(n, True)) for n in numbers]
        if any(true[n] and facts & may_be(n, False) for n in numbers):
            return False
        chosen = order.chosen(true, order.possible(true))
        inside = [n for n in stepper.every if chosen >> n & 1]
        outside = [n for n in stepper.every if not chosen >> n & 1]
        run = list(itertools.islice(stepper.walk(first, outside, random), _OUTSIDE))
        last = run[-1][1] if run else first
        if not stepper.is_within(last):
            return False
        if not stepper.decide_state(first, self._claims):
            decided = stepper.decide_state(last, self._claims)
            decided.update(*(stepper.take(action, last)[1] for action in outside))
            if missed := sorted(decided.intersection(self._claims)):
                raise MismatchError(f"a run outside a stubborn set decides `{missed[0]}`")
        for action in inside if run else ():
            after, failed = stepper.take(action, last)
            at_first = stepper.take(action, first)[1] if failed else failed
            new = failed.intersection(self._claims) - at_first
            if new and stepper.error not in at_first:
                raise MismatchError(f"a run outside a stubborn set lets a step decide `{min(new)}`")
            states = {first}
            for step in (action, *(step for step, _ in run)) if after else ():
                taken = [stepper.take(step, state) for state in states]
                states = {state for found, _ in taken for state in found}
                failed = failed.union(*(names for _, names in taken))
            if after and not states.issuperset(after) and stepper.error not in failed:
                name = stepper.system.actions[action].name
                raise MismatchError(
                    f"`{name}` does not commute with a run outside its stubborn set"
                )
        return True
