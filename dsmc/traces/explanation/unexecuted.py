"""Finds the effects of code that a run does not execute.

That is the rest of a step that a crash interrupts, the statements ahead of a thread, or the handler of a
message that does not arrive. A write counts only if the spec has a statement for it.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from dsmc.backends.python.events import Described, Event, Recorded, Sent, Stopped
from dsmc.backends.python.machine import TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.syntax import ast
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.types import Value
from dsmc.traces.explanation.waits import Attempt, Wait, list_attempts, list_waits
from dsmc.traces.explanation.why import Names, is_bound
from dsmc.traces.record.accesses import (
    Access,
    Location,
    Path,
    Tracer,
    Values,
    list_reads,
    make_step_world,
)
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.code import find_written, is_written
from dsmc.traces.record.data import Step, Thread, TraceData
from dsmc.traces.record.locations import read_entry


class Effect(NamedTuple):
    """A write to a `target`, a message that is `sent`, a component's `operation`, or else a history event.

    Lowering keeps no `code` for a message.
    """

    code: Span = NOWHERE
    target: Location | None = None
    sent: Sent | None = None
    operation: Described | None = None


def list_effects(system: y.System, step: TracedStep, before: Values, after: Values) -> list[Effect]:
    """Return the writes by which a step of another run changes the state."""
    accesses = Tracer(system).list_accesses(step, before, after)
    return list(_list_changes(system, accesses, before, after).values())


def _list_changes(
    system: y.System, accesses: Sequence[Access], before: Values, after: Values
) -> dict[int, Effect]:
    """Return the last write to each location that differs between two states, by its position."""
    last_writes: dict[Location, int] = {}
    for position, access in enumerate(accesses):
        if access.target and is_stated_write(system, access.target.variable, access.span):
            last_writes[access.target] = position

    changes = {}
    for target, position in last_writes.items():
        variable = system.variable(target.variable)
        if read_entry(variable, target.keys, before) != read_entry(variable, target.keys, after):
            changes[position] = Effect(accesses[position].span, target)
    return changes


def is_stated_write(system: y.System, variable: str, code: Span) -> bool:
    """Is it a `sync` of the spec, or its assignment to a variable of the design?"""
    if not variable:
        return False
    syntax = find_written(code)
    is_declared = system.variable(variable).storage not in (*HIDDEN, y.Storage.GHOST)
    return isinstance(syntax, ast.Sync) or (isinstance(syntax, ast.Assign) and is_declared)


# ---------------------------------------------------------------- interrupted steps


def list_interrupted(trace: TraceData, step: Step, accesses: Sequence[Access]) -> list[Effect]:
    """Return the effects that a crash inside a step prevents, in program order.

    The step is run again without the crash, and compared with what it had done when its node stopped.
    """
    run = trace.execution
    assert run is not None
    system = run.system
    taken = run.steps[step.number - 1]
    whole = next((a for a in system.actions if a.name == taken.action.origin.whole), None)
    events = _index_events(system, accesses)
    stop = next((n for n, event in events.items() if isinstance(event, Stopped)), None)
    if whole is None or stop is None or not _has_names(taken, whole):
        return []
    at_stop = accesses[stop].evaluation
    assert at_stop is not None
    done_events = [event for position, event in events.items() if position < stop]
    done_code = {access.span for access in accesses[:stop] if is_written(access.span)}

    remainders = []
    names = {name: value for name, value, _ in taken.labels}
    before = trace.states[step.number - 1]
    picked = run.get_picked(step.number)
    for path in Tracer(system).list_paths(whole.body, before, names, picked):
        has_same_branches = done_code <= {access.span for access in path.accesses}
        further_operations = Described.among(e for e in path.events if e not in done_events)
        fails = any(s.is_failure(operation.instance.type) for operation in further_operations)
        if has_same_branches and not fails and set(done_events) <= set(path.events):
            rest = _list_unwritten(system, path, at_stop.state, trace.states[step.number])
            rest |= _list_further_events(system, path.accesses, done_events)
            remainders.append([rest[position] for position in sorted(rest)])
    # A path that picks other values than the step did differs from it in more.
    return min(remainders, key=len, default=[])


def _list_unwritten(
    system: y.System, whole: Path, at_stop: Values, after_crash: Values
) -> dict[int, Effect]:
    """Return the writes of a whole step that its interrupted form lacks, by their positions."""
    unwritten = _list_changes(system, whole.accesses, at_stop, whole.state)
    # A crash may leave the same value, as when the disk keeps a write without its `sync`.
    lacking = _list_changes(system, whole.accesses, after_crash, whole.state)
    return {position: write for position, write in unwritten.items() if position in lacking}


def _has_names(step: TracedStep, action: y.Action) -> bool:
    """Does a step give values to all the names in the head of another action?"""
    needed = {param.name for param in action.params} | {name for name, _ in action.names}
    return needed <= {name for name, _, _ in step.labels}


def _index_events(system: y.System, accesses: Sequence[Access]) -> dict[int, Event]:
    """Return the sends, operations, history events and stops among some accesses, by their positions."""
    events: dict[int, Event] = {}
    for position, access in enumerate(accesses):
        evaluation = access.evaluation
        # Each operand of a mark is an access, and the first stands for all.
        if (
            evaluation
            and isinstance(mark := evaluation.statement, s.Mark)
            and evaluation.expr is mark.args[0]
        ):
            world = make_step_world(system.functions_by_name, evaluation.state)
            values = tuple(evaluate(arg, world, evaluation.names) for arg in mark.args)
            event = Event(mark.kind, values, tuple(arg.type for arg in mark.args), mark.text)
            if isinstance(event, Sent | Described | Recorded | Stopped):
                events[position] = event
    return events


def _list_further_events(
    system: y.System, accesses: Sequence[Access], done: Sequence[Event]
) -> dict[int, Effect]:
    """Return the sends, operations and history events that are not `done`, by their positions."""
    further = {}
    unmatched = Counter(done)
    for position, event in _index_events(system, accesses).items():
        evaluation = accesses[position].evaluation
        if unmatched[event]:
            unmatched[event] -= 1
        elif isinstance(event, Sent):
            further[position] = Effect(sent=event)
        elif isinstance(event, Described):
            further[position] = Effect(operation=event)
        elif evaluation and evaluation.statement and is_written(evaluation.statement.span):
            further[position] = Effect(evaluation.statement.span)
    return further


# ---------------------------------------------------------------- threads


class ThreadAhead(NamedTuple):
    """A thread with the writes that lie ahead of it, and the state that keeps it from its next step."""

    lane: int
    thread: Thread
    effects: list[Effect]
    blockers: set[Location]

    def takes(self, step: Step) -> bool:
        """Is a step of the run one of this thread?"""
        other = step.thread
        if other is None or step.lane != self.lane:
            return False
        return other.process == self.thread.process and other.number == self.thread.number


def list_threads_ahead(system: y.System, state: Values) -> list[ThreadAhead]:
    """Return the threads that have not stopped in a state."""
    world = make_world(system, state)
    threads = []
    for wait in list_waits(system, world):
        blockers = {Location(wait.counter.name, (wait.node.number,))}
        for attempt in wait.attempts:
            for condition in attempt.false:
                blockers |= list_reads(condition, world, attempt.names)
        effects = list(_list_writes_ahead(system, world, wait))
        threads.append(ThreadAhead(wait.node.lane, wait.thread, effects, blockers))
    return threads


def _list_writes_ahead(system: y.System, world: World, wait: Wait) -> Iterator[Effect]:
    """Yield the writes along the control flow of a thread, the nearest first.

    The thread takes the branches that the state selects, and is assumed to get past every wait.
    """
    waiting = deque([wait.attempts])
    seen = {wait.point}
    while waiting:
        attempts = waiting.popleft()
        enabled = [attempt for attempt in attempts if not attempt.false]
        for attempt in enabled or attempts:
            for assignment in _list_assignments(attempt.action.body, world, attempt.names):
                variable = assignment.place.base.name
                if variable == wait.counter.name:
                    point = _try_evaluate(assignment.value, world, attempt.names)
                    if point is not None and point not in seen:
                        seen.add(point)
                        waiting.append(_list_attempts_at(system, world, wait, point))
                is_stated = is_stated_write(system, variable, assignment.span)
                if is_stated and _may_change(assignment, world, attempt.names):
                    yield Effect(assignment.span, _locate(assignment.place, world, attempt.names))


def _list_assignments(block: s.Block, world: World, names: Names) -> Iterator[s.Assign]:
    """Yield the assignments of some code, except in the branches that the state rules out."""
    for statement in block:
        inner_blocks = s.blocks_of(statement)
        if isinstance(statement, s.Assign):
            yield statement
        elif isinstance(statement, s.If):
            holds = _try_evaluate(statement.condition, world, names)
            if holds is not None:
                inner_blocks = [statement.then if holds else statement.orelse]
        for inner in inner_blocks:
            yield from _list_assignments(inner, world, names)


def _list_attempts_at(system: y.System, world: World, wait: Wait, point: int) -> list[Attempt]:
    """Return the next steps that a thread would have at another point of its code."""
    counters = list(world.state[wait.counter.name])
    own = counters[wait.node.number]
    counters[wait.node.number] = (point,) * len(own) if isinstance(own, tuple) else point
    moved = make_world(system, {**world.state, wait.counter.name: tuple(counters)})
    return list(list_attempts(system, moved, wait.counter, wait.node.number, wait.thread.number))


def _may_change(assignment: s.Assign, world: World, names: Names) -> bool:
    """May an assignment change its target? Only a constant is known before the thread gets there."""
    if not isinstance(assignment.value, x.Lit):
        return True
    return bool(assignment.value.value != _try_evaluate(assignment.place.value, world, names))


def _locate(place: s.Place, world: World, names: Names) -> Location:
    """Return the smallest location that is known to contain a place."""
    keys = []
    for part in place.path:
        key = _try_evaluate(part.key, world, names) if isinstance(part, s.Key) else None
        if key is None:
            break
        keys.append(key)
    return Location(place.base.name, tuple(keys))


def _try_evaluate(expression: x.Expr, world: World, names: Names) -> Value | None:
    """Return the value of an expression, or None if it is undefined or needs a name that is not bound."""
    if not is_bound(expression, names):
        return None
    try:
        return evaluate(expression, make_step_world(world.functions, world.state), names)
    except RangeError:
        return None
