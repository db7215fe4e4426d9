"""One attempt to prove properties of a system: sample, learn an invariant, and let Z3 confirm it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.aliases import forward
from dsmc.base.frozen import replace
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.reduce.interface import Goal, list_names
from dsmc.search.invariants.bounds import MOST_SCALARS, Survey
from dsmc.search.invariants.budget import (
    NO_INVARIANT,
    DeclinedError,
    describe_unsupported,
    limit_memory,
    require_within,
)
from dsmc.search.invariants.preparation import Prepared, prepare
from dsmc.search.invariants.rounds import AlarmError, Round
from dsmc.search.invariants.task import Attempt, Invariant, Learnt, Task
from dsmc.search.invariants.walks import OutgrownError, Stepper
from dsmc.search.result import Confirmed
from dsmc.smt.values import Selection, Unsupported, allow_elements, select_elements
from dsmc.smt.workspace import new_workspace

__all__ = ["Invariant", "Learnt", "Task", "enter_workspace", "learn_invariant"]
__getattr__ = forward(__name__, "dsmc.search.invariants.rounds", "FIRST_STEPS")

_NO_MONITOR = "no monitor follows its history"
_UNMONITORED_ERROR = "a history without a monitor may have a range error"
_ALARM = "a random run raises the alarm of its monitor, which may be too coarse"


def learn_invariant(system: y.System, task: Task) -> Learnt:
    """Try to prove the properties of a task.

    Raises `ReductionError` for a defect in a reduction, and lets limits and Ctrl-C pass.
    """
    numbers = {prop.name: number for number, prop in enumerate(system.properties)}
    attempt = Attempt(system, task)
    proved, invariant, failure = frozenset[str](), None, NO_INVARIANT
    try:
        with limit_memory(task.memory_share), enter_workspace():
            proved, invariant = _try_monitors(attempt)
    except DeclinedError as error:
        failure = error.reason
    certificate = None
    if proved and invariant:
        implied = frozenset(numbers[name] for name in proved)
        certificate = Confirmed(
            implied, len(invariant.orbits), invariant.prepared.switches, attempt.stated
        )
    return Learnt(
        certificate,
        invariant if certificate else None,
        {numbers[n]: attempt.explain(n, failure) for n in sorted(attempt.wanted - proved)},
        frozenset(numbers[name] for name in attempt.decided),
        attempt.samples,
        attempt.tried,
        {numbers[name]: run for name, run in attempt.runs.items()},
        tuple(attempt.lemmas.values()),
        {numbers[name]: step for name, step in attempt.steps.items()},
    )


@contextmanager
def enter_workspace(selections: Mapping[t.Type, Selection] = {}) -> Iterator[None]:
    """Give a block its own terms, with room for large channels. Report what has no encoding."""
    try:
        with new_workspace(), allow_elements(MOST_SCALARS), select_elements(selections):
            yield
    except Unsupported as error:
        raise DeclinedError(describe_unsupported(error)) from None
    except RecursionError:
        raise DeclinedError("the encoding is nested too deeply") from None


def _try_monitors(attempt: Attempt) -> tuple[frozenset[str], Invariant]:
    """Start again with a finer monitor, or without its guarantee, whenever a sample raises an alarm."""
    false_alarms = attempt.task.false_alarms
    while True:
        try:
            return _try_bounds(attempt, _prepare(attempt, false_alarms))
        except AlarmError as alarm:
            false_alarms += tuple(sorted(alarm.names))


def _prepare(attempt: Attempt, false_alarms: tuple[str, ...]) -> Prepared:
    """Prepare the system without the guarantees whose monitors have all raised an alarm."""
    wanted = attempt.wanted | attempt.known
    goal = Goal(
        wanted, frozenset(), attempt.task.allowed, probes=attempt.probes, false_alarms=false_alarms
    )
    prepared = prepare(attempt.original, goal)
    observed = (wanted.intersection(one.properties) for one in prepared.rewritten.system.observers)
    if alarmed := {n for own in observed if own.intersection(false_alarms) for n in own}:
        attempt.reasons |= dict.fromkeys(alarmed, _ALARM)
        attempt.decided |= alarmed
        prepared = prepare(attempt.original, replace(goal, undecided=wanted - alarmed))
    kept = prepared.system.properties
    attempt.reasons |= dict.fromkeys(wanted - alarmed - list_names(kept), _NO_MONITOR)
    if prepared.lacks_observers:
        errors = list_names(prop for prop in kept if isinstance(prop, y.NoError))
        attempt.reasons |= dict.fromkeys(errors, _UNMONITORED_ERROR)
        if list_names(kept) & attempt.wanted <= attempt.probes | errors:
            raise DeclinedError(_NO_MONITOR)
    return prepared


def _try_bounds(attempt: Attempt, prepared: Prepared) -> tuple[frozenset[str], Invariant]:
    """Start again with wider bounds whenever a sample exceeds one."""
    with require_within(attempt.work_left, NO_INVARIANT):
        stepper = Stepper(PythonMachine(prepared.system), attempt.task.seed)
        if not stepper.initial:
            raise DeclinedError("there is no initial state")
        survey = Survey(stepper, prepared.group)
    while True:
        bounds = survey.choose_bounds()
        try:
            with select_elements(bounds.selections):
                return Round(attempt, prepared, stepper, bounds).prove()
        except OutgrownError as outgrown:
            with require_within(attempt.work_left, NO_INVARIANT):
                survey.widen(outgrown.states)
