"""Tests that a delay step of one tick is the tick. A proof with delay steps needs no more than that."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.growing import some_of
from dsmc.engine.sampling import sample_successors
from dsmc.engine.splitmix import SplitMix
from dsmc.traces.runs.ticks import Ticks

_WALKS, _STEPS = 6, 50


def has_every_tick(machine: PythonMachine) -> bool:
    """Compare both steps along seeded random runs, which pass long waits by leaps."""
    leaps, ticks, random = machine.leaps, Ticks(machine), SplitMix(0)
    assert leaps is not None
    initial = some_of(machine.initial)
    for _ in range(_WALKS if initial else 0):
        state = random.choice(initial)
        for _ in range(_STEPS):
            if machine.is_within and not machine.is_within(state):
                break
            if ticks.take(state, ticks.key) != leaps.take(state, 1):
                return False
            longest = leaps.measure(state)
            waits = (leaps.take(state, count) for count in (longest - 1, longest) if count > 0)
            if not (successors := [*sample_successors(machine, state), *waits]):
                break
            state = random.choice(successors)
    return True
