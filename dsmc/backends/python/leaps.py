"""Takes many ticks of a system in the time of one, by running its delay step (see `reduce.delays`)."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any, Protocol, TypeAlias

from dsmc.backends.python.access import Sampler
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.expr import Expr
from dsmc.ir.ops import RangeError
from dsmc.ir.types import Value
from dsmc.reduce.delays.leaping import remove_obstacles
from dsmc.reduce.delays.step import add_delays, add_long_delays, find_delay


class Stepper(Protocol):
    """What leaps need of a `PythonMachine`."""

    @property
    def raw_actions(self) -> Sequence[Callable[[Any, list[Any], list[Any]], None]]:
        """For each action, the function that appends its steps from a state."""

    def decode(self, state: State) -> dict[str, Value]:
        """Return the plain values of the variables."""


Builder: TypeAlias = Callable[[y.System, Sampler], Stepper]


class Leaps:
    """A *leap* is a series of ticks that one delay step can take. Its states are those of the system."""

    def __init__(self, delayed: y.System, build: Builder) -> None:
        step = find_delay(delayed)
        assert step is not None
        of = step.params[0].type
        assert isinstance(of, t.Int)
        #: The name of the tick.
        self.name = step.name
        #: The most ticks of one leap.
        self.longest = of.high
        alone = replace(delayed, actions=(step,), tries_all=True)
        self._machine = build(alone, lambda *_: self._list_chosen)
        self._chosen = 1

    def _list_chosen(self, _name: str, _of: object, low: int, high: int) -> Iterable[int]:
        return (self._chosen,) if low <= self._chosen <= high else ()

    def take(self, state: State, ticks: int) -> State | None:
        """Return the state after a leap of exactly this many ticks, if there is such a leap."""
        self._chosen = ticks
        (delay,) = self._machine.raw_actions
        steps: list[Any] = []
        scratch = [(), (), ""]  # generated code notes its progress here, for the report of an error
        with suppress(RangeError):
            delay(state, steps, scratch)
        return next((target for _action, _labels, _events, target in steps), None)

    def measure(self, state: State, most: int | None = None) -> int:
        """Return the ticks of the longest leap from a state, up to a limit; 0 if time cannot pass."""
        most = min(most or self.longest, self.longest)
        if self.take(state, most) is not None:
            return most
        return bisect_left(range(1, most), True, key=lambda n: self.take(state, n) is None)

    def count(self, here: State, there: State) -> int:
        """Return the ticks of the leap from one state to another, or 0 if there is none."""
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


def build_leaps(system: y.System, build: Builder, watched: Sequence[Expr] = ()) -> Leaps | None:
    """Return the leaps of a system with wide durations. Each ends where a `watched` condition may change."""
    system = remove_obstacles(system)
    delayed = add_long_delays(system)
    if delayed and watched:
        delayed = add_delays(system, watched)
    return Leaps(delayed, build) if delayed else None
