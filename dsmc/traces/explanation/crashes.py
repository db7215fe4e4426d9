"""Finds the work that a crash interrupts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression, find_statement
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.names import split_qualified
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.explanation.steps import Test
from dsmc.traces.record.accesses import Access, Location
from dsmc.traces.record.changes import Values
from dsmc.traces.record.code import write_span, write_statement, write_title
from dsmc.traces.record.components import describe_operations, list_operations
from dsmc.traces.record.data import AnyTrace, Step, TraceData
from dsmc.traces.record.locations import describe_location
from dsmc.traces.record.threads import find_thread, name_node


def mark_interrupted(trace: AnyTrace) -> AnyTrace:
    """Return the trace with the volatile and unsynced writes that each crash inside a step erases."""
    steps = [_mark_lost_writes(trace, step) for step in trace.recorded[1:] if step.is_interrupted]
    return trace.with_steps(steps) if steps else trace


def list_prevented_steps(trace: TraceData, replays: Replays, crash: Step) -> Iterator[TracedStep]:
    """Yield the steps that the running threads of a node could take in place of its crash."""
    assert trace.execution is not None
    earlier = trace.steps[: crash.number]
    running = {step.thread for step in earlier if step.thread and step.lane in crash.crashed}
    node = trace.lanes[crash.crashed[0]].name
    for pending in replays.list_pending(crash.number):
        is_running = find_thread(trace.execution.system, pending) in running
        if is_running and name_node(pending) == node and not pending.action.origin.starts:
            yield pending


def _mark_lost_writes(trace: TraceData, step: Step) -> Step:
    """Return an interrupted step with those of its writes that its crash undoes, and that are read later.

    A comparison of the states before and after the step does not show them.
    """
    assert trace.execution is not None
    system = trace.execution.system
    graph = trace.execution.get_graph()
    after = trace.states[step.number]
    targets, at_crash = _follow_until_crash(system, graph.accesses.get(step.number, ()))

    erased = []
    unsynced = []
    for target in targets:
        variable = system.variable(target.variable)
        component, _ = split_qualified(variable.short_name)
        is_own = variable.purpose is y.Purpose.DECLARED and not (variable.is_hidden or component)
        if not is_own or not graph.is_read(target, after=step.number):
            continue
        loss = describe_location(variable, target.keys, at_crash or after, after)
        if loss.owner not in step.crashed:
            continue  # the receiver of a synchronous message keeps its write
        if variable.storage is y.Storage.VOLATILE:
            erased.append(variable.short_name)
        elif variable.storage is y.Storage.BUFFERED and loss.was != loss.now:
            unsynced.append(loss)

    step = replace(step, erases=tuple(dict.fromkeys(erased)))
    # A crash with torn writes lists all unsynced values already.
    return step if step.unsynced else replace(step, unsynced=tuple(unsynced))


def _follow_until_crash(
    system: y.System, accesses: Iterable[Access]
) -> tuple[list[Location], Values | None]:
    """Return what a step assigns before its node goes down, and the state at that point if it is known."""
    targets: list[Location] = []
    for access in accesses:
        target = access.target
        if not (target and target.variable and target.keys):
            continue
        variable = system.variable(target.variable)
        if (variable.purpose, variable.subject) == (y.Purpose.STATUS, "up"):
            if access.evaluation and access.evaluation.expr == x.TRUE:
                continue  # a recovery begins by bringing its node up
            return targets, dict(access.evaluation.state) if access.evaluation else None
        if not any(earlier.contains(target) for earlier in targets):
            targets = [earlier for earlier in targets if not target.contains(earlier)]
            targets.append(target)
    return targets, None


def describe_pending(trace: TraceData, pending: TracedStep, number: int) -> str:
    """Return the statement that a thread could run in place of a step.

    A branch or loop includes its body if that is on the same line. A component's own step has no
    statement, and is described by its operations, if any.
    """
    assert trace.execution is not None
    origin = pending.action.origin
    span = origin.span
    if is_prelude(span.source) or isinstance(find_expression(span), ast.Ident | ast.Pattern):
        before = trace.states[number - 1]
        operations = list_operations(trace.execution.system, pending, before, None)
        return describe_operations(op for op in operations if not op.is_bookkeeping)
    if origin.construct is y.Construct.LOOP_END:
        return ""

    last_line, _ = span.source.position(span.end)
    if isinstance(find_statement(span), Test) and last_line == span.line:
        return write_title(origin, write_span(span))
    return write_statement(origin)
