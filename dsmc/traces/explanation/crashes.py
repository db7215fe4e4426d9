"""Finds the work that a crash interrupts."""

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
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.code import write_span, write_statement, write_title
from dsmc.traces.record.components import describe_operations, list_operations
from dsmc.traces.record.data import AnyTrace, Step, TraceData
from dsmc.traces.record.threads import find_thread, name_node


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
                if name_node(one) == trace.lanes[step.crashed[0]].name
                and not one.action.origin.starts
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
