"""The random runs of an audit."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from contextlib import suppress
from operator import itemgetter

from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.backends.python.random_leaps import compile_leaps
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
#: The cost of choosing a step, and of trying this many actions in a new state.
_CHOICE_COST = 3
_ACTIONS_PER_STEP = 2


class Sample(Frozen):
    """What random runs saw: the runs that decide properties, and for each visited state one random
    step of each enabled action.
    """

    decided: dict[int, Run]
    initial: Sequence[State]
    enabled: dict[State, list[RawStep]]
    steps: int


def take_runs(machine: PythonMachine, claims: frozenset[int], effort: Effort, seed: int) -> Sample:
    """Take runs within the state constraint until the effort is spent. Each successor of a visited state is
    checked, whether or not the run goes there.
    """
    lookout = Lookout(machine, claims)
    initial = lookout.start()
    visited: dict[State, list[list[RawStep]]] = {}
    leaps = compile_leaps(machine.system)
    taken = 0

    def list_actions(path: list[State]) -> list[list[RawStep]]:
        """The steps of each action from the last state."""
        if path[-1] not in visited:
            steps = machine.list_raw_steps(path[-1])
            lookout.look(path)
            cost = len(steps) + len(machine.system.actions) // _ACTIONS_PER_STEP
            is_first = not visited  # it is free, or a wide first step would end the audit
            by_action = itertools.groupby(steps, key=itemgetter(0))
            visited[path[-1]] = [list(group) for _, group in by_action]
            effort.spend(0 if is_first else cost)
        return visited[path[-1]]

    def take(chosen: Choice, state: State, random: SplitMix) -> State:
        """A run may leap where it has chosen a tick. The recorded steps are those of the system."""
        targets: list[State] = []
        if chosen.action in leaps:
            leaps[chosen.action](state, targets, [])
        return random.choice(targets) if targets else chosen.target

    with suppress(EnoughError):
        for number in itertools.count() if initial else ():
            random = SplitMix(seed, number)
            choose = (uniform, swarm)[number % 2](random, 0)
            path = [random.choice(initial)]
            for step in range(_FIRST_DEPTH + number):
                effort.spend(_CHOICE_COST)
                actions = list_actions(path) if is_within(machine, path[-1]) else []
                if not actions:
                    break
                choices = [Choice(n, n, target) for n, _, _, target in map(random.choice, actions)]
                path.append(take(choose(choices, step), path[-1], random))
                taken += 1
    random = SplitMix(seed)
    enabled = {state: [random.choice(g) for g in actions] for state, actions in visited.items()}
    decided = {number: restore_ticks(machine, run) for number, run in lookout.decided.items()}
    return Sample(decided, initial, enabled, taken)
