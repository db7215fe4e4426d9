"""Finds the routine of a long run: the steps that only repeat what earlier and later steps do.

A trace lists these steps with their changes and messages, but does not slice or explain them. So that
work grows with the number of different events, and not with the length of the run.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence
from itertools import pairwise

from dsmc.backends.python.machine import TracedStep
from dsmc.base.limits import polled
from dsmc.traces.record.changes import Values
from dsmc.traces.record.threads import find_node
from dsmc.traces.record.timers import is_tick

#: A run of at most so many steps is explained in full. A stretch of ticks counts as one.
MOST_EXPLAINED = 1_000
#: So many steps are explained on either side of the first and the last step of each kind.
_CONTEXT = 12


def find_routine(
    steps: Mapping[int, TracedStep], states: Sequence[Values], loop: int | None
) -> set[int]:
    """Return the numbers of the routine steps: those far from the first and last step of every kind."""
    if len(steps) <= MOST_EXPLAINED:
        return set()
    numbers = list(steps)
    first: dict[Hashable, int] = {}
    last: dict[Hashable, int] = {}
    for position, number in enumerate(polled(numbers[:-1])):
        is_in_cycle = loop is not None and number > loop
        kind = is_in_cycle, classify_step(steps[number], states[number - 1], states[number])
        first.setdefault(kind, position)
        last[kind] = position

    landmarks = sorted({*first.values(), *last.values(), len(numbers) - 1})
    routine: set[int] = set()
    for start, end in pairwise(landmarks):
        gap = range(start + 1 + _CONTEXT, end - _CONTEXT)
        if len(gap) > _CONTEXT:
            routine.update(numbers[position] for position in gap)
    return routine


def classify_step(step: TracedStep, before: Values, after: Values) -> Hashable:
    """Return the kind of a step: its code, node and events, and which variables it raises or lowers."""
    names = () if is_tick(step) else before
    moves = [(name, before[name] < after[name]) for name in names if before[name] != after[name]]
    events = [(event.kind, event.text) for event in step.events]
    return step.action.name, find_node(step), *events, *moves
