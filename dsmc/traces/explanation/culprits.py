"""Finds the failure, the race or the unfinished work that causes a violation, and tests it by replay."""

from __future__ import annotations

from collections import deque
from contextlib import suppress

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.traces.explanation.continuation import has_failure
from dsmc.traces.explanation.races import find_race, has_faults, is_same_thread
from dsmc.traces.explanation.replays import Replays, find_actor
from dsmc.traces.minimal import Spent
from dsmc.traces.record.components import list_failures
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import Failure, Finding, Unfinished
from dsmc.traces.record.following import Path
from dsmc.traces.record.phrases import Name, select
from dsmc.traces.record.threads import find_thread, name_node

#: The search for the success of an operation visits at most so many states.
_MOST_STATES = 300


def find_culprits(trace: TraceData, replays: Replays) -> tuple[Finding, ...]:
    """Return the failures that the violation needs, and its race.

    That may be a race with work that is still pending. There is then a finding for each such statement.
    """
    failures: list[Failure] = []
    unfinished: list[Unfinished] = []
    with suppress(Spent):
        failed_steps = () if has_faults(trace) else list_failures(trace)
        for number in filter(replays.may_change, failed_steps):
            success = _find_success(trace, replays, number)
            if success is not None and (confirmed := replays.replace_step(number, success)):
                failures.append(Failure(number, confirmed.alternative))

        # A step gets the caption of only one kind of cause.
        if race := find_race(replace(trace, findings=(*trace.findings, *failures)), replays):
            others = [failure for failure in failures if failure.step != race.step]
            return *others, race

        is_explained = bool(trace.missed) or has_faults(trace)
        if trace.length and not is_explained and not replays.is_about_end:
            marked = {failure.step for failure in failures}
            for pending in replays.list_pending(trace.length):
                work = _test_pending(trace, replays, pending)
                if work and work.step not in marked and work not in unfinished:
                    unfinished.append(work)
    return *failures, *unfinished


def _find_success(trace: TraceData, replays: Replays, number: int) -> list[TracedStep] | None:
    """Return the fewest steps by which a thread gets past a step without its failure, or None.

    For a call, these deliver the request and the reply. A failure of no thread can simply be left out,
    unless the same step can also succeed.
    """
    assert trace.execution is not None
    system = trace.execution.system
    failed = trace.execution.steps[number - 1]
    actor = find_actor(system, failed)
    start = replays.states[number - 1]
    if actor.thread is None:
        steps = replays.list_steps(start, [failed.action])
        successes = [step for step in steps if step.key == failed.key and not has_failure(step)]
        return successes[:1]

    queue = deque([Path(start)])
    seen = {start}
    while queue and len(seen) < _MOST_STATES:
        path = queue.popleft()
        for step in replays.continuation.list_work(path.state):
            if step.target in seen or has_failure(step):
                continue
            if find_actor(system, step) == actor:
                return [*path.list_steps(), step]
            seen.add(step.target)
            queue.append(path.extend(step))
    return None


def _test_pending(trace: TraceData, replays: Replays, pending: TracedStep) -> Unfinished | None:
    """Find the latest point at which a step that the run never takes would avert the violation."""
    assert trace.execution is not None
    origin = pending.action.origin
    thread = find_thread(trace.execution.system, pending)
    since = replays.find_enabling(pending, trace.length)
    enabling = trace.steps[since]
    lane = enabling.lane
    if lane is None or name_node(pending) != trace.lanes[lane].name or origin.starts:
        return None  # the node has not begun this work in the run
    if thread and (thread != enabling.thread or is_same_thread(enabling, trace.steps[-1])):
        return None
    named_points = {part.name for tag in trace.tags for part in select(tag.text, Name)}
    if not named_points.isdisjoint(origin.starts_at):
        return None  # leaving a point that the property names would only erase the evidence

    later_steps = [step.number for step in trace.explained if step.number > since]
    for number in reversed(later_steps):
        outcome = replays.run(number, [pending], range(number, trace.length + 1))
        if outcome is None or not outcome.is_harmless:
            continue
        if thread is None and outcome.skipped:
            continue  # a timeout must leave all other steps enabled
        if replays.erases_witness([pending], number):
            return None
        alternative = replays.finish(outcome)
        return Unfinished(number, origin, lane, since, alternative) if alternative else None
    return None
