"""Turns a run with delay steps into a run of the system with ticks."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, pairwise

from dsmc.backends.python.machine import Owed, PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import polled
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.ticks import MOST_TICKS, Ticks


def restore_ticks(machine: PythonMachine, run: Run) -> Run:
    """Return the run with single ticks in place of each delay step, or with leaps if they are too many.

    Raises `ReplayError` if the ticks do not do what the delay step did.
    """
    if machine.leaps is None:
        return run
    pairs = list(pairwise(run.path))
    counts = [machine.leaps.count(*pair) for pair in pairs]
    if max(counts, default=0) <= 1:
        return run

    is_long = sum(counts) > MOST_TICKS
    ticks = Ticks(machine)
    segments = []  # for each step, the states that replace its target
    for (here, there), count in zip(pairs, counts, strict=True):
        segment = list(_list_states(ticks, here, count, is_long=is_long)) if count else [there]
        if segment[-1] != there:
            raise ReplayError("the ticks of a delay step lead to another state")
        segments.append(segment)
    restored = run.with_path((run.states[0], *chain.from_iterable(segments)))
    if run.start is None:
        return restored

    # A lasso also says where its cycle begins, and which fairness constraint each step satisfies.
    start = sum(map(len, segments[: run.start]))
    constraints: list[Owed | None] = []
    for constraint, segment in zip(run.owed, segments, strict=False):
        constraints += [constraint] if len(segment) == 1 else [None] * len(segment)
    return replace(restored, start=start, owed=tuple(constraints))


def _list_states(ticks: Ticks, state: State, count: int, *, is_long: bool) -> Iterator[State]:
    """Yield the states after each of `count` ticks, or after leaps over them if the run `is_long`."""
    # The last tick stays a step of its own, because a timer may expire in it.
    if is_long and count > 1 and (leaped := ticks.leap(state, count - 1)):
        yield from leaped.states
        state = leaped.target
        count -= leaped.ticks
    for _ in polled(range(count)):
        if (state := ticks.take(state, ticks.key)) is None:
            raise ReplayError("a delay step passes a deadline")
        yield state
