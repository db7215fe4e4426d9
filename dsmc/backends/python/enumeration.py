"""Decides whether a command can afford to list every step of a system with wide choices.

A command that could sample instead asks `is_too_wide`. One that has no other way asks `may_enumerate`.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sized
from contextlib import suppress
from itertools import islice
from typing import Any

from dsmc.backends.choices import TooManyChoices, can_enumerate, count_fixed_choices
from dsmc.backends.codec import Register, members
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.base.limits import polled
from dsmc.engine.growing import EnoughError, Growing
from dsmc.engine.splitmix import SplitMix
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.width import count_elements, list_wide_choices, most_choices

#: The most steps from one state. Initial states may be more, because they are listed only once.
_MOST_STEPS = 1 << 17
_MOST_STARTS = 1 << 22
#: The most choices of one step, if its conditions reject enough of them.
_MOST_FILTERED = 1 << 20
#: The random runs that measure what the state and the conditions leave of the choices: their number,
#: their length, and the most successors that they list in all.
_RUNS = 10
_DEPTH = 50
_WORK = 200_000
#: The most values that their wide choices may try in one state. The runs also end after so many in all.
_MOST_TRIED = 1 << 23


def is_too_wide(system: System) -> bool:
    """Return whether wide choices give some state too many steps, or the system too many starts.

    A range that its condition narrows counts as narrow. The answer depends on the system alone.
    """
    if most_choices(system) <= _MOST_STEPS or not list_wide_choices(system):
        return False
    steps = replace(system, init=())
    starts = replace(system, actions=())
    if not (can_enumerate(steps, _MOST_FILTERED) and can_enumerate(starts, _MOST_STARTS)):
        return True
    with suppress(EnoughError, TooManyChoices):
        has_tried_some = _take_trial_runs(system) > 0
        return not (has_tried_some or can_enumerate(steps, _MOST_STEPS))
    return True


def may_enumerate(system: System) -> bool:
    """Return whether the explicit engines are likely to get through each step, however slowly.

    The choices of a step may have countless combinations, of which a condition on the first leaves few.
    """
    if can_enumerate(system):
        return True
    if not can_enumerate(system, math.inf):
        return False
    with suppress(EnoughError, TooManyChoices):
        return _take_trial_runs(system) > 0
    return False


def refuse_too_wide(system: System, task: str) -> None:
    """Raise `TooManyChoices` if wide choices rule out a task, such as "draw the state graph"."""
    if list_wide_choices(system) and not may_enumerate(system):
        widest = max(list_wide_choices(system), key=lambda choice: count_elements(choice.domain))
        message = f"cannot {task}: this choice has too many values to list"
        help = (
            "use a smaller range, in a `model` or with -D; `dsmc check` and `dsmc simulate` handle"
            " the full range"
        )
        raise TooManyChoices((Diagnostic("D306", message, widest.domain.span, "", help),))


def estimate_first_steps(system: System) -> int:
    """Estimate the steps from an initial state if conditions narrow its ranges, and otherwise return 0.

    Only the lowest value of each range is tried, and stands for all its values.
    """
    if not count_fixed_choices(system) <= _MOST_STEPS < most_choices(system):
        return 0
    sizes: list[int] = []

    def list_lowest(_name: str, of: t.Type, *ends: int) -> Iterable[Register]:
        if not ends:
            return islice(members(of), 1)
        low, high = ends
        if low > high:
            return ()
        sizes.append(high - low + 1)
        return (low,)

    machine = PythonMachine(system, lambda _step, _state: list_lowest)
    with suppress(EnoughError, TooManyChoices):
        starts, _ = machine.initial(_make_bounded_list(_MOST_STEPS))
        if starts:
            sizes.clear()
            steps = len(machine.choices(starts[0], _make_bounded_list(_MOST_STEPS)))
            # Scale the sizes by the share of the ranges whose lowest value gave a step.
            return sum(sizes) * min(steps, len(sizes)) // max(len(sizes), 1)
    return 0


class _ValueCounter:
    """Counts the values that wide choices try. Raises `EnoughError` if one state needs too many."""

    def __init__(self) -> None:
        self.total = self.before_state = 0

    def list_values(self, _name: str, of: t.Type, *ends: int) -> Iterable[Register]:
        """Return all values of a choice. This is a `ValueLister`."""
        self.total += max(0, ends[1] - ends[0] + 1) if ends else t.size(of) or 0
        if self.total - self.before_state > _MOST_TRIED:
            raise EnoughError
        return polled(range(ends[0], ends[1] + 1) if ends else members(of))


def _take_trial_runs(system: System) -> int:
    """Return how many wide values a few random runs try. Raises `EnoughError` if a state has too many."""
    counter = _ValueCounter()
    machine = PythonMachine(system, lambda _step, _state: counter.list_values)
    starts, _ = machine.initial(_make_bounded_list(_MOST_STARTS))
    if not starts:
        return counter.total

    work = 0
    for number in range(_RUNS):
        random = SplitMix(0, number)
        state = random.choice(starts)
        for _ in range(_DEPTH):
            counter.before_state = counter.total
            choices = machine.choices(state, _make_bounded_list(_MOST_STEPS))
            work += len(choices)
            if work > _WORK or counter.total > _MOST_TRIED:
                return counter.total
            if not choices:
                break
            action = random.choice(sorted({choice.action for choice in choices}))
            state = random.choice([step for step in choices if step.action == action]).target
    return counter.total


def _make_bounded_list(most: int) -> list[Any]:
    def check_length(items: Sized) -> None:
        if len(items) > most:
            raise EnoughError

    return Growing(check_length)
