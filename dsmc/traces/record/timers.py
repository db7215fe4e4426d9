"""The time of each step of a run, and the countdowns of its timers."""

from __future__ import annotations

import enum
from collections.abc import Iterator
from itertools import accumulate, product
from typing import NamedTuple

from dsmc.backends.python.machine import TracedStep
from dsmc.ir import types as t
from dsmc.ir.faults import DRIFT, MISSED_TICK
from dsmc.ir.stmt import assigned
from dsmc.ir.system import Construct, System, Variable
from dsmc.ir.types import Value
from dsmc.traces.record.data import Change, Execution, TraceData
from dsmc.traces.record.locations import describe_location, read_entry
from dsmc.traces.record.terms import Shown
from dsmc.traces.runs.ticks import count_leaped


class Ending(enum.Enum):
    """How a countdown ends."""

    EXPIRED = enum.auto()
    RESTARTED = enum.auto()
    CANCELLED = enum.auto()
    RUNNING = enum.auto()  # the run ends first


class Countdown(NamedTuple):
    """A timer between the step that sets it to `ticks`, by a `change`, and the one that ends it."""

    variable: Variable
    change: Change
    ticks: int
    begun: int
    ended: int | None = None
    ending: Ending = Ending.RUNNING


def is_tick(step: TracedStep) -> bool:
    """Is it a tick of all clocks and timers, or of one node's drifting clock?"""
    return step.action.origin.construct is Construct.TICK


def counts_down(step: TracedStep) -> bool:
    """Is it a tick, or a step in which the timers of a node gain or miss one?"""
    return is_tick(step) or step.action.origin.fault == DRIFT


def list_times(run: Execution) -> list[int]:
    """Return the real time at the start and after each step. A drifting timer does not alter it."""
    return list(accumulate(map(_measure_duration, run.steps), initial=0))


def _measure_duration(step: TracedStep) -> int:
    """Return the ticks of real time that pass in a step."""
    if leap := count_leaped(step):
        return leap
    is_global_tick = is_tick(step) and not step.action.origin.node
    is_missed = any(event.kind == "caption" and event.text == MISSED_TICK for event in step.events)
    return 1 if is_global_tick or is_missed else 0


def has_drifting_clocks(system: System) -> bool:
    """Does each node's clock tick by itself? Then there is no common time, and there are no timers."""
    origins = (action.origin for action in system.actions)
    return any(origin.construct is Construct.TICK and origin.node for origin in origins)


def list_ticking(system: System) -> list[Variable]:
    """Return the clocks and timers."""
    ticks = [action for action in system.actions if action.origin.construct is Construct.TICK]
    names = {name for action in ticks for name in assigned(action.body)}
    return [v for v in system.variables if v.name in names and v.owner is not None]


def list_countdowns(trace: TraceData, run: Execution) -> list[Countdown]:
    """Return the countdowns of all timers, in the order in which they begin."""
    countdowns: list[Countdown] = []
    for variable in list_ticking(run.system):
        for keys in product(*map(t.values, t.list_key_types(variable.type))):
            left = [count_ticks_left(read_entry(variable, keys, state)) for state in trace.states]
            moves = zip(run.steps, left, left[1:], strict=False)
            if not any(is_tick(step) and old < new for step, old, new in moves):  # not a clock
                countdowns += _list_countdowns_of_entry(trace, run, variable, keys, left)
    return sorted(countdowns, key=lambda countdown: countdown.begun)


def count_ticks_left(timer: Shown) -> int:
    """Return the ticks that a timer has left. One that is `none` has 0."""
    of, value, _ = timer
    return int(value if isinstance(of, t.Int) else value[0] and value[1])


def _list_countdowns_of_entry(
    trace: TraceData,
    run: Execution,
    variable: Variable,
    keys: tuple[Value, ...],
    ticks_left: list[int],
) -> Iterator[Countdown]:
    """Yield the countdowns of one entry. A timer that a crash resets stands still until the restart."""
    running: Countdown | None = None
    for number, ticks in enumerate(ticks_left):
        is_tick = number > 0 and counts_down(run.steps[number - 1])
        if is_tick:
            if running and ticks == 0:
                yield running._replace(ended=number, ending=Ending.EXPIRED)
                running = None
            continue

        # Any other step matters only if it sets the timer or restarts a node.
        step = trace.steps[number]
        is_set = number == 0 or ticks != ticks_left[number - 1]
        if not (is_set or step.restarted):
            continue
        change = describe_location(
            variable, keys, trace.states[max(number - 1, 0)], trace.states[number]
        )
        is_ticking = ticks > 0 and change.owner not in step.crashed
        if running and is_set:
            yield running._replace(
                ended=number, ending=Ending.RESTARTED if is_ticking else Ending.CANCELLED
            )
            running = None
        may_start = is_set or change.owner in step.restarted
        if may_start and is_ticking and not running:
            running = Countdown(variable, change, ticks, number)
    if running:
        yield running
