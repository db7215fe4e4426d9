"""Selects the conditions, statements and choices that each step can state, and gives each a distance.

The distance is that of the dependence graph, except for code that tells a reader little. Those
exceptions are all in this module. `picture` then decides by the distances which lines have room.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from math import inf
from typing import NamedTuple

from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_enclosing, find_head, list_syntax
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import split_qualified, written
from dsmc.ir.ops import Op
from dsmc.ir.system import System
from dsmc.traces.explanation import branches
from dsmc.traces.explanation.arithmetic import Arithmetic, find_arithmetic
from dsmc.traces.explanation.computations import Computation
from dsmc.traces.explanation.steps import is_sync
from dsmc.traces.record.accesses import Access
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.code import find_written, is_quotable
from dsmc.traces.record.data import CULPRIT, Step, TraceData
from dsmc.traces.record.graph import NEAR, UNRELATED
from dsmc.traces.record.locations import locate

#: The expressions that only pass a value on.
COPIES = ast.Name | ast.Member | ast.Opened | ast.Index
#: A line at this distance gets only the room that all others leave.
_SPARE_ROOM = UNRELATED - 1
#: A line at this distance is stated wherever it occurs, because the run is misleading without it.
ESSENTIAL = -1


class Condition(NamedTuple):
    """The outcome of a guard, branch or loop. A synchronous `receiver` may evaluate it."""

    outcome: branches.Outcome
    receiver: str
    distance: float


class SourceValue(NamedTuple):
    """A value that a statement computes or passes on. Without a `value`, the statement itself."""

    statement: Span
    value: Computation | None
    distance: float


class Evaluations(NamedTuple):
    """What the steps can state, by their numbers. `outcomes` has the record behind it."""

    conditions: dict[int, list[Condition]]
    sources: dict[int, list[SourceValue]]
    arithmetic: list[tuple[Step, Arithmetic]]
    outcomes: branches.Outcomes


def select_evaluations(trace: TraceData) -> Evaluations:
    """Return what the steps of a run evaluate for its slice."""
    outcomes = branches.Outcomes(trace)
    conditions: dict[int, list[Condition]] = {}
    sources: dict[int, list[SourceValue]] = {}
    for number, found in outcomes.by_step.items():
        conditions[number] = []
        for receiver, outcome in found:
            distance = _measure(outcomes, outcome)
            if _only_narrates(trace, trace.steps[number], outcome, distance):
                distance = inf
            conditions[number].append(Condition(outcome, receiver, distance))

        computed = outcomes.computed[number] if trace.verdict == "violated" else []
        sources[number] = list(_list_sources(trace, computed))
        essential = [
            *_list_syncs(trace, number, computed),
            *_list_answer_code(trace, number, computed),
        ]
        sources[number] += [SourceValue(statement, None, ESSENTIAL) for statement in essential]
    return Evaluations(conditions, sources, list(find_arithmetic(trace)), outcomes)


# ---------------------------------------------------------------- conditions


def _measure(outcomes: branches.Outcomes, outcome: branches.Outcome) -> float:
    match outcome:
        case branches.Guard(conditions, is_test=False):
            parts = [part for part in conditions if not outcomes.only_enables(part.expr)]
        case branches.Branch(holds=True, has_effect=False) if _are_equalities(outcome.conditions):
            # It only matches values, such as the number of a request with that of its reply.
            return outcome.conditions[0].distance + NEAR
        case branches.Guard() | branches.Branch() | branches.ThreadTest():
            parts = list(outcome.conditions)
        case branches.EmptyLoop(domain=Computation() as value) | branches.Subject(value):
            parts = [value]
        case branches.Choice(distance=distance):
            return min(distance, NEAR) if distance < UNRELATED else inf  # each one appears
        case _:
            return 1  # a timed wait, or a loop that constants leave empty
    return min((part.distance for part in parts), default=inf)


def _are_equalities(conditions: Iterable[Computation]) -> bool:
    return all(isinstance(part.expr, x.Apply) and part.expr.op is Op.EQ for part in conditions)


def _only_narrates(trace: TraceData, step: Step, test: branches.Outcome, distance: float) -> bool:
    """Does the test of a thread only say that the code goes on as the next row shows?"""
    if not isinstance(test, branches.ThreadTest):
        return False
    if isinstance(test.syntax, ast.IfStatement):
        skips_nothing = test.holds and test.syntax.orelse is None
        return skips_nothing and distance > NEAR
    if test.holds:
        return not _begins_violating_iteration(trace, step)
    # A loop that collects answers may have stopped too early. So may one that skips a needed write.
    collects = any(isinstance(one, ast.Receive) for one in list_syntax(test.syntax.body.span))
    return test.has_run and not collects and distance >= NEAR


def _begins_violating_iteration(trace: TraceData, test: Step) -> bool:
    """Does the thread of a loop's test take the decisive step before it comes to that test again?"""
    assert trace.execution is not None
    taken = trace.execution.steps
    loop = taken[test.number - 1].action.origin.span
    for number in range(test.number + 1, trace.length + 1):
        step = trace.steps[number]
        if step.lane == test.lane and step.thread == test.thread:
            if taken[number - 1].action.origin.span == loop:
                return False
            if number == trace.decisive:
                return True
    return False


