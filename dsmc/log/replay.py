"""Replays a run that the search found in the reference engine, and draws conclusions from it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import PurePath
from typing import Any, NamedTuple, cast

from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.escaping import show_controls
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.ops import RangeError
from dsmc.log.moves import Point, Start, find_plain_bags
from dsmc.log.raw import (
    RawMark,
    get_action_number,
    get_kind,
    get_labels,
    get_marks,
    get_target,
    make_scratch,
)
from dsmc.log.reading import Entry
from dsmc.log.timeline import Positions, Timeline
from dsmc.traces.model import Trace
from dsmc.traces.replay import trace_path

#: Whether a send joins an identical message depends on messages that the search did not store.
_JOINS = ("join", "merge")
_TAKES = ("receive", "lose", "duplicate")


class SetAside(NamedTuple):
    """A message in flight that the states of a run lack."""

    channel: str
    message: Any


class Replay(NamedTuple):
    """A run of the spec. `states` and `positions` have one more element than `steps`."""

    states: list[State]
    positions: list[Positions]
    steps: list[RawStep]
    set_aside: Sequence[SetAside] = ()


def list_steps(machine: PythonMachine, number: int, state: State) -> list[RawStep]:
    """Return the steps of one action that come before its first range error."""
    steps: list[RawStep] = []
    with suppress(RangeError):
        machine.raw_actions[number](state, steps, make_scratch())
    return steps


def replay(machine: PythonMachine, timeline: Timeline, last: Point) -> Replay | None:
    """Take the steps to a point again and compare their events with the logs. Returns None if that fails.

    Messages that no later step receives are set aside if their channel is an unobserved bag. They enable
    nothing in the run and disable nothing, and a long run would spend most of its time on them.
    """
    bags = find_plain_bags(machine)
    first, *rest = last.list_path()
    set_aside: list[SetAside] = []
    run = Replay([first.state], [first.positions], [], set_aside)
    for point in _omit_unneeded(rest, bags):
        poll()
        wanted = (point.action_number, point.labels, point.marks, point.state)
        step = _repeat(machine, run.states[-1], wanted, bags)
        if step is None:
            return None
        number, labels, marks, target = step
        progress = timeline.advance(run.positions[-1], marks)
        if progress is None:
            return None

        positions, _ = progress
        state, removed = _remove_unstored(target, point.state, bags)
        set_aside += removed
        run.steps.append((number, labels, marks, state))
        run.states.append(state)
        run.positions.append(positions)
    return run if run.positions[-1] == last.positions else None


def restore_messages(machine: PythonMachine, run: Replay) -> Replay:
    """Return a run whose states have the messages that were set aside."""
    if not run.set_aside:
        return run
    bags = find_plain_bags(machine)
    restored = Replay(run.states[:1], run.positions, [])
    for step in run.steps:
        poll()
        restored.steps.append(_repeat(machine, restored.states[-1], step, bags) or step)
        restored.states.append(get_target(restored.steps[-1]))
    return restored


def add_messages(machine: PythonMachine, state: Any, messages: Sequence[SetAside]) -> State:
    """Return a state with some further messages in flight."""
    if not messages:
        return cast("State", state)
    parts = list(state)
    for place, (name, _) in enumerate(machine.layout.boxed, 1):
        if added := [aside.message for aside in messages if aside.channel == name]:
            parts[place] = tuple(sorted((*state[place], *added)))
    return tuple(parts)


def _repeat(
    machine: PythonMachine, state: State, step: RawStep, bags: dict[int, str]
) -> RawStep | None:
    """Return the same step from a state that may have other messages in its bags."""
    number, labels, marks, target = step
    wanted_marks = without_joins(marks)
    wanted_target = without_bags(target, bags)
    for candidate in list_steps(machine, number, state):
        if (
            get_labels(candidate) == labels
            and without_joins(get_marks(candidate)) == wanted_marks
            and without_bags(get_target(candidate), bags) == wanted_target
        ):
            return candidate
    return None


def _omit_unneeded(points: Sequence[Point], bags: dict[int, str]) -> list[Point]:
    """Leave out the unlogged steps that only send messages which are never received."""
    needed: Counter[Any] = Counter()  # the messages that later steps take, and have not sent
    kept = []
    for point in reversed(points):
        assert point.parent is not None
        marks = without_joins(point.marks)
        only_sends = all(kind == "send" and not needed[values] for kind, values, _, _ in marks)
        if only_sends and without_bags(point.state, bags) == without_bags(point.parent.state, bags):
            continue
        kept.append(point)
        for kind, values, _, _ in reversed(marks):
            if kind in _TAKES:
                needed[values] += 1
            elif kind == "send" and needed[values]:
                needed[values] -= 1
    return kept[::-1]


def without_joins(marks: Sequence[RawMark]) -> list[RawMark]:
    """Return the marks that do not depend on which messages are set aside."""
    return [mark for mark in marks if get_kind(mark) not in _JOINS]


def without_bags(state: Any, bags: dict[int, str]) -> object:
    """Return the parts of a state that do not depend on which messages are set aside."""
    return [part for place, part in enumerate(state) if place not in bags] if bags else state


def _remove_unstored(state: Any, stored: Any, bags: dict[int, str]) -> tuple[State, list[SetAside]]:
    """Return a state without the messages that the search did not store, and those messages."""
    if not bags:
        return state, []
    parts = list(state)
    removed = []
    for place, channel in bags.items():
        kept = set(stored[place])
        parts[place] = tuple([message for message in state[place] if message in kept])
        removed += [SetAside(channel, message) for message in state[place] if message not in kept]
    return tuple(parts), removed


def list_safe_starts(machine: PythonMachine) -> list[Start]:
    """Return the initial states that violate no property."""
    return [
        (state, marks)
        for state, marks in machine.raw_starts
        if not any(find_violations(machine, Replay([state], positions=[], steps=[])))
    ]


def find_violation(machine: PythonMachine, state: State, step: RawStep) -> y.Property | None:
    """Return a property that a step from a state violates."""
    run = Replay([state, get_target(step)], positions=[], steps=[step])
    return next((prop for prop, _ in find_violations(machine, run)), None)


def find_violations(
    machine: PythonMachine, run: Replay, only: Container[str] | None = None
) -> Iterator[tuple[y.Property, int]]:
    """Yield each invariant, transition property and assertion that the run violates, with the step."""
    for number, prop in enumerate(machine.system.properties):
        if only is not None and prop.name not in only:
            continue
        poll()
        length = _locate_violation(machine, run, number)
        if length >= 0:
            yield prop, length


def _locate_violation(machine: PythonMachine, run: Replay, number: int) -> int:
    """Return after how many steps a run violates the property with a number, or -1 if it does not."""
    prop = machine.system.properties[number]
    if isinstance(prop, y.Invariant):
        return int(machine.state_deciders[number](run.states))
    if isinstance(prop, y.Transition):
        find_bad_successor = machine.step_deciders[number]
        for length, (before, after) in enumerate(pairwise(run.states), 1):
            if find_bad_successor(before, [after]) >= 0:
                return length
    elif isinstance(prop, y.Assertion):
        # A single step, which has no positions, need not begin in an initial state.
        is_whole = bool(run.positions) or not run.steps
        at_start = machine.starts.get(run.states[0], ()) if is_whole else ()
        if any(event.kind == "assert" and event.text == str(prop.number) for event in at_start):
            return 0
        for length, step in enumerate(run.steps, 1):
            for kind, _, _, text in get_marks(step):
                if kind == "assert" and text == str(prop.number):
                    return length
    return -1


def list_unexercised(system: y.System, steps: Iterable[RawStep]) -> list[y.Origin]:
    """Return the handlers, actions and timeouts that a run never takes, even interrupted."""
    taken = {system.actions[get_action_number(step)].origin.span for step in steps}
    kinds = (y.Kind.HANDLER, y.Kind.ACTION, y.Kind.REQUEST, y.Kind.TIMEOUT)
    origins = {a.origin.span: a.origin for a in system.actions if a.origin.written_kind in kinds}
    untaken = [origin for span, origin in origins.items() if span.text and span not in taken]
    return sorted(untaken, key=lambda origin: origin.span.line)


def draw(
    machine: PythonMachine, timeline: Timeline, run: Replay, prop: y.Property, length: int
) -> Trace:
    """Return the trace of the first `length` steps. Each emitted event cites its line."""
    steps = [machine.decode_step(step) for step in run.steps[:length]]
    trace = trace_path(machine, prop, run.states[0], steps)
    advances = pairwise([timeline.beginning, *run.positions])
    cited = []
    for step, (before, after) in zip(trace.steps, advances, strict=False):
        lines = timeline.list_lines_between(before, after)
        is_one_node = len({line.node for line in lines}) == 1
        if is_one_node and len(lines) == len(step.emits):
            pairs = zip(step.emits, lines, strict=True)
            step = replace(step, emits=tuple(f"{event} [{_cite(line)}]" for event, line in pairs))
        cited.append(step)
    return replace(trace, steps=tuple(cited))


def _cite(line: Entry) -> str:
    name = show_controls(PurePath(line.file).name)
    return f"{name}:{line.line}" if line.line else f"before {name}"
