"""Finds the steps between the states of a run, with the reference engine."""

from __future__ import annotations

from weakref import WeakKeyDictionary

from dsmc.backends.python.events import Event
from dsmc.backends.python.machine import Owed, PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.system import Assertion, Fires, NoError, Property, Transition
from dsmc.traces.runs.ticks import Ticks, is_plain_tick

#: Minimisation, validation and explanation replay the same steps, and decoding one may be slow.
_replayed: WeakKeyDictionary[PythonMachine, dict[object, TracedStep]] = WeakKeyDictionary()
_runs: WeakKeyDictionary[PythonMachine, dict[Run, list[TracedStep]]] = WeakKeyDictionary()
_preferred: WeakKeyDictionary[PythonMachine, dict[State, TracedStep]] = WeakKeyDictionary()


class ReplayError(Exception):
    """The reference engine cannot reproduce a run, so it must not be shown as a trace."""


def steps_of(machine: PythonMachine, prop: Property, run: Run) -> list[TracedStep]:
    """Return the steps of a run. If a step decides the property, it is the last."""
    known = _runs.setdefault(machine, {})
    steps = known.get(run)
    if steps is None:
        steps = _list_steps(machine, run)
        known[run] = steps
    if run.start is not None and run.states[-1] != run.states[run.start]:
        raise ReplayError("the lasso does not return to the start of its cycle")

    if _is_decided_by_step(prop, run):
        return [*steps, find_deciding_step(machine, prop, run)]
    return list(steps)


def prefer_steps(machine: PythonMachine, steps: dict[State, TracedStep]) -> None:
    """Say which step a replay should take from some states, where several have the same result.

    The steps may be those of an instrumented system. Call this before the machine's first replay.
    """
    _preferred[machine] = steps


def _sort_steps(machine: PythonMachine, state: State, steps: list[TracedStep]) -> list[TracedStep]:
    """Sort the steps from a state, so that those most like the preferred one come first."""
    wanted = _preferred.get(machine, {}).get(state)
    if wanted is None:
        return steps
    return sorted(steps, key=lambda step: (step.key != wanted.key, step.events != wanted.events))


def _list_steps(machine: PythonMachine, run: Run) -> list[TracedStep]:
    """Return a step or a leap between each two consecutive states. Raises `ReplayError`."""
    steps: list[TracedStep] = []
    ticks = Ticks(machine)
    constraints = run.owed or (None,) * len(run.states)
    for here, there, constraint in zip(run.states, run.states[1:], constraints, strict=False):
        # After a tick, the next step is most likely one too, which spares trying every action.
        if steps and is_plain_tick(steps[-1]):
            tick = ticks.find(here, there)
            if tick is not None and (constraint is None or constraint == tick.owed):
                steps.append(tick)
                continue

        try:
            steps.append(_find_step(machine, here, there, constraint))
        except ReplayError:
            if (leap := ticks.find_leap(here, there)) is None:
                raise
            steps.append(leap)
    return steps


def _find_step(
    machine: PythonMachine, here: State, there: State, constraint: Owed | None
) -> TracedStep:
    """Return a step between two states that satisfies the fairness `constraint`, if one is given."""
    known = _replayed.setdefault(machine, {})
    key = (here, there, constraint)
    if key in known:
        return known[key]
    for step in _sort_steps(machine, here, machine.list_steps_between(here, there)):
        if constraint is None or constraint == step.owed:
            known[key] = step
            return step
    raise ReplayError("no step leads from one state of the run to the next")


def _is_decided_by_step(prop: Property, run: Run) -> bool:
    """Return whether a step from the last state of a run decides the property, and not a state."""
    if not run.states:
        return False
    if isinstance(prop, Transition):
        return run.target is not None  # otherwise an initial state violates it
    return isinstance(prop, Fires | Assertion | NoError)


def find_deciding_step(machine: PythonMachine, prop: Property, run: Run) -> TracedStep:
    """Return the step from the last state of a run that decides its property."""
    last = run.states[-1]
    for step in _sort_steps(machine, last, machine.steps_from(last)):
        match prop:
            case Fires(_, names):
                decides = step.action.name in names and step.target is not None
            case Assertion():
                decides = Event("assert", (), (), str(prop.number)) in step.events
            case NoError():
                decides = step.target is None
            case _:
                decides = step.target == run.target
        if decides:
            return step
    raise ReplayError("no step from the last state of the run reproduces the result")