# ---------------------------------------------------------------- statements


def _list_sources(
    trace: TraceData, computed: Iterable[tuple[Access, Computation]]
) -> Iterator[SourceValue]:
    """Yield the values of a step that lead to the violation."""
    assert trace.execution is not None
    system = trace.execution.system
    buffers = {locate(buffer.place) for buffer in trace.buffers if buffer.place}
    for access, whole in computed:
        name = _name_target(access)
        if access.distance >= UNRELATED or whole.receiver or not name:
            continue
        if _reassigns_local(system, access):
            # No change of state shows such a write, so it appears however far away it is.
            yield SourceValue(access.span, None, NEAR)

        for part in _list_written(whole):
            is_copy = isinstance(part.syntax, COPIES)
            is_evident = is_copy and split_qualified(part.span.text)[1] == name
            if is_evident:
                continue
            if is_copy and access.target in buffers:
                continue  # a label shows what the buffer holds
            if access.distance > 0 and part.expr.type == t.BOOL:
                continue  # a flag counts only if it reaches the property itself
            if access.distance > 0 and is_copy:
                if access.distance <= NEAR and _writes_state(system, access):
                    yield SourceValue(find_enclosing(part.span), part, _SPARE_ROOM)
                elif access.distance <= NEAR and _sends_state(system, access):
                    yield SourceValue(find_enclosing(part.span), part, NEAR)
                continue
            has_arithmetic = part.strip_conversion().operation is not None
            distance = access.distance if has_arithmetic else access.distance + NEAR
            yield SourceValue(find_enclosing(part.span), part, distance)


def _list_syncs(
    trace: TraceData, number: int, computed: Iterable[tuple[Access, Computation]]
) -> Iterator[Span]:
    """Yield each `sync` of a step whose node crashes later, if the slice reads the synced variable."""
    assert trace.execution is not None
    graph = trace.execution.get_graph()
    lane = trace.steps[number].lane
    for access, value in computed:
        if value.receiver or not is_sync(access):
            continue
        crashes_later = any(lane in step.crashed for step in trace.steps[number:])
        if crashes_later and any(map(graph.is_read, access.sources)):
            yield access.span


def _list_answer_code(
    trace: TraceData, number: int, computed: Iterable[tuple[Access, Computation]]
) -> Iterator[Span]:
    """Yield the statements by which a step computes the result of the operation that is wrong."""
    wrong = [bar for bar in trace.operations if bar.emphasis == CULPRIT]
    if not any(bar.ended is not None and bar.begun <= number <= bar.ended for bar in wrong):
        return
    for access, value in computed:
        if access.distance > 0 or value.receiver:
            continue
        for part in _list_written(value):
            statement = find_enclosing(part.span)
            is_simple = statement != part.span and find_head(statement) == statement
            if is_simple and not isinstance(part.syntax, COPIES | ast.OwnNode):
                yield statement


def _writes_state(system: System, access: Access) -> bool:
    """Does an access write a variable, rather than a local name or a field of a message?"""
    if access.target is None or not access.target.variable:
        return False
    return system.variable(access.target.variable).storage not in HIDDEN


def _sends_state(system: System, access: Access) -> bool:
    """Does an access fill a field of a message from a variable, rather than from a local name?"""
    read = (system.variable(source.variable) for source in access.sources if source.variable)
    return access.target is None and any(variable.storage not in HIDDEN for variable in read)


def _reassigns_local(system: System, access: Access) -> bool:
    """Is it an assignment of the spec to a local variable, other than its declaration?"""
    if access.target is None or not isinstance(find_written(access.span), ast.Assign):
        return False
    # A thread binds a name to the new value first, and only that binding has the statement.
    return not _writes_state(system, access)


def _name_target(access: Access) -> str:
    """Return the name of the variable, local or field of a message that an access gives a value."""
    if (target := access.target) is not None:
        return written(split_qualified(target.variable or target.keys[0])[1])
    match (at := access.evaluation) and at.statement:
        case s.Mark("send", (*_, x.Make(type=t.Message() as of) as message)) if at:
            fields = zip(t.cases(of)[message.case][1], message.args, strict=True)
            return next((name for (name, _), value in fields if value is at.expr), "")
    return ""


def _list_written(one: Computation) -> Iterator[Computation]:
    """Yield the largest parts of a value that the spec has written, without constants and constructors."""
    if isinstance(one.expr, x.Make | x.Convert) or not is_quotable(one.span):
        for part in () if isinstance(one.expr, x.Fold | x.Call) else one.list_evaluated():
            yield from _list_written(part)
    elif one.value and not isinstance(one.expr, x.Lit):
        yield one
