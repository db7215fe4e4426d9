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
    """Return the numbers of the routine steps among those that a trace records."""
    if len(steps) <= MOST_EXPLAINED:
        return set()
    numbers, first, last = list(steps), dict[Hashable, int](), dict[Hashable, int]()
    for place, n in enumerate(polled(numbers[:-1])):
        kind = loop is not None and n > loop, classify_step(steps[n], states[n - 1], states[n])
        first.setdefault(kind, place)
        last[kind] = place
    events = sorted({*first.values(), *last.values(), len(numbers) - 1})
    gaps = (range(start + 1 + _CONTEXT, end - _CONTEXT) for start, end in pairwise(events))
    return {numbers[place] for gap in gaps if len(gap) > _CONTEXT for place in gap}


def classify_step(step: TracedStep, before: Values, after: Values) -> Hashable:
    """Return the kind of a step: its code, node and events, and which variables it raises or lowers."""
    names = () if is_tick(step) else before
    moves = [(name, before[name] < after[name]) for name in names if before[name] != after[name]]
    events = [(event.kind, event.text) for event in step.events]
    return step.action.name, find_node(step), *events, *moves
