"""Finds a lasso of the original system along a lasso of a reduced system.

The reduced lasso only selects the states to expand. The result is found by the ordinary fair-cycle search
among those states, so it is a real counterexample.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Any

from dsmc.backends.python.forms import forms
from dsmc.backends.python.leaps import Leaps
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.system import Fairness, Purpose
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
    stem = lifter.lift_path(_connect(reduced, part, lasso.states[: start + 1]), name)
    if not isinstance(stem, Run):
        return set()
    project = _make_projection(part)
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
    names = {v.name for v in original.system.variables}
    shared = [v.name for v in sliced.system.variables if v.name in names]

    def project(machine: PythonMachine, state: State) -> list[Any]:
        values = machine.decode(state)
        return [values[name] for name in shared]

    share_choices(sliced, run.path)
    path, has_leaps = list[State](), False
    for before, state in pairwise((None, *run.states)):
        ticks = sliced.leaps.count(before, state) if sliced.leaps and path else 0
        if ticks > 1 and (leap := Ticks(original).leap(path[-1], ticks)):
            path, has_leaps = [*path, *leap.states], True
            continue
        steps, wanted = original.steps_from(path[-1]) if path else (), project(sliced, state)
        targets = [step.target for step in steps] if path else original.initial()[0]
        path.append(
            next(to for to in targets if to is not None and project(original, to) == wanted)
        )
    fair = [action for action in original.system.actions if action.fairness is not Fairness.NONE]
    has_delay = find_delay(original.system) is not None
    leaps = Leaps(original.system, PythonMachine) if has_delay else original.leaps
    selected, most = set(path), 1 if has_delay else TICKS_IN_REACH
    while True:
        if leaps and (ticks := leaps.measure(path[-1])) > most:
            state, has_leaps = leaps.take(path[-1], ticks), True
        else:
            targets = [step.target for step in original.steps_from(path[-1], fair)]
            state = next((to for to in targets if to is not None and to not in selected), None)
        if state is None:
            return path, has_leaps
        path.append(state)
        selected.add(state)


def _connect(machine: PythonMachine, part: Reduced, states: Sequence[State]) -> Run:
    """Return a run through the orbits of some states."""
    form = forms(machine, part.hints.symmetric) or (lambda state: state)
    run = [states[0]]
    for wanted in map(form, states[1:]):
        targets = (step.target for step in machine.steps_from(run[-1]))
        run.append(next(to for to in targets if to is not None and form(to) == wanted))
    return Run(tuple(run))


def _make_projection(part: Reduced) -> Callable[[Any], object]:
    """Return a function that is equal for a reduced state and the original states above it."""
    hidden = {*list_forgotten(part.applied), *(one.variable for one in part.system.observers)}
    if any(isinstance(record.lift, Expand) for record in part.applied):
        hidden.update(part.system.channels)
    hidden.update(Purpose.OPTIONAL.select(part.system.variables))
    shown = tuple(v for v in part.system.variables if v.name not in hidden)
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
