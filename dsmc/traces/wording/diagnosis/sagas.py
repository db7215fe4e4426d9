"""Says what a saga that can never end is waiting for, and whether it was begun too early.

A history does not know which code belongs to which saga. So these sentences are about the saga's
orchestrator, as it is at the end of the run.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.backends.python.worlds import make_world
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.evaluate import World
from dsmc.ir.history import BEGIN_SAGA
from dsmc.ir.names import SELF
from dsmc.ir.system import SAVED, Kind, Purpose, System
from dsmc.ir.types import Value
from dsmc.traces.explanation.waits import list_waits
from dsmc.traces.explanation.why import decide
from dsmc.traces.record.changes import list_down
from dsmc.traces.record.code import write_statement
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.events import Entry
from dsmc.traces.record.phrases import StepRef, fill, join, quote

#: A headline names at most this many messages, steps or statements of one sort.
_MOST_NAMED = 3


def describe_obstacle(trace: TraceData, lane: int | None) -> str:
    """Return a clause such as "Shop sends `Charge` forever, and gets no `Answer`", or "" without a node."""
    if lane is None:
        return ""
    system = _get_system(trace)
    node = trace.lanes[lane].name
    last = make_world(system, trace.states[-1])
    if all(lane in list_down(system, state) for state in _list_final_states(trace)):
        return fill("{} is down", node)

    statements = _quote_some(_list_blocked_statements(system, last, node), " and ")
    deliveries = [] if statements else _list_awaited_deliveries(trace, lane)
    awaited = _quote_some([*_list_awaited(trace, lane), *deliveries], " or ")
    if repetition := _describe_repetition(trace, lane):
        missing = fill(", and gets no {}", awaited) if awaited else ""
        return fill("{} {} forever{}", node, repetition, missing)
    if awaited:
        return fill("{} waits for {}", node, awaited)
    if statements:
        return fill("{} waits at {}", node, statements)
    return fill("{} has no step left that changes anything", node)


def _describe_repetition(trace: TraceData, lane: int) -> str:
    """Return what a node does in the loop of a run, if anything. Its messages say the most."""
    if trace.loop is None:
        return ""
    steps = [step for step in trace.steps[trace.loop + 1 :] if step.lane == lane]
    messages = [trace.message(number) for step in steps for number in step.sent]
    if kinds := [message.kind for message in messages if message.sender == lane]:
        return fill("sends {}", _quote_some(kinds, " and "))
    titles = [step.plain_title for step in steps if not step.is_branch]
    return fill("repeats {}", _quote_some(titles, " and ")) if titles else ""


def _list_awaited(trace: TraceData, lane: int) -> list[str]:
    """Return the kinds of message that a node is ready to act on at the end, but no longer gets."""
    system = _get_system(trace)
    role = next(role for role in system.roles if role.name == trace.lanes[lane].role)
    worlds = [make_world(system, state) for state in _list_final_states(trace)]
    loop = () if trace.loop is None else trace.steps[trace.loop + 1 :]
    received = {
        trace.message(number).kind for step in loop if step.lane == lane for number in step.received
    }

    awaited = []
    for action in system.actions:
        origin = action.origin
        is_handler = origin.kind is Kind.HANDLER and origin.role == role.name
        if not (is_handler and origin.receives) or origin.receives in received:
            continue
        code = (s.If(action.guard, action.body, ()),)
        if any(_may_act(code, system, world, lane - role.first) for world in worlds):
            awaited.append(origin.receives)
    return awaited


def _list_awaited_deliveries(trace: TraceData, lane: int) -> list[str]:
    """Return the events of components that a node handles but no longer gets, such as `results.deliver`."""
    assert trace.execution is not None
    loop = () if trace.loop is None else trace.execution.steps[trace.loop :]
    handled = {step.action.origin.span for step in loop}
    awaited = []
    for action in trace.execution.system.actions:
        origin = action.origin
        if origin.role != trace.lanes[lane].role or origin.receives or origin.span in handled:
            continue
        if isinstance(pattern := find_expression(origin.span), ast.Pattern):
            awaited.append(pattern.message)
    return awaited


def _may_act(code: s.Block, system: System, world: World, node: int) -> bool:
    """Return whether a node's code may change more than the network, for some message."""
    for statement in code:
        if isinstance(statement, s.Assign) and statement.place.base.name not in system.channels:
            return True
        blocks = s.blocks_of(statement)
        if isinstance(statement, s.If):
            tests = x.conjuncts(statement.condition)
            if any(decide(test, world, {SELF: node}) is False for test in tests):
                blocks = [statement.orelse]
        if any(_may_act(block, system, world, node) for block in blocks):
            return True
    return False


def _list_blocked_statements(system: System, world: World, node: str) -> list[str]:
    waits = (wait for wait in list_waits(system, world) if wait.who.node == node)
    return [write_statement(attempt.action.origin) for wait in waits for attempt in wait.attempts]


def explain_early_begin(
    trace: TraceData, cited: Sequence[Entry], entries: Sequence[Entry]
) -> list[str]:
    """Return where to record a cited `begin`, if its node then crashed while nothing was saved yet."""
    ended = {(entry.node, entry.thread) for entry in entries if entry.method == "end"}
    begins = (entry for entry in cited if entry.method == BEGIN_SAGA)
    begin = next((entry for entry in begins if (entry.node, entry.thread) not in ended), None)
    if begin is None:
        return []
    lane = trace.steps[begin.step].lane
    crash = next((step for step in trace.steps[begin.step :] if lane in step.crashed), None)
    if lane is None or crash is None or begin.step == 0:
        return []

    # Any earlier write may be the one that saved the saga, even one by another node.
    variables = Purpose.DECLARED.select(_get_system(trace).variables).values()
    saved = [variable.name for variable in variables if variable.storage in SAVED]
    first, *later = trace.states[: crash.number + 1]
    if any(state[name] != first[name] for state in later for name in saved):
        return []

    template = (
        "{} crashed in {}, after `begin` but before it had saved anything."
        " Record `begin` in the `atomic` or the transaction that first saves the saga."
    )
    return [fill(template, trace.lanes[lane].name, StepRef(crash.number))]


def _list_final_states(trace: TraceData) -> Sequence[dict[str, Value]]:
    """Return the states of the loop, or else the last one."""
    return trace.states[-1 if trace.loop is None else trace.loop :]


def _get_system(trace: TraceData) -> System:
    assert trace.execution is not None
    return trace.execution.system


def _quote_some(texts: Iterable[str], conjunction: str) -> str:
    distinct = list(dict.fromkeys(texts))
    named: list[str] = [quote(text) for text in distinct[:_MOST_NAMED]]
    if len(distinct) > _MOST_NAMED:
        named.append("others")
    return join(conjunction, named)
