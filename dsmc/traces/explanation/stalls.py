"""Finds a thread or timeout that time did not wait for, and tests whether the violation needs that."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable
from contextlib import suppress
from math import inf

from dsmc.backends.python.machine import PythonMachine, StepKey, TracedStep
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.traces.explanation.continuation import has_failure, is_global_tick, list_timed_timeouts
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import Stall
from dsmc.traces.record.threads import name_node
from dsmc.traces.runs.ticks import Ticks, count_leaped, count_ticks

#: The most steps that are put before one tick. A thread that needs more may never wait.
_MOST_STEPS = 50


def find_stall(trace: TraceData, machine: PythonMachine, replays: Replays) -> Stall | None:
    """Return a stall if the run has no violation once time waits for one node, or for all."""
    assert trace.execution is not None
    run = _Run(machine, replays, trace.execution.steps)
    stalls = run.find_stalls()
    groups = [[node] for node in stalls] + [list(stalls)] * (len(stalls) > 1)
    with suppress(Spent):
        for nodes in groups:
            ticks = stalls[nodes[0]]
            number, code = next(iter(ticks.items()))
            plan = run.hurry(number, nodes)
            outcome = replays.run(number, plan, ()) if plan else None
            if outcome and (alternative := replays.finish(outcome)):
                taken = trace.execution.steps
                count = sum(count_ticks(taken[n - 1]) for n, one in ticks.items() if one == code)
                return Stall(number, count, tuple(nodes), code, alternative)
    return None


def list_neglected(system: y.System) -> list[y.Action]:
    """Return the work that time does not wait for, although it needs no message."""
    work = (a for a in system.actions if a.origin.kind.is_work and not is_global_tick(a))
    ordinary = (action for action in work if action.origin.pace is y.Pace.ORDINARY)
    return [*ordinary, *(a for a in list_timed_timeouts(system) if not a.origin.holds_time)]


class _Run:
    def __init__(
        self, machine: PythonMachine, replays: Replays, steps: tuple[TracedStep, ...]
    ) -> None:
        self._machine, self._replays, self._steps = machine, replays, steps
        work = [
            a for a in machine.system.actions if a.origin.kind.is_work and not is_global_tick(a)
        ]
        self._neglected, self._ticks = list_neglected(machine.system), Ticks(machine)
        self._work = sorted(work, key=lambda action: not action.origin.receives)

    def find_stalls(self) -> dict[str, dict[int, y.Origin]]:
        """Return for each node the ticks beside which it could run, each with the first such code."""
        found = defaultdict[str, dict[int, y.Origin]](dict)
        for number, step in enumerate(self._steps if self._neglected else (), 1):
            if is_global_tick(step.action):
                state = self._replays.states[number - 1]
                for one in select_moves(state, self._machine.steps_from(state, self._neglected)):
                    found[name_node(one)].setdefault(number, one.action.origin)
        return {node: ticks for node, ticks in found.items() if node}

    def hurry(self, start: int, nodes: list[str]) -> list[TracedStep] | None:
        """Return the steps from number `start` on, with all that some nodes can do put before each tick.

        The steps that time then waits for are added too. Return None if a tick can no longer occur.
        """
        state, plan = self._replays.states[start - 1], []
        later = defaultdict[StepKey, deque[int]](deque)
        for number, original in enumerate(self._steps[start - 1 :], start):
            later[original.key].append(number)
        number, waited = start, 0
        while number <= len(self._steps):
            original = self._steps[number - 1]
            if (numbers := later[original.key]) and numbers[0] == number:
                numbers.popleft()
            for _ in range(_MOST_STEPS):
                step = next(iter(self._replays.list_exact(number, state)), None)
                if leap := count_leaped(original):
                    step = self._ticks.leap(state, leap - waited, once=True)
                if is_global_tick(original.action):
                    step = self._find_own(state, nodes, later) or step or self._find_work(state)
                if (
                    step
                    and not leap
                    and is_global_tick(step.action)
                    and (wait := self._replays.find_wait(number))
                ):
                    step = self._replays.continuation.idle(state, step, len(wait.order))
                if step is not None:
                    plan.append(step)
                    state = step.target
                if step is None or step.action == original.action:
                    break
            else:
                return None
            if step is None and is_global_tick(original.action):
                return None
            if step and leap:  # a timer that the other steps have set may divide it
                waited = (waited + count_ticks(step)) % leap
                number += not waited
            else:
                number += count_ticks(step) if step else 1
        return plan

    def _find_own(
        self, state: State, nodes: list[str], later: dict[StepKey, deque[int]]
    ) -> TracedStep | None:
        """Return a step of the nodes. A thread chooses as it does `later`, and uses up that step."""
        steps = select_moves(state, self._replays.list_steps(state, self._neglected))
        own = (step for step in steps if name_node(step) in nodes)
        step = min(own, key=lambda one: next(iter(later[one.key]), inf), default=None)
        if step and later[step.key]:
            later[step.key].popleft()
        return step

    def _find_work(self, state: State) -> TracedStep | None:
        return next(iter(select_moves(state, self._replays.list_steps(state, self._work))), None)


def select_moves(state: State, steps: Iterable[TracedStep]) -> Iterable[TracedStep]:
    """Return the steps that change the state without a failure."""
    return (step for step in steps if step.target not in (None, state) and not has_failure(step))
