"""Checks symmetry reduction, which leaves a system as it is."""

from __future__ import annotations

import itertools
from random import Random

from dsmc.backends.python.forms import make_permuter
from dsmc.checker.audit.stepping import SHARES, MismatchError, Stepper
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.temporal import conditions
from dsmc.reduce.symmetry.permute import Symmetric, count_pinned

#: The most steps that lead to a tested state, and the most successors of it that are compared.
_PREFIX, _COMPARED = 30, 5
#: The effort of permuting one cell.
_PERMUTING_COST = 2


def _draw_state(stepper: Stepper, random: Random) -> State:
    """The last state of a random run from a random state."""
    share = random.choice(SHARES)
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
        state = _draw_state(stepper, random)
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
        for successor in random.sample(list(successors), min(len(successors), _COMPARED)):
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
