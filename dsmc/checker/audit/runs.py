"""Take random runs of a system from its initial states, and look for ones that decide properties.

Unlike the runs that test reductions, these are real: one that violates a property is a counterexample.
"""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from contextlib import suppress
from operator import itemgetter

from dsmc.backends.accelerated.leaps import compile_leaps
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.frozen import Frozen
from dsmc.checker.audit.effort import Effort
from dsmc.engine.growing import EnoughError
from dsmc.engine.judge import is_within
from dsmc.engine.lookout import Lookout
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.engine.simulate import Choice, swarm, uniform
from dsmc.engine.splitmix import SplitMix
from dsmc.traces.lifting.delays import restore_ticks

#: The first run has at most this many steps, and each later run one more.
_FIRST_DEPTH = 60
#: The effort of choosing a step.
_CHOICE_COST = 3
#: Trying this many actions in a new state costs as much as one step.
_ACTIONS_PER_STEP = 2

#: Returns the number of the action of a `RawStep`.
_get_action = itemgetter(0)


class Sample(Frozen):
    """What some random runs saw."""

    #: The runs that decide properties, by the number of the property.
    decided: dict[int, Run]
    initial: Sequence[State]
    #: For each visited state, one random step of each enabled action.
    enabled: dict[State, list[RawStep]]
    #: The number of steps in all runs.
    steps: int


def take_runs(machine: PythonMachine, claims: frozenset[int], effort: Effort, seed: int) -> Sample:
    """Take random runs within the state constraint, until the effort is spent.

    The properties numbered in `claims` are evaluated on each successor of a visited state, whether or not
    the run goes there.
    """
    walker = _Walker(machine, claims, effort, seed)
    if walker.initial:
        with suppress(EnoughError):  # this ends the loop once the effort is spent
            for number in itertools.count():
                walker.take_run(number)
    return walker.build_sample()


class _Walker:
    """Takes random runs, and expands each state only on its first visit."""

    def __init__(
        self, machine: PythonMachine, claims: frozenset[int], effort: Effort, seed: int
    ) -> None:
        self._machine = machine
        self._effort = effort
        self._seed = seed
        self._lookout = Lookout(machine, claims)
        self.initial = self._lookout.start()
        #: For each action that is a tick, a function that lets several ticks pass.
        self._leaps = compile_leaps(machine.system)
        #: The steps from each visited state, grouped by action.
        self._visited: dict[State, list[list[RawStep]]] = {}
        self._steps_taken = 0

    def take_run(self, number: int) -> None:
        """Take the run with this number. Runs alternate between two schedulers. Raises `EnoughError`."""
        random = SplitMix(self._seed, number)
        make_scheduler = uniform if number % 2 == 0 else swarm
        choose = make_scheduler(random, length=0)  # neither needs the length

        path = [random.choice(self.initial)]
        for position in range(_FIRST_DEPTH + number):
            self._effort.spend(_CHOICE_COST)
            state = path[-1]
            if not is_within(self._machine, state):
                return
            if state not in self._visited:
                self._expand_last(path)

            # Offer the scheduler one step of each action, so that an action with many steps is no likelier.
            choices = []
            for steps_of_action in self._visited[state]:
                action, _labels, _events, target = random.choice(steps_of_action)
                choices.append(Choice(action, actor=action, target=target))
            if not choices:
                return
            path.append(self._take(choose(choices, position), state, random))
            self._steps_taken += 1

    def _expand_last(self, path: list[State]) -> None:
        """Store the steps from the last state of a path, and evaluate the properties on them."""
        state = path[-1]
        steps = self._machine.list_raw_steps(state)
        self._lookout.look(path)  # it keeps each run that violates or witnesses a property

        cost = len(steps) + len(self._machine.system.actions) // _ACTIONS_PER_STEP
        if not self._visited:
            cost = 0  # the first state is free, or one with many steps could end the audit at once
        self._visited[state] = [list(group) for _, group in itertools.groupby(steps, _get_action)]
        self._effort.spend(cost)

    def _take(self, chosen: Choice, state: State, random: SplitMix) -> State:
        """Return the state after a chosen step. If it is a tick, several may pass, to get past long waits."""
        after_leaps: list[State] = []
        if chosen.action in self._leaps:
            # The compiled function appends its results to these two lists.
            ignored_failures: list[int] = []
            self._leaps[chosen.action](state, after_leaps, ignored_failures)
        return random.choice(after_leaps) if after_leaps else chosen.target

    def build_sample(self) -> Sample:
        """Return what the runs have seen so far."""
        random = SplitMix(self._seed)
        enabled = {}
        for state, by_action in self._visited.items():
            enabled[state] = [random.choice(steps) for steps in by_action]

        runs = self._lookout.decided
        decided = {number: restore_ticks(self._machine, run) for number, run in runs.items()}
        return Sample(decided, self.initial, enabled, steps=self._steps_taken)
