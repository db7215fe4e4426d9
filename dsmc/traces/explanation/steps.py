"""What a recorded step is and does, whatever the property."""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_statement
from dsmc.ir import system as y
from dsmc.traces.record.accesses import Access, Location, Tracer
from dsmc.traces.record.code import find_written
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.receivers import name_receivers
from dsmc.traces.record.threads import Node

Test = ast.IfStatement | ast.WhileStatement | ast.ForStatement
_Jump = ast.BreakStatement | ast.StopStatement | ast.ReturnStatement | ast.Skip
_ControlFlow = Test | _Jump | ast.Loop | ast.MatchStatement | ast.Either


def list_accesses(trace: TraceData) -> list[list[Access]]:
    """Return the accesses of each step, the start included.

    The ticks of a stretch share them, and a routine step has none.
    """
    run = trace.execution
    assert run is not None
    tracer = Tracer(run.system)
    states = (*trace.states, None)
    by_step: dict[int, list[Access]] = {0: []}
    for number in (step.number for step in trace.explained[1:]):
        step = run.steps[number - 1]
        accesses = tracer.list_accesses(
            step, trace.states[number - 1], states[number], run.get_picked(number)
        )
        by_step[number] = list(name_receivers(run.system, step.action.origin, accesses))
    return [by_step.get(step.number, []) for step in trace.steps]


def find_test(trace: TraceData, step: Step) -> Test | None:
    """Return the branch or loop of a thread whose test is all that a step does."""
    if trace.execution is None or step.thread is None:
        return None
    origin = trace.execution.steps[step.number - 1].action.origin
    may_test = step.is_branch or origin.construct in (y.Construct.CONTROL, y.Construct.LOOP_END)
    syntax = find_statement(origin.span) if may_test and step.plain_title == origin.text else None
    return syntax if isinstance(syntax, Test) else None


def is_control_flow(trace: TraceData, step: Step) -> bool:
    """Is a step only a branch, a loop or a jump of a thread, without a label?"""
    if trace.execution is None or step.is_summary:
        return False
    origin = trace.execution.steps[step.number - 1].action.origin
    return not origin.labels and isinstance(find_statement(origin.span), _ControlFlow)


def is_recovery(trace: TraceData, step: Step) -> bool:
    """Does a step restart its node, even if a crash then interrupts it?"""
    if trace.execution is None or not step.number:
        return False
    return trace.execution.steps[step.number - 1].action.origin.construct is y.Construct.RESTART


def has_effects(step: Step) -> bool:
    """Does the step do something that a diagram draws on its lanes?"""
    messages = (step.sent, step.received, step.lost, step.dropped)
    status = (step.crashed, step.restarted, step.cut)
    calls = not all(operation.is_bookkeeping for operation in step.operations)
    return any((*messages, *status, calls, step.said, step.emits, step.fault, step.error))


def is_sync(access: Access) -> bool:
    """Is it a write to the disk by a `sync` of the spec?"""
    return isinstance(find_written(access.span), ast.Sync)


def locate_own_part(variable: y.Variable, node: Node | None) -> Location:
    """Return the part of a variable that a node's code can assign: its own, or else all of it."""
    if node is not None and node.role == variable.owner:
        return Location(variable.name, (node.number,))
    return Location(variable.name)
