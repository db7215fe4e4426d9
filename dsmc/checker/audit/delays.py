"""Test that a delay step of length 1 has the same result as a tick.

A delay step, or *leap*, lets several ticks pass at once (`docs/design/delays.md`). If the shortest leap is
the tick, then the system with leaps has every run of the original, which is all that a proof needs.
"""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.growing import some_of
from dsmc.engine.sampling import sample_successors
from dsmc.engine.splitmix import SplitMix
from dsmc.traces.runs.ticks import Ticks

_RUNS = 6
_STEPS_PER_RUN = 50


def has_every_tick(machine: PythonMachine) -> bool:
    """Test, on random runs, that letting one unit of time pass in a delay step is the same as a tick.

    A delay step, or *leap*, stands for several ticks. If the shortest one equals the tick, the system
    with leaps has every run of the original, so a proof for it carries over.
    """
    leaps = machine.leaps
    assert leaps is not None
    ticks = Ticks(machine)
    random = SplitMix(0)
    initial = some_of(machine.initial)
    if not initial:
        return True

    for _ in range(_RUNS):
        state = random.choice(initial)
        for _ in range(_STEPS_PER_RUN):
            if machine.is_within and not machine.is_within(state):
                break
            after_tick = ticks.take(state, ticks.key)
            after_shortest_leap = leaps.take(state, 1)
            if after_tick != after_shortest_leap:
                return False

            # Single ticks would rarely reach the end of a long wait, so a run may also leap there.
            longest = leaps.measure(state)
            successors = list(sample_successors(machine, state))
            for length in (longest - 1, longest):
                if length > 0:
                    successors.append(leaps.take(state, length))
            if not successors:
                break
            state = random.choice(successors)
    return True
