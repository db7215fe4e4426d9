"""Chooses between the reference engine that enumerates every choice and the one that samples."""

from __future__ import annotations

from random import Random

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.ir.system import System
from dsmc.ir.width import list_wide_choices, most_choices
from dsmc.reduce.delays.step import find_delay

#: A replay enumerates the choices of a step if there are at most so many.
MOST_REPLAYED = 4096


def needs_sampling(system: System) -> bool:
    """Return whether the wide choices of some step are too many to enumerate in each state of a run.

    Those of a delay step always are, because nearly every state has that step.
    """
    is_costly = most_choices(system) > MOST_REPLAYED or find_delay(system) is not None
    return is_costly and bool(list_wide_choices(system))


def build_machine(system: System, random: Random | None = None) -> PythonMachine:
    """Return a machine for taking single runs of a system. It samples wide choices if it must.

    If it `is_sampled`, the absence of a run proves nothing. With `random`, it adds random values.
    """
    if not needs_sampling(system):
        return LeapingMachine(system)
    from dsmc.backends.symbolic.sampled import SampledMachine

    return SampledMachine(system, random=random)
