"""The validator that every counterexample and witness passes before it is reported.

It trusts nothing about where a run comes from (an engine, a reduction, a hunt, the minimiser, the
cache), and uses only the reference engine on the unreduced system.
"""

from __future__ import annotations

import enum
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any
from weakref import WeakKeyDictionary

from dsmc.backends.choices import TooManyChoices
from dsmc.backends.python.enumeration import may_enumerate
from dsmc.backends.python.machine import Owed, PythonMachine, TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import system as y
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.stmt import TAKES_MERGED
from dsmc.traces.runs.alike import arrive_as_one, overtakes_merged
from dsmc.traces.runs.lasso import is_broken
from dsmc.traces.runs.steps import ReplayError, steps_of


class Artefact(enum.Enum):
    """How a run may depend on the merging of identical messages (see `lower.faults.copies`)."""

    #: A merged message would still have to arrive.
    MISSING_ARRIVAL = enum.auto()
    #: The same, unless that message is lost, which unlimited loss allows.
    IMPLICIT_LOSS = enum.auto()
    #: The run ignores a step that only sends merged messages.
    MISSING_STEP = enum.auto()
    #: The run takes a message whose copies are not counted exactly (see `lower.network.capping`).
    TAKES_MERGED = enum.auto()


#: The events of a merged send, each with what it means if that message never arrives.
MERGE_MARKS = {"merge": Artefact.MISSING_ARRIVAL, "join": Artefact.IMPLICIT_LOSS}
#: The states of the cycles that are known to be fair. A lasso keeps its cycle when it is minimised.
_fair_cycles: WeakKeyDictionary[PythonMachine, set[tuple[State, ...]]] = WeakKeyDictionary()


def validate(
    machine: PythonMachine, number: int, run: Run, *, fair: bool = True
) -> frozenset[Artefact]:
    """Check that a run starts in an initial state, takes steps of the system within the state constraint,
    and decides a property. A lasso must also close and, if `fair`, satisfy every fairness constraint.
    That of `never stuck` needs no fairness: its cycle must consist of work, and be stuck.

    Raises `ReplayError` otherwise. Returns the reasons why it may not be a run without merging.
    """
    prop = machine.system.properties[number]
    machine.admit(run.path)
    if run.states and run.states[0] not in machine.initial()[0]:
        raise ReplayError("the run does not start in an initial state")
    steps = steps_of(machine, prop, run)
    if not all(_is_within(machine, state) for state in run.states[:-1]):
        raise ReplayError("the run continues beyond the `explore while` constraint")
    if not decides(machine, number, run):
        raise ReplayError(f"the run does not decide {prop.name}")
    if run.start is not None and y.is_never_stuck(prop):
        return _find_stuck_artefacts(machine, prop, run, steps)
    if fair and run.start is not None:
        if _depends_on_hidden_steps(machine, run):
            return frozenset({Artefact.MISSING_STEP})
        _require_fairness(machine, run)

    merges_messages = machine.system.enough > 0
    if not merges_messages or not run.states:
        return frozenset()
    return frozenset(_find_artefacts(machine, prop, run, steps))


def decides(machine: PythonMachine, number: int, run: Run) -> bool:
    """Does a run violate a property, or reach a witness? Its steps are taken for granted."""
    prop = machine.system.properties[number]
    if not run.states:
        return number in machine.initial()[1]

    last = run.states[-1]
    if number in machine.state_deciders:
        return bool(machine.state_deciders[number]([last]) >= 0)
    if isinstance(prop, y.Transition) and run.target is None:
        return len(run.states) == 1 and starts_badly(machine, prop, last)
    if not _is_within(machine, last):
        return False
    if isinstance(prop, y.Temporal):
        states = [machine.decode(state) for state in run.states]
        return run.start is not None and is_broken(machine.system, prop.formula, states, run.start)
    from dsmc.traces.runs.stuck import get_work_explorer

    if run.start is not None and y.is_never_stuck(prop):
        return get_work_explorer(machine, prop).is_stuck_loop(run.states[run.start :])
    return _is_decided_by_steps(machine, number, run)


def _is_decided_by_steps(machine: PythonMachine, number: int, run: Run) -> bool:
    """Do the steps from the last state of a run, or the lack of any, decide a property?"""
    last = run.states[-1]
    successors: list[Any] = []
    violated: list[int] = []
    work, own = machine.expand(last, successors, violated)
    if number in machine.step_deciders:
        return run.target in successors and machine.step_deciders[number](last, [run.target]) >= 0

    # The first `work` successors rule out quiescence, and the first `own` ones a deadlock.
    for count, deciders in ((work, machine.rest_deciders), (own, machine.stuck_deciders)):
        if number in deciders:
            cannot_move = machine.error not in violated and set(successors[:count]) <= {last}
            return cannot_move and bool(deciders[number](last))
    return number in violated


def starts_badly(machine: PythonMachine, prop: y.Transition, state: State) -> bool:
    """Does an initial state violate what a property requires of initial states?"""
    world = make_world(machine.system, machine.decode(state))
    try:
        return not evaluate(prop.initial, world)
    except RangeError:
        return True


def _is_within(machine: PythonMachine, state: State) -> bool:
    return machine.is_within is None or bool(machine.is_within(state))


def _list_cycle(run: Run) -> list[tuple[State, State]]:
    """The transitions that a lasso repeats. One that stutters repeats its last state."""
    states = run.states[run.start :]
    return list(zip(states, states[1:] or states, strict=False))


