"""Estimates how many calls of history observers it takes to enumerate a system's wide choices.

C tries a value in nanoseconds. But if the value reaches a history, each event that carries it is a new call
of an observer in Python, which takes thousands of times as long.

Example: a transfer picks one of a million amounts, and reports two writes to three observers. If a short
search is repeated with another amount, six of its calls are new. So all amounts need six million calls.
"""

from __future__ import annotations

import math
from collections import defaultdict, deque
from collections.abc import Callable, Iterable
from functools import partial
from random import Random
from typing import NamedTuple

from dsmc.backends.choices import TooManyChoices
from dsmc.backends.codec import Register, encode
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.growing import some_of
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.random_values import draw_value
from dsmc.ir.system import System
from dsmc.ir.width import has_wide_integer, list_wide_choices

#: Each of the two searches ends after this many steps.
_STEPS = 2_000


class _Event(NamedTuple):
    observer: str
    number: int


class _Call(NamedTuple):
    event: _Event
    arguments: tuple[Register, ...]


def estimate_observer_calls(system: System) -> int:
    """Estimate the distinct calls that all values of the wide choices cause."""
    sizes = _measure_wide_events(system)
    if not (sizes and list_wide_choices(system)):
        return 0

    probe = _Probe(system)
    try:
        new_calls = probe.list_calls(seed=1) - probe.list_calls(seed=2)
    except TooManyChoices:  # the real search reports that
        return 0
    return sum(min(probe.widest, sizes.get(call.event, 0)) for call in new_calls)


def _measure_wide_events(system: System) -> dict[_Event, int]:
    """Return the events that have wide arguments, each with the number of their values."""
    sizes = {}
    for observer in system.observers:
        for number, occasion in enumerate(observer.occasions):
            wide = [t.size(type_) or 1 for type_ in occasion.types if has_wide_integer(type_)]
            if wide:
                sizes[_Event(observer.variable, number)] = math.prod(wide)
    return sizes


class _Probe:
    """Searches with one value for each wide choice. It records calls, but runs no observer."""

    def __init__(self, system: System) -> None:
        self._seed = 0
        self._calls: set[_Call] = set()
        #: The most values that a choice has had.
        self.widest = 0
        self._machine = PythonMachine(
            system, lambda _step, _state: self._draw, observe=self._make_recorder
        )

    def list_calls(self, seed: int) -> set[_Call]:
        """Return the calls in a short search. The seed chooses the wide values.

        The states that each action has led to take turns, so that frequent faults do not hide later steps.
        """
        self._seed = seed
        self._calls = set()
        initial = some_of(self._machine.initial)
        seen = set(initial)
        by_action: defaultdict[int | None, deque[State]] = defaultdict(deque)
        by_action[None].extend(initial)

        steps_left = _STEPS
        while states := [queue.popleft() for queue in by_action.values() if queue]:
            for state in filter(partial(is_within, self._machine), states):
                steps = some_of(partial(self._machine.list_raw_steps, state))
                steps_left -= len(steps)
                if steps_left <= 0:
                    return self._calls
                for action, _labels, _events, target in steps:
                    if target not in seen:
                        seen.add(target)
                        by_action[action].append(target)
        return self._calls

    def _draw(self, name: str, type_: t.Type, *bounds: int) -> Iterable[Register]:
        """Return one random value of a choice, the same throughout a search. This is a `ValueLister`."""
        random = Random(f"{self._seed} {name}")  # noqa: S311
        if not bounds:
            self.widest = max(self.widest, t.size(type_) or 0)
            return [encode(type_, draw_value(type_, random))]
        low, high = bounds
        self.widest = max(self.widest, high - low + 1)
        return [random.randint(low, high)] if low <= high else []

    def _make_recorder(self, observer: str, number: int) -> Callable[..., int]:
        def record(state: int, *arguments: Register) -> int:
            self._calls.add(_Call(_Event(observer, number), arguments))
            return state

        return record
