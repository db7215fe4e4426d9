"""Leaps for random runs that must keep the real tick for their other work, such as an audit."""

from __future__ import annotations

from dsmc.backends.python.machine import ByAction, PythonMachine
from dsmc.base.frozen import replace
from dsmc.ir.system import System
from dsmc.reduce.delays.leaping import add_leaps


def compile_leaps(system: System) -> dict[int, ByAction]:
    """Return the code to run in place of the tick, by the tick's number. It is empty without long waits."""
    leaping = add_leaps(system)
    return {
        number: PythonMachine(replace(leaping, actions=(action,))).apart()[0]
        for number, action in enumerate(leaping.actions)
        if action is not system.actions[number]
    }