def _depends_on_hidden_steps(machine: PythonMachine, run: Run) -> bool:
    """Might a lasso of a system with backlogs be fair only by steps that change no state?

    The liveness graph has edges for those that send a message or drain a backlog, but a run omits them.
    """
    if not machine.system.has_backlogs:
        return False
    hidden = [
        step
        for state in run.states[run.start :]
        for step in machine.steps_from(state)
        if step.target == state and step.owed
    ]
    if any(event.kind == "send" for step in hidden for event in step.events):
        return True
    draining = {step.owed for step in hidden if step.action.drains}
    return bool(draining) and _find_unmet_fairness(machine, run) in draining


def _require_fairness(machine: PythonMachine, run: Run) -> None:
    """Raise `ReplayError` unless the cycle of a lasso is fair."""
    known_fair = _fair_cycles.setdefault(machine, set())
    cycle = run.states[run.start :]
    if cycle in known_fair:
        return
    if unmet := _find_unmet_fairness(machine, run):
        name, *_ = unmet
        raise ReplayError(f"the lasso violates the fairness constraint of {name}")
    known_fair.add(cycle)


def _find_unmet_fairness(machine: PythonMachine, run: Run) -> Owed | None:
    """Return a fairness constraint that a lasso violates, if there is one.

    A machine that only samples the values of wide choices may miss it, so then all values are tried.
    """
    if all(machine.has_all_fair_steps(here) for here, _ in _list_cycle(run)):
        return _find_unmet_constraint(machine, run)
    if may_enumerate(machine.system):
        with suppress(TooManyChoices):
            return _find_unmet_constraint(machine.exact, run)
    raise ReplayError("a fair action has too many values to tell whether the lasso is fair")


def _find_unmet_constraint(machine: PythonMachine, run: Run) -> Owed | None:
    """Return a fairness constraint that is due in a lasso's cycle, but that none of its steps satisfies."""
    enabled: list[set[Owed]] = []
    strong: set[Owed] = set()
    taken: set[Owed] = set()
    for here, there in _list_cycle(run):
        enabled.append(set())
        for step in machine.steps_from(here):
            if step.target is None:
                raise ReplayError("a range error hides steps of the lasso's cycle")
            if step.target != here and (constraint := step.owed):
                enabled[-1].add(constraint)
                if step.action.fairness is y.Fairness.STRONG:
                    strong.add(constraint)
                if step.target == there:
                    taken.add(constraint)

    # A weak constraint is due if it is always enabled, and a strong one if it ever is.
    due = set.intersection(*enabled) | strong
    return min(due - taken, key=repr, default=None)


def _find_artefacts(
    machine: PythonMachine, prop: y.Property, run: Run, steps: Sequence[TracedStep]
) -> Iterator[Artefact]:
    """Yield the ways in which a run depends on the merging of identical messages.

    A message that has not arrived yet may just be late, so it matters only to properties about how a
    run ends, or if it would block a queue.
    """
    is_about_end = isinstance(prop, (*y.AT_REST, y.Temporal))
    cycle = () if run.start is None else steps[run.start :]
    story = [machine.starts[run.states[0]], *(step.events for step in (*steps, *cycle))]
    if any(event.kind == TAKES_MERGED for events in story for event in events):
        yield Artefact.TAKES_MERGED
    for mark, artefact in MERGE_MARKS.items():
        is_skipped = is_about_end and arrive_as_one(story, mark)
        if is_skipped or overtakes_merged(machine.system, story, mark, must_arrive=is_about_end):
            yield artefact
    if is_about_end and _ignores_merged_send(machine, prop, run):
        yield Artefact.MISSING_STEP


def _find_stuck_artefacts(
    machine: PythonMachine, prop: y.Property, run: Run, steps: Sequence[TracedStep]
) -> frozenset[Artefact]:
    """Return the ways in which a run into a stuck loop depends on the merging of identical messages.

    A state is stuck whatever further copies of its messages arrive. So a merged copy matters only if
    its message has left the network before the point of no return, or if it would block a queue.
    """
    from dsmc.traces.runs.stuck import get_work_explorer

    if not machine.system.enough:
        return frozenset()
    point = get_work_explorer(machine, prop).find_point_of_no_return(run)
    story = [machine.starts[run.states[0]], *(step.events for step in steps)]
    before = story[: point.step + 1]
    return frozenset(
        artefact
        for mark, artefact in MERGE_MARKS.items()
        if arrive_as_one(before, mark)
        or overtakes_merged(machine.system, before, mark, must_arrive=True)
        or overtakes_merged(machine.system, story, mark)
    )


def _ignores_merged_send(machine: PythonMachine, prop: y.Property, run: Run) -> bool:
    """Does a run end although a step is due, which changes nothing only because its message is merged?"""
    final_states = run.states[-1:] if run.start is None else run.states[run.start :]
    for state in final_states:
        for step in machine.steps_from(state):
            is_ignored = step.target == state and _must_run(prop, step.action)
            if is_ignored and any(event.kind in MERGE_MARKS for event in step.events):
                return True
    return False


def _must_run(prop: y.Property, action: y.Action) -> bool:
    """Does an enabled step of the action keep a run from ending, as the property sees it?"""
    if isinstance(prop, y.Temporal):
        return action.fairness is not y.Fairness.NONE
    return (
        action.origin.kind.is_work if isinstance(prop, y.Quiescent) else action.origin.kind.is_own
    )
