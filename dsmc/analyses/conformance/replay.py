"""Replays a run that the search found in the reference engine, and draws conclusions from it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import PurePath
from typing import Any, NamedTuple, cast

from dsmc.analyses.conformance.moves import Point, find_plain_bags
from dsmc.analyses.conformance.reading import Entry
from dsmc.analyses.conformance.timeline import Positions, RawMark, Timeline
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.escaping import show_controls
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.ops import RangeError
from dsmc.traces.model import Trace
from dsmc.traces.replay import trace_path

#: Whether a send joins an identical message depends on messages that the search did not store.
_JOINS = ("join", "merge")
_TAKES = ("receive", "lose", "duplicate")


class Replay(NamedTuple):
    """A run of the spec. `states` and `positions` have one more element than `steps`."""

    states: list[State]
    positions: list[Positions]
    steps: list[RawStep]


def list_steps(machine: PythonMachine, number: int, state: State) -> list[RawStep]:
    """Return the steps of one action that come before its first range error."""
    steps: list[RawStep] = []
    with suppress(RangeError):
        machine.raw_actions[number](state, steps, [(), (), ""])
    return steps


def replay(machine: PythonMachine, timeline: Timeline, last: Point) -> Replay | None:
    """Take the steps to a point again and compare their events with the logs. Returns None if that fails.

    Messages that no later step receives are set aside if their channel is an unobserved bag. They enable
    nothing in the run and disable nothing, and a long run would spend most of its time on them.
    """
    bags = find_plain_bags(machine)
    first, *rest = last.list_path()
    run = Replay([first.state], [first.positions], [])
    for point in _omit_unneeded(rest, bags):
        poll()
        step = _repeat(machine, run.states[-1], (*point.step, point.state), bags)
        moved = step and timeline.advance(run.positions[-1], step[2])
        if not step or not moved:
            return None
        run.steps.append((*step[:3], _set_aside(step[3], point.state, bags)))
        run.states.append(run.steps[-1][3])
        run.positions.append(moved[0])
    return run if run.positions[-1] == last.positions else None


def restore_end(machine: PythonMachine, run: Replay) -> State:
    """Return the last state of a run, with the messages that were set aside."""
    bags, state = find_plain_bags(machine), run.states[0]
    for step in run.steps:
        poll()
        state = (_repeat(machine, state, step, bags) or step)[3]
    return state


def _repeat(
    machine: PythonMachine, state: State, step: RawStep, bags: dict[int, str]
) -> RawStep | None:
    """Return the same step from a state that may have other messages in its bags."""
    wanted = (step[1], without_joins(step[2]), without_bags(step[3], bags))
    steps = list_steps(machine, step[0], state)
    same = (s for s in steps if (s[1], without_joins(s[2]), without_bags(s[3], bags)) == wanted)
    return next(same, None)


def _omit_unneeded(points: Sequence[Point], bags: dict[int, str]) -> list[Point]:
    """Leave out the unlogged steps that only send messages which are never received."""
    needed: Counter[Any] = Counter()
    kept = []
    for point in reversed(points):
        assert point.parent is not None
        marks = without_joins(point.step[2])
        only_sends = all(mark[0] == "send" and not needed[mark[1]] for mark in marks)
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
    return [mark for mark in marks if mark[0] not in _JOINS]


def without_bags(state: Any, bags: dict[int, str]) -> object:
    """Return the parts of a state that do not depend on which messages are set aside."""
    return [part for place, part in enumerate(state) if place not in bags] if bags else state


def _set_aside(state: Any, stored: Any, bags: dict[int, str]) -> State:
    if not bags:
        return cast("State", state)
    return tuple(
        tuple(filter(set(stored[place]).__contains__, part)) if place in bags else part
        for place, part in enumerate(state)
    )


def find_violations(machine: PythonMachine, run: Replay) -> Iterator[tuple[y.Property, int]]:
    """Yield each invariant, transition property and assertion that the run violates, with the step."""
    steps = list(enumerate(run.steps, 1))
    for number, prop in enumerate(machine.system.properties):
        poll()
        found = -1
        if isinstance(prop, y.Invariant):
            found = machine.state_deciders[number](run.states)
        elif isinstance(prop, y.Transition):
            decide = machine.step_deciders[number]
            found = next((n for n, s in steps if decide(run.states[n - 1], [s[3]]) >= 0), -1)
        elif isinstance(prop, y.Assertion):
            failure = ("assert", str(prop.number))
            found = next((n for n, s in steps if any((m[0], m[3]) == failure for m in s[2])), -1)
        if found >= 0:
            yield prop, found


def list_unexercised(system: y.System, steps: Iterable[RawStep]) -> list[y.Origin]:
    """Return the handlers, actions and timeouts that a run never takes, even interrupted."""
    taken = {system.actions[step[0]].origin.span for step in steps}
    kinds = (y.Kind.HANDLER, y.Kind.ACTION, y.Kind.REQUEST, y.Kind.TIMEOUT)
    origins = {a.origin.span: a.origin for a in system.actions if a.origin.written_kind in kinds}
    return sorted(
        (o for span, o in origins.items() if span.text and span not in taken),
        key=lambda o: o.span.line,
    )


def draw(
    machine: PythonMachine, timeline: Timeline, run: Replay, prop: y.Property, length: int
) -> Trace:
    """Return the trace of the first `length` steps. Each emitted event cites its line."""
    steps = [machine.decode_step(step) for step in run.steps[:length]]
    trace = trace_path(machine, prop, run.states[0], steps)
    before = [(0,) * len(timeline.ends), *run.positions]
    cited = []
    for step, old, new in zip(trace.steps, before, run.positions, strict=False):
        lines = [one for n, lines in enumerate(timeline.lines) for one in lines[old[n] : new[n]]]
        if len(lines) == len(step.emits) and len({line.node for line in lines}) == 1:
            pairs = zip(step.emits, lines, strict=True)
            step = replace(step, emits=tuple(f"{e} [{_cite(one)}]" for e, one in pairs))
        cited.append(step)
    return replace(trace, steps=tuple(cited))


def _cite(line: Entry) -> str:
    name = show_controls(PurePath(line.file).name)
    return f"{name}:{line.line}" if line.line else f"before {name}"
