"""Finds a run into some states of an exploration. It is seldom a shortest one.

Saturation does not know how far apart two states are. But it finds all states from which a goal can be
reached, and a walk that stays among them cannot get lost.
"""

from __future__ import annotations

import random

from dsmc.engine.outcome import Run
from dsmc.search.diagrams.exploration import Exploration
from dsmc.search.diagrams.steps import Tag
from dsmc.search.native.binding.diagrams import OutOfWorkError, StateSet

#: The steps that a run may take, from the most to the least welcome. A copy may be one that was never sent.
_PREFERENCES = (Tag.WORK | Tag.REQUEST, ~Tag.COPY, ~Tag(0))
#: The work (see `base.work`) that Python does for one step of a walk.
_STEP_WORK = 5e-4


def find_run(exploration: Exploration, goal: StateSet) -> Run | None:
    """Return a run into some states, without faults if there is one. Raises `OutOfWorkError`.

    An incomplete exploration may not know the transitions for any.
    """
    diagrams = exploration.diagrams
    initial = exploration.make_initial_set()
    # Each stage leads into the one before it, and may take more kinds of step.
    stages = [goal]
    for tags in _PREFERENCES:
        if not stages[-1] & initial:
            stages.append(diagrams.find_ancestors(stages[-1], exploration.states, tags))

    starts = stages[-1] & initial
    if not starts:
        return None

    rng = random.Random(0)  # noqa: S311 - runs must be repeatable
    path = [starts.choose_state(rng.choice)]
    for number in reversed(range(1, len(stages))):
        _walk(exploration, path, stages[number], stages[number - 1], _PREFERENCES[number - 1], rng)
    return Run(tuple(map(exploration.decode_state, path)))


def _walk(
    exploration: Exploration,
    path: list[list[int]],
    within: StateSet,
    goal: StateSet,
    tags: Tag,
    rng: random.Random,
) -> None:
    """Extend a path into a goal, by a depth-first search among the states that lead there."""
    diagrams = exploration.diagrams
    unvisited = within
    while path[-1] not in goal:
        diagrams.add_work(_STEP_WORK)
        if diagrams.is_out_of_work:
            raise OutOfWorkError

        here = diagrams.make_set(path[-1:])
        unvisited -= here
        successors = diagrams.make_set(())
        for tag in tags:
            successors |= diagrams.apply(here, tag) & unvisited
        if successors:
            path.append((successors & goal or successors).choose_state(rng.choice))
        else:
            path.pop()
