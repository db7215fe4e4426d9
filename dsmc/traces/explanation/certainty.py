"""Decides whether the change that a cause proposes avoids a violation for certain.

A finding has one alternative run, which shows that its change *could* have avoided the violation. The
change is certain to avoid it if no run that begins with the change violates the property, whatever is
chosen afterwards: the branches, the values, the order of the steps and any further faults.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import NamedTuple, TypeVar

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.traces.explanation.continuation import Continuation, has_failure, is_global_tick
from dsmc.traces.explanation.replays import Replays, find_actor
from dsmc.traces.explanation.stalls import list_neglected, select_moves
from dsmc.traces.minimal.budget import Spent, weigh_state
from dsmc.traces.record.data import AnyTrace, TraceData
from dsmc.traces.record.findings import Cause, Failure, Missed, Race, Stall, Unfinished
from dsmc.traces.record.messages import takes_message
from dsmc.traces.record.threads import name_node

AnyCause = TypeVar("AnyCause", bound=Cause)
#: The transitions that the search for one cause may take.
TRANSITIONS = 3_000


class Restriction(NamedTuple):
    """A change, as a limit on runs: they take only the steps that it selects, until one `lifts` it."""

    select: Callable[[State, list[TracedStep]], Iterable[TracedStep]]
    lifts: Callable[[TracedStep], bool]


class Runs(NamedTuple):
    """All runs from some states, or those that obey a restriction."""

    starts: list[State]
    restriction: Restriction | None = None


def mark_certain_causes(
    trace: AnyTrace, machine: PythonMachine, number: int, replays: Replays
) -> AnyTrace:
    """Return the trace with a mark on each cause whose change to the run is certain to help."""
    findings = list(trace.findings)
    for place, one in enumerate(findings):
        with suppress(Spent):
            if isinstance(one, Missed | Failure | Race | Unfinished | Stall) and (
                runs := _find_changed_runs(trace, replays, one)
            ):
                findings[place] = mark_if_certain(one, machine, number, runs)
    return replace(trace, findings=tuple(findings))


def mark_if_certain(cause: AnyCause, machine: PythonMachine, number: int, runs: Runs) -> AnyCause:
    """Return the cause, marked as certain if none of the changed runs violates a property.

    The sentence on a run that leaves a thread waiting, or on how runs end, never claims that much.
    """
    continuation = Continuation(machine, number)
    if cause.alternative.waiting or continuation.is_about_end:
        return cause
    with suppress(Spent):
        if _always_avoids(machine, continuation, number, runs):
            return replace(cause, alternative=replace(cause.alternative, is_certain=True))
    return cause


def _always_avoids(
    machine: PythonMachine, continuation: Continuation, number: int, runs: Runs
) -> bool:
    """Search all the runs. Return False if one has the violation, or if the search is incomplete.

    It is incomplete beyond the state constraint or a range error, where wide choices are sampled, and
    if identical messages are merged.
    """
    if machine.system.enough:
        return False
    stack = [(state, runs.restriction) for state in runs.starts]
    seen, left = set(stack), TRANSITIONS
    while stack:
        state, restriction = stack.pop()
        continuation.budget.expand()
        steps = machine.steps_from(state)
        left -= (len(steps) + 1) * weigh_state(machine, state)
        if left < 0 or not is_within(machine, state) or any(s.target is None for s in steps):
            return False
        if not machine.has_all_steps(state):
            return False
        for step in restriction.select(state, steps) if restriction else steps:
            if number in continuation.find_violated(state, step):
                return False
            successor = (
                step.target,
                None if restriction and restriction.lifts(step) else restriction,
            )
            if successor not in seen:
                seen.add(successor)
                stack.append(successor)
    return True


def _find_changed_runs(
    trace: TraceData, replays: Replays, cause: Missed | Failure | Race | Unfinished | Stall
) -> Runs | None:
    """Return the runs that make the change of a cause, or None if the change rules out no run."""
    system, first = cause.alternative.system, cause.alternative.first
    match cause:
        case Race():
            outcome = replays.run(cause.step, [*cause.leading, cause.late], ())
            return outcome and Runs([path.state for path in outcome.paths])
        case Missed():
            message = trace.message(cause.message)
            return _begin_with(first, lambda step: takes_message(step, message))
        case Unfinished():
            work = cause.alternative.steps[0]
            code = work.action, find_actor(system, work)
            return _begin_with(first, lambda step: (step.action, find_actor(system, step)) == code)
        case Failure():
            return _find_successes(trace, cause)
        case Stall():
            neglected = {action.name for action in list_neglected(system)}

            def hold_time(state: State, steps: list[TracedStep]) -> Iterable[TracedStep]:
                ready = (
                    step for step in select_moves(state, steps) if step.action.name in neglected
                )
                is_held = any(name_node(step) in cause.nodes for step in ready)
                return (step for step in steps if not (is_held and is_global_tick(step.action)))

            return Runs([first], Restriction(hold_time, lambda _: False))


def _find_successes(trace: TraceData, cause: Failure) -> Runs | None:
    """Return the runs in which the failed thread takes its next step without a failure.

    A step of no thread must succeed at once. If it is only left out, it can still fail later.
    """
    assert trace.execution is not None
    system, first = cause.alternative.system, cause.alternative.first
    failed = trace.execution.steps[cause.step - 1]
    actor = find_actor(system, failed)

    def is_success(step: TracedStep) -> bool:
        return step.key == failed.key and not has_failure(step)

    def is_own(step: TracedStep) -> bool:
        return find_actor(system, step) == actor

    def forbid_failure(_: State, steps: list[TracedStep]) -> Iterable[TracedStep]:
        return (step for step in steps if not (is_own(step) and has_failure(step)))

    if actor.thread:
        return Runs([first], Restriction(forbid_failure, is_own))
    can_succeed = any(map(is_success, cause.alternative.steps[:1]))
    return _begin_with(first, is_success) if can_succeed else None


def _begin_with(state: State, is_wanted: Callable[[TracedStep], bool]) -> Runs:
    """Return the runs from a state whose first step is a wanted one."""
    return Runs([state], Restriction(lambda _, steps: filter(is_wanted, steps), lambda _: True))
