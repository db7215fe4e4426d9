"""Tests whether a write that a thread has not reached matters, by a replay in which the thread runs on.

Example: the old server runs `sleep 4; serving := false`, and the new one starts to serve after four ticks.
If the old one wakes and makes its write first, the two never serve together. So that write is missing.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.engine.machine import State
from dsmc.frontend.syntax import ast
from dsmc.ir.stmt import Mark
from dsmc.ir.system import Construct, System
from dsmc.traces.explanation.continuation import has_failure, is_global_tick
from dsmc.traces.explanation.races import has_faults
from dsmc.traces.explanation.replays import Replays, find_actor
from dsmc.traces.minimal import Spent
from dsmc.traces.record.accesses import Tracer
from dsmc.traces.record.code import find_written, is_inside, is_written, list_enclosing
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import Absence, Alternative, Obstacle
from dsmc.traces.record.graph import Dependence
from dsmc.traces.record.threads import name_node

#: A thread runs on for at most this many steps and ticks.
_MOST_STEPS = 8
_LOOPS = (ast.WhileStatement, ast.Loop, ast.ForStatement)


def add_unreached_write(trace: TraceData, replays: Replays) -> None:
    """Add to the graph the first unreached write that a replay confirms, unless the run is explained."""
    assert trace.execution is not None
    if trace.findings or has_faults(trace) or trace.is_about_end:
        return
    graph = trace.execution.get_graph()
    absences = [absence for absence, _ in graph.list_absences()]
    with suppress(Spent):
        for absence in absences:
            if absence.obstacle is not Obstacle.UNREACHED or absence.step == 0:
                continue
            if alternative := _test_write(trace, replays, absence):
                confirmed = replace(absence, alternative=alternative)
                graph.add(absence.step, confirmed, [graph.root.link(Dependence.WOULD_REPLACE)])
                return


def _test_write(trace: TraceData, replays: Replays, write: Absence) -> Alternative | None:
    """Return a run without the violation, in which a write precedes the step that misses it."""
    work = _find_way_to(trace, replays, write)
    if not work or replays.erases_witness(work, write.step):
        return None
    outcome = replays.run(write.step, work, rest=range(write.step, trace.length + 1))
    if outcome is None or not outcome.is_harmless:
        return None
    return replays.finish(outcome)


def _find_way_to(trace: TraceData, replays: Replays, write: Absence) -> list[TracedStep]:
    """Return the steps by which another thread makes a write before any time passes, if one can."""
    assert trace.execution is not None
    system = trace.execution.system
    reader = find_actor(system, trace.execution.steps[write.step - 1])
    for pending in replays.list_pending(write.step):
        if name_node(pending) != trace.lanes[write.lane].name:
            continue
        if find_actor(system, pending) == reader or has_failure(pending):
            continue

        state = replays.states[write.step - 1]
        work = []
        for step in run_thread(trace, replays, pending, before=write.step):
            if is_global_tick(step.action):
                break
            work.append(step)
            if write.code in find_executed(system, replays, state, step):
                return work
            state = step.target
    return []


def run_thread(
    trace: TraceData, replays: Replays, first: TracedStep, *, before: int
) -> Iterator[TracedStep]:
    """Yield a step that is enabled `before` one of the run, and those that its thread takes next.

    None of those fails, and time passes if the thread waits. It stops before the next round of a loop,
    which is other work, such as a second transaction that hides a loss.
    """
    assert trace.execution is not None
    system = trace.execution.system
    actor = find_actor(system, first)
    earlier = trace.execution.steps[: before - 1]
    taken = [step for step in earlier if find_actor(system, step) == actor]

    candidates = [first]
    for _ in range(_MOST_STEPS):
        if not candidates or _begins_next_round(candidates[0], taken):
            return
        taken.append(candidates[0])
        yield taken[-1]
        enabled = replays.continuation.list_work(taken[-1].target)
        own = [step for step in enabled if find_actor(system, step) == actor]
        candidates = [step for step in own if not has_failure(step)]
        candidates += [step for step in enabled if is_global_tick(step.action)]


def find_executed(system: System, replays: Replays, state: State, step: TracedStep) -> set[Span]:
    """Return the code of the writes and events in a step from a state."""
    before = replays.decode(state)
    after = replays.decode(step.target)
    executed = set()
    for access in Tracer(system).list_accesses(step, before, after):
        executed.add(access.span)
        if access.evaluation and isinstance(access.evaluation.statement, Mark):
            executed.add(access.evaluation.statement.span)
    return executed


def _begins_next_round(step: TracedStep, taken: list[TracedStep]) -> bool:
    """Does a thread go back in a `while` or `loop`, after the steps that it has taken?"""
    origin = step.action.origin
    if origin.construct is Construct.LOOP_END or not is_written(origin.span):
        return False
    around = [*list_enclosing(origin.span), find_written(origin.span)]
    loops = [syntax for syntax in around if isinstance(syntax, _LOOPS)]
    if not loops or isinstance(loops[-1], ast.ForStatement):
        return False
    for earlier in reversed(taken):
        if is_inside(earlier.action.origin.span, loops[-1].span):
            return origin.span.start < earlier.action.origin.span.start
    return False
