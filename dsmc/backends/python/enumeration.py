"""Decides whether the commands that list every step of a state can afford a system's wide choices."""

from __future__ import annotations

from collections.abc import Sized
from contextlib import suppress
from typing import Any

from dsmc.backends.choices import TooManyChoices, can_enumerate
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.engine.growing import EnoughError, Growing
from dsmc.engine.splitmix import SplitMix
from dsmc.ir.system import System
from dsmc.ir.width import count_elements, list_wide_choices, most_choices

#: The most choices of one step. Initial states may be more, because they are listed only once.
MOST_STEPS, MOST_STARTS = 1 << 17, 1 << 22
#: The random runs that measure ranges whose ends depend on the state: their number, their length, and
#: the most successors that they list in all.
_RUNS, _DEPTH, _WORK = 10, 50, 200_000


def is_too_wide(system: System) -> bool:
    """Return whether wide choices give some state too many steps, or the system too many starts.

    A range that its condition narrows counts as narrow. The answer depends on the system alone.
    """
    if most_choices(system) <= MOST_STEPS or not list_wide_choices(system):
        return False
    steps, starts = replace(system, init=()), replace(system, actions=())
    if not (can_enumerate(steps, MOST_STEPS) and can_enumerate(starts, MOST_STARTS)):
        return True
    with suppress(EnoughError, TooManyChoices):
        _take_trial_runs(PythonMachine(system))
        return False
    return True


def refuse_too_wide(system: System, task: str) -> None:
    """Raise `TooManyChoices` if the system is too wide for a task, such as "draw the state graph"."""
    if is_too_wide(system):
        widest = max(list_wide_choices(system), key=lambda choice: count_elements(choice.domain))
        message = f"cannot {task}: this choice has too many values to list"
        help = (
            "use a smaller range, in a `model` or with -D; `dsmc check` and `dsmc simulate` handle"
            " the full range"
        )
        raise TooManyChoices((Diagnostic("D306", message, widest.domain.span, "", help),))


def _take_trial_runs(machine: PythonMachine) -> None:
    """Raise `EnoughError` if a few random runs meet a state with too many steps."""
    starts, work = machine.initial(_make_bounded_list(MOST_STARTS))[0], 0
    for number in range(_RUNS if starts else 0):
        random = SplitMix(0, number)
        state = random.choice(starts)
        for _ in range(_DEPTH):
            choices = machine.choices(state, _make_bounded_list(MOST_STEPS))
            work += len(choices)
            if work > _WORK:
                return
            if not choices:
                break
            action = random.choice(sorted({choice.action for choice in choices}))
            state = random.choice([one for one in choices if one.action == action]).target


def _make_bounded_list(most: int) -> list[Any]:
    def check_length(found: Sized) -> None:
        if len(found) > most:
            raise EnoughError

    return Growing(check_length)
