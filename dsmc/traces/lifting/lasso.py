"""Finds a lasso of the original system along a lasso of a reduced system.

The reduced lasso only selects the states to expand. The result is found by the ordinary fair-cycle search
among those states, so it is a real counterexample. An original state lies *above* the reduced state that
stands for it.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Any

from dsmc.backends.accelerated.forms import forms
from dsmc.backends.accelerated.leaps import Leaps
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.system import Fairness, Purpose, System
from dsmc.ir.types import sort_key
from dsmc.reduce.delays.step import TICKS_IN_REACH, find_delay
from dsmc.reduce.interface import Expand, Reduced
from dsmc.reduce.symmetry.canonical import Canonical
from dsmc.traces.lifting.lifter import Lifter, list_forgotten
from dsmc.traces.record.choices import share_choices
from dsmc.traces.runs.ticks import Ticks

#: The most states that are expanded in search of the cycle. The check goes on without it after that.
_CYCLE_STATES = 400


def select_along(
    original: PythonMachine,
    reduced: PythonMachine,
    part: Reduced,
    lifter: Lifter,
    name: str,
    lasso: Run,
) -> set[State]:
    """Return the states of the original system that lie above a reduced lasso of the named property."""
    start = lasso.start or 0
    stem = lifter.lift_path(connect_symmetric(reduced, part, lasso.states[: start + 1]), name)
    if not isinstance(stem, Run):
        return set()
    project = _make_projection(original.system, part)
    cycle = {project(reduced.decode(state)) for state in lasso.states[start:]}
    is_above = functools.cache(lambda state: project(original.decode(state)) in cycle)
    return {*stem.states, *_dive(original, stem.states[-1], is_above)}


def follow_to_end(
    original: PythonMachine, sliced: PythonMachine, run: Run
) -> tuple[list[State], bool]:
    """Return the original states along a run of a slice, continued until no fair step is enabled, and
    whether it has leaps.

    Every run of the original must end. The slice may have ghost variables of its own.
    """
    path, has_leaps = _follow_slice(original, sliced, run)
    ending, ends_with_leaps = _continue_fairly(original, path)
    return [*path, *ending], has_leaps or ends_with_leaps


def _follow_slice(
    original: PythonMachine, sliced: PythonMachine, run: Run
) -> tuple[list[State], bool]:
    """Return the original states along a run of a slice, and whether there are leaps between them."""
    names = {v.name for v in original.system.variables}
    shared = [v.name for v in sliced.system.variables if v.name in names]

    def project(machine: PythonMachine, state: State) -> list[Any]:
        values = machine.decode(state)
        return [values[name] for name in shared]

    def find_above(state: State, candidates: Sequence[State | None]) -> State:
        wanted = project(sliced, state)
        defined = (candidate for candidate in candidates if candidate is not None)
        return next(candidate for candidate in defined if project(original, candidate) == wanted)

    share_choices(sliced, run.path)
    initial_states, _ = original.initial()
    path = [find_above(run.states[0], initial_states)]
    has_leaps = False
    for before, state in pairwise(run.states):
        ticks = sliced.leaps.count(before, state) if sliced.leaps else 0
        if ticks > 1 and (leap := Ticks(original).leap(path[-1], ticks)):
            path += leap.states
            has_leaps = True
        else:
            targets = [step.target for step in original.steps_from(path[-1])]
            path.append(find_above(state, targets))
    return path, has_leaps


def _continue_fairly(machine: PythonMachine, path: Sequence[State]) -> tuple[list[State], bool]:
    """Take fair steps after a path while they lead to new states. Return those, and whether time leaps."""
    system = machine.system
    fair_actions = [action for action in system.actions if action.fairness is not Fairness.NONE]
    has_delay = find_delay(system) is not None
    leaps = Leaps(system) if has_delay else machine.leaps
    most_single_ticks = 1 if has_delay else TICKS_IN_REACH

    state = path[-1]
    visited = set(path)
    ending: list[State] = []
    has_leaps = False
    while True:
        if leaps and (ticks := leaps.measure(state)) > most_single_ticks:
            state = leaps.take(state, ticks)
            has_leaps = True
        else:
            targets = [step.target for step in machine.steps_from(state, fair_actions)]
            unvisited = (
                target for target in targets if target is not None and target not in visited
            )
            state = next(unvisited, None)
        if state is None:
            return ending, has_leaps
        ending.append(state)
        visited.add(state)


def connect_symmetric(machine: PythonMachine, part: Reduced, states: Sequence[State]) -> Run:
    """Return a run whose states are symmetric to the given ones, which need not form a run themselves."""
    form = forms(machine, part.hints.symmetric) or (lambda state: state)
    run = [states[0]]
    for wanted in map(form, states[1:]):
        targets = (step.target for step in machine.steps_from(run[-1]))
        run.append(next(to for to in targets if to is not None and form(to) == wanted))
    return Run(tuple(run))


def _make_projection(original: System, part: Reduced) -> Callable[[Any], object]:
    """Return a function that is equal for a reduced state and the original states above it."""
    hidden = set(list_forgotten(part.applied))
    hidden.update(observer.variable for observer in part.system.observers)
    if any(isinstance(record.lift, Expand) for record in part.applied):
        hidden.update(part.system.channels)
    hidden.update(Purpose.OPTIONAL.select(part.system.variables))
    # A reduction may add variables, such as the one that names the moving subsystem.
    compared = {variable.name for variable in original.variables} - hidden
    shown = tuple(v for v in part.system.variables if v.name in compared)
    if not part.hints.symmetric:
        return lambda state: tuple(state[variable.name] for variable in shown)

    system = replace(part.system, variables=shown, observers=())
    return Canonical(
        system,
        part.hints.symmetric,
        lambda state: tuple(sort_key(v.type, state[v.name]) for v in shown),
    )


def _dive(machine: PythonMachine, start: State, is_above: Callable[[State], bool]) -> set[State]:
    """Select states depth-first, handlers before faults: dead messages have to be consumed first."""
    selected: set[State] = set()
    stack = [start]
    while stack and len(selected) < _CYCLE_STATES:
        state = stack.pop()
        if state not in selected and is_above(state):
            selected.add(state)
            stack += reversed(expand(machine, state).successors)
    return selected
