"""Finds the failure, the race or the unfinished work that causes a violation, and tests it by replay."""

from __future__ import annotations

from contextlib import suppress
from itertools import takewhile

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression, find_statement
from dsmc.ir import system as y
from dsmc.ir.names import split_qualified
from dsmc.ir.show import show
from dsmc.traces.explanation.races import find_race, has_faults, is_same_thread
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.code import write_span, write_statement, write_title
from dsmc.traces.record.components import describe_operations, list_failures, list_operations
from dsmc.traces.record.data import AnyTrace, Step, TraceData
from dsmc.traces.record.findings import Failure, Finding, Unfinished
from dsmc.traces.record.phrases import Name, select
from dsmc.traces.record.threads import find_thread


def find_culprits(trace: TraceData, replays: Replays) -> tuple[Finding, ...]:
    """Return the failures that the violation needs and, unless a message is missed, its race.

    That may be a race with work that is still pending, if only one such step averts the violation.
    """
    found: dict[int, Finding] = {}
    with suppress(Spent):
        for n in () if has_faults(trace) else list_failures(trace):
            outcome = replays.run(n, range(n + 1, trace.length + 1))
            if outcome is not None and (not replays.is_about_end or replays.ends_well(outcome)):
                found[n] = Failure(n)
        if not trace.missed and (race := find_race(trace, replays)):
            found[race.step] = race
        elif not (trace.missed or replays.is_about_end or has_faults(trace)) and trace.length:
            tested = (_test_pending(trace, replays, s) for s in replays.list_pending(trace.length))
            if len(pending := list(filter(None, tested))) == 1:
                found.setdefault(pending[0].step, pending[0])
    return tuple(found.values())


def _test_pending(trace: TraceData, replays: Replays, pending: TracedStep) -> Unfinished | None:
    """Return the last step before which some unfinished work of a node averts the violation.

    The node must have begun the work in the run. A timeout must leave all other steps enabled.
    """
    assert trace.execution is not None
    origin, thread = pending.action.origin, find_thread(trace.execution.system, pending)
    since = replays.find_enabling(pending, trace.length)
    begun = trace.steps[since]
    if begun.lane is None or not _is_on_node(trace, pending, begun.lane) or origin.starts:
        return None
    if thread and (thread != begun.thread or is_same_thread(begun, trace.steps[-1])):
        return None
    if any(one.name in origin.starts_at for tag in trace.tags for one in select(tag.text, Name)):
        return None  # leaving a point that the property names would only erase the evidence
    for n in range(trace.length, since, -1):
        outcome = replays.run(n, (pending, *range(n, trace.length + 1)))
        if outcome and outcome.is_harmless and (thread or not outcome.skipped):
            if replays.erases_witness(pending, n) or not replays.ends_well(outcome):
                return None
            return Unfinished(n, write_statement(origin), begun.lane, since)
    return None


def mark_interrupted(trace: AnyTrace, replays: Replays) -> AnyTrace:
    """Return the trace with the statements that the threads of a crashing node were about to run, and
    the writes that a crash inside a step erases.
    """
    assert trace.execution is not None
    steps = [
        replace(s, erases=_list_erased(trace, s)) if s.is_interrupted else s for s in trace.steps
    ]
    with suppress(Spent):
        for step in (one for one in trace.steps[1:] if one.crashed and not one.is_interrupted):
            begun = {one.thread for one in steps[: step.number] if one.lane in step.crashed}
            statements = (
                _describe_pending(trace, one, step.number)
                for one in replays.list_pending(step.number)
                if find_thread(trace.execution.system, one) in begun - {None}
                if _is_on_node(trace, one, step.crashed[0]) and not one.action.origin.starts
            )
            steps[step.number] = replace(
                step, prevents=tuple(dict.fromkeys(filter(None, statements)))
            )
    return replace(trace, steps=tuple(steps))


def _list_erased(trace: TraceData, step: Step) -> tuple[str, ...]:
    """Return the volatile variables outside components that a step assigns before its node goes down."""
    assert trace.execution is not None
    variables = {one.name: one for one in trace.execution.system.variables}
    accesses = trace.execution.accesses[step.number : step.number + 1]
    written = [
        variables.get(a.target.variable)
        for one in accesses
        for a in one
        if a.target and a.target.keys
    ]
    before = takewhile(
        lambda v: (v.purpose, v.subject) != (y.Purpose.STATUS, "up"), filter(None, written)
    )
    lost = (v for v in before if v.storage is y.Storage.VOLATILE and not v.is_hidden)
    names = (v.short_name for v in lost if v.purpose is y.Purpose.DECLARED)
    return tuple(dict.fromkeys(name for name in names if not split_qualified(name)[0]))


def _describe_pending(trace: TraceData, pending: TracedStep, number: int) -> str:
    """Return the statement that a thread could run in place of a step, with its body if that is on the
    same line. A component's own step has no statement, and is described by its operations, if any.
    """
    assert trace.execution is not None
    origin, span = pending.action.origin, pending.action.origin.span
    if is_prelude(span.source) or isinstance(find_expression(span), ast.Ident | ast.Pattern):
        before = trace.states[number - 1]
        operations = list_operations(trace.execution.system, pending, before, None)
        return describe_operations(one for one in operations if not one.is_bookkeeping)
    if origin.construct is y.Construct.LOOP_END:
        return ""
    is_test = isinstance(
        find_statement(span), ast.IfStatement | ast.WhileStatement | ast.ForStatement
    )
    if is_test and span.source.position(span.end)[0] == span.line:
        return write_title(origin, write_span(span))
    return write_statement(origin)


def _is_on_node(trace: TraceData, step: TracedStep, lane: int) -> bool:
    node = step.action.origin.node
    return any(n == node and show(of, v) == trace.lanes[lane].name for n, v, of in step.labels)
