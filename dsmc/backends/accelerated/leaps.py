"""Takes many ticks of a system in the time of one, by running its delay step (see `reduce.delays`)."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any

from dsmc.backends.python.machine import ByAction, PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.expr import Expr
from dsmc.ir.ops import RangeError
from dsmc.ir.system import System
from dsmc.ir.types import Value
from dsmc.reduce.delays.leaping import add_leaps, remove_obstacles
from dsmc.reduce.delays.step import add_delays, add_long_delays, find_delay


class Leaps:
    """The `Leaper` that takes a series of ticks as one delay step. Its states are those of the system."""

    def __init__(self, delayed: y.System) -> None:
        step = find_delay(delayed)
        assert step is not None
        of = step.params[0].type
        assert isinstance(of, t.Int)
        self.name = step.name
        self.longest = of.high
        alone = replace(delayed, actions=(step,), tries_all=True)
        self._machine = PythonMachine(alone, lambda *_: self._list_chosen)
        self._chosen = 1

    def _list_chosen(self, _name: str, _of: object, low: int, high: int) -> Iterable[int]:
        return (self._chosen,) if low <= self._chosen <= high else ()

    def take(self, state: State, ticks: int) -> State | None:
        """See `Leaper`."""
        self._chosen = ticks
        (delay,) = self._machine.raw_actions
        steps: list[Any] = []
        scratch = [(), (), ""]  # generated code notes its progress here, for the report of an error
        with suppress(RangeError):
            delay(state, steps, scratch)
        return next((target for _action, _labels, _events, target in steps), None)

    def measure(self, state: State, most: int | None = None) -> int:
        """See `Leaper`."""
        most = min(most or self.longest, self.longest)
        if self.take(state, most) is not None:
            return most
        return bisect_left(range(1, most), True, key=lambda n: self.take(state, n) is None)

    def count(self, here: State, there: State) -> int:
        """See `Leaper`."""
        after_one_tick = self.take(here, 1)
        if after_one_tick is None:
            return 0
        if after_one_tick == there:
            return 1

        before, after = (tuple(self._machine.decode(state).values()) for state in (here, there))
        ticks = _measure_change(before, after)
        return ticks if self.take(here, ticks) == there else 0


def _measure_change(before: Value, after: Value) -> int:
    """Return the most by which a number in a value has changed. Ticks keep the order of messages."""
    if isinstance(before, tuple) and isinstance(after, tuple):
        return max(map(_measure_change, before, after), default=0)
    return abs(before - after) if isinstance(before, int) and isinstance(after, int) else 0


class LeapingMachine(PythonMachine):
    """The reference engine with leaps. It is needed wherever a run with a long wait is replayed."""

    def for_system(self, system: y.System) -> PythonMachine:
        """See `PythonMachine`."""
        return LeapingMachine(system)

    def build_leaps(self, watched: Sequence[Expr] = ()) -> Leaps | None:
        """See `PythonMachine`. Only a system with wide durations and a delay step has leaps."""
        system = remove_obstacles(self.system)
        delayed = add_long_delays(system)
        if delayed and watched:
            delayed = add_delays(system, watched)
        return Leaps(delayed) if delayed else None


# ---------------------------------------------------------------- random leaps
# Leaps for random runs that must keep the real tick for their other work, such as an audit.


def compile_leaps(system: System) -> dict[int, ByAction]:
    """Return the code to run in place of the tick, by the tick's number. It is empty without long waits."""
    leaping = add_leaps(system)
    return {
        number: PythonMachine(replace(leaping, actions=(action,))).apart()[0]
        for number, action in enumerate(leaping.actions)
        if action is not system.actions[number]
    }
