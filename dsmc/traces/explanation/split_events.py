"""Finds a crash that separates a write from the event that records it.

Example: a node can crash between the two statements of

    phase := closed; order.end

Its stable `phase` then says that the saga is over, while the history says that it never ends. If the event
stands for an effect outside the node, that is a bug of the design. If it only records the write, the
spec lacks an `atomic`. Only the author knows which, so the report asks.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from dsmc.backends.python.events import Recorded
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import list_siblings, list_syntax
from dsmc.ir.system import Storage
from dsmc.traces.record.code import is_inside
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.findings import Absence, Obstacle
from dsmc.traces.record.marks import can_make, list_marks


class SplitEvent(NamedTuple):
    """A `crash` that falls between the statements `done` and `prevented`: a write and an event."""

    crash: Absence
    done: Span
    prevented: Span
    #: The statement of the two that is the event.
    event: Span
    #: Both statements, with the writes and events that adjoin them.
    group: Span


def find_split_event(trace: TraceData) -> SplitEvent | None:
    """Return the split, if a replay in which the crash comes after both statements avoids the violation."""
    if trace.execution is None or trace.execution.graph is None:
        return None
    for absence, _ in trace.execution.graph.list_absences():
        is_confirmed_loss = absence.obstacle is Obstacle.CRASH and absence.alternative is not None
        if is_confirmed_loss and (split := _examine_loss(trace, absence)):
            return split
    return None


def _examine_loss(trace: TraceData, loss: Absence) -> SplitEvent | None:
    assert trace.execution is not None
    histories = {observer.history.name for observer in trace.execution.system.observers}
    group = _list_adjoining(loss.code, histories)
    last_step = _find_last_work(trace, loss)
    if not group or last_step is None:
        return None

    prevented = next(statement for statement in group if is_inside(loss.code, statement.span))
    prevents_event = _is_event(prevented, histories)
    done = (
        _list_stable_writes(trace, last_step) if prevents_event else _list_events(trace, last_step)
    )
    for earlier in reversed(group[: group.index(prevented)]):
        if any(is_inside(code, earlier.span) for code in done):
            event = prevented if prevents_event else earlier
            whole = group[0].span.to(group[-1].span)
            return SplitEvent(loss, earlier.span, prevented.span, event.span, whole)
    return None


def _list_adjoining(code: Span, histories: set[str]) -> Sequence[ast.Statement]:
    """Return the unbroken sequence of assignments and events that contains some code, if there is one."""
    group: list[ast.Statement] = []
    has_code = False
    for statement in list_siblings(code):
        if isinstance(statement, ast.Assign) or _is_event(statement, histories):
            group.append(statement)
            has_code |= is_inside(code, statement.span)
        elif has_code:
            break
        else:
            group = []
    return group if has_code else []


def _is_event(statement: ast.Statement, histories: set[str]) -> bool:
    if not isinstance(statement, ast.CallStatement):
        return False
    names = (node.text for node in list_syntax(statement.span) if isinstance(node, ast.Ident))
    return next(names, "") in histories


def _find_last_work(trace: TraceData, loss: Absence) -> Step | None:
    """Return the step that a crash interrupts, or else the last step of its node before the crash."""
    crash = trace.steps[loss.step]
    if crash.is_interrupted:
        return crash
    earlier = reversed(trace.steps[1 : crash.number])
    return next((step for step in earlier if step.lane == loss.lane), None)


def _list_stable_writes(trace: TraceData, step: Step) -> list[Span]:
    assert trace.execution is not None
    writes = []
    for access in trace.execution.get_graph().accesses.get(step.number, ()):
        name = access.target.variable if access.target else ""
        if name and trace.execution.system.variable(name).storage is Storage.STABLE:
            writes.append(access.span)
    return writes


def _list_events(trace: TraceData, step: Step) -> list[Span]:
    assert trace.execution is not None
    taken = trace.execution.steps[step.number - 1]
    events = list(Recorded.among(taken.events))
    marks = list_marks(taken.action)
    return [mark.span for mark in marks if any(can_make(mark, event) for event in events)]
