"""Long waits, which a trace records as one element for each stretch of like ticks.

While a trace is explained, `steps[n]` is the same `Step` for every `n` in a stretch: that of its last
tick. So steps keep their numbers, and code that goes through `TraceData.recorded` does the work for a
stretch once. `expand_stretches` gives each tick its own step, for the public `Trace` and its formats.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import build_copier, replace
from dsmc.base.limits import polled
from dsmc.engine.machine import State
from dsmc.ir.system import System
from dsmc.traces.record.changes import Values, shown
from dsmc.traces.record.data import AnyTrace, Change, Step
from dsmc.traces.record.locations import locate, read_entry
from dsmc.traces.runs import ticks


def find_stretches(
    first: State, steps: Sequence[TracedStep], loop: int | None = None
) -> list[list[int]]:
    """Return the step numbers of each stretch.

    Its ticks are of one clock, change the state by the same amounts, and have only ticks between them.
    The first and the last such tick stay outside it, so no timer expires in a stretch, and a cycle
    that starts after step `loop` divides none.
    """
    series = defaultdict[object, list[int]](list)
    before = first
    wait_number = 0
    for number, step in enumerate(polled(steps), 1):
        if is_tick := ticks.is_plain_tick(step):
            series[wait_number, step.action.name, _subtract(step.target, before)].append(number)
        if number == loop or not is_tick:
            wait_number += 1
        before = step.target
    return [numbers[1:-1] for numbers in series.values() if len(numbers) >= ticks.SHORTEST + 2]


def _subtract(after: Any, before: Any) -> object:
    """Return the difference between two encoded states, which a tick leaves in the same shape."""
    if isinstance(after, int):
        return after - before
    return after != before and tuple(map(_subtract, after, before))


def expand_stretches(trace: AnyTrace) -> AnyTrace:
    """Return the trace in which each tick of a stretch has its own number and values."""
    if trace.execution is None or len(trace.recorded) == len(trace.steps):
        return trace
    system = trace.execution.system
    states = trace.states
    steps = list(trace.steps)
    stretches = defaultdict[int, list[int]](list)
    for number, step in enumerate(steps):
        if step.number != number:
            stretches[id(step)].append(number)  # an explanation may have marked a single tick
    for numbers in stretches.values():
        for tick in _list_ticks(system, steps[numbers[0]], numbers, states):
            steps[tick.number] = tick
    return replace(trace, steps=tuple(steps))


def _list_ticks(
    system: System, template: Step, numbers: Sequence[int], states: Sequence[Values]
) -> Iterator[Step]:
    """Yield the ticks with these numbers that a step stands for."""
    locations = (locate(change.place) for change in template.changes if change.place)
    entries = [(system.variable(name), keys) for name, keys in locations]

    def show_entries(state: Values) -> list[str]:
        return [shown(*read_entry(variable, keys, state)[:2]) for variable, keys in entries]

    incidental = [n for n, change in enumerate(template.changes) if change in template.incidental]
    copy = build_copier(replace(template, reads=()))
    old = show_entries(states[numbers[0] - 1])
    for number in numbers:
        new = show_entries(states[number])
        changes = tuple(
            Change(model.name, was, now, model.owner, model.ghost)
            for model, was, now in zip(template.changes, old, new, strict=True)
        )
        unused = tuple(changes[n] for n in incidental)
        yield copy(number=number, changes=changes, incidental=unused)
        old = new
