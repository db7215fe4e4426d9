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
from dsmc.traces.minimal import Spent
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import Neglect
from dsmc.traces.record.threads import name_node
from dsmc.traces.runs.ticks import Ticks, count_leaped, count_ticks

#: The most steps that are put before one tick. A thread that needs more may never wait.
_MOST_STEPS = 50


def find_neglect(trace: TraceData, machine: PythonMachine, replays: Replays) -> Neglect | None:
    """Return the neglected work if the run has no violation once time waits for one node, or for all."""
    assert trace.execution is not None
    run = _Run(machine, replays, trace.execution.steps)
    ready_nodes = run.find_ready_nodes()
    groups = [[node] for node in ready_nodes]
    if len(ready_nodes) > 1:
        groups.append(list(ready_nodes))

    with suppress(Spent):
        for nodes in groups:
            ticks = ready_nodes[nodes[0]]
            first_tick, code = next(iter(ticks.items()))
            plan = run.hurry(first_tick, nodes)
            outcome = replays.run(first_tick, plan, ()) if plan else None
            if outcome and (alternative := replays.finish(outcome)):
                taken = trace.execution.steps
                count = sum(
                    count_ticks(taken[n - 1]) for n, ready in ticks.items() if ready == code
                )
                return Neglect(first_tick, count, tuple(nodes), code, alternative)
    return None


def list_neglected(system: y.System) -> list[y.Action]:
    """Return the work that time does not wait for, although it needs no message."""
    work = (a for a in system.actions if a.origin.kind.is_work and not is_global_tick(a))
    ordinary = (action for action in work if action.origin.pace is y.Pace.ORDINARY)
    return [*ordinary, *(a for a in list_timed_timeouts(system) if not a.origin.holds_time)]


class _Run:
    """A run in which time may have passed while a node had work to do."""

    def __init__(
        self, machine: PythonMachine, replays: Replays, steps: tuple[TracedStep, ...]
    ) -> None:
        self._machine = machine
        self._replays = replays
        self._steps = steps
        self._ticks = Ticks(machine)
        self._neglected = list_neglected(machine.system)
        actions = machine.system.actions
        work = [a for a in actions if a.origin.kind.is_work and not is_global_tick(a)]
        self._work = sorted(work, key=lambda action: not action.origin.receives)  # receipts first

    def find_ready_nodes(self) -> dict[str, dict[int, y.Origin]]:
        """Return for each node the ticks beside which it could run, each with the first such code."""
        if not self._neglected:
            return {}
        ready_nodes = defaultdict[str, dict[int, y.Origin]](dict)
        for number, step in enumerate(self._steps, 1):
            if is_global_tick(step.action):
                state = self._replays.states[number - 1]
                for ready in select_moves(state, self._machine.steps_from(state, self._neglected)):
                    ready_nodes[name_node(ready)].setdefault(number, ready.action.origin)
        return {node: ticks for node, ticks in ready_nodes.items() if node}

    def hurry(self, start: int, nodes: list[str]) -> list[TracedStep] | None:
        """Return the steps from number `start` on, with all that some nodes can do put before each tick.

        The steps that time then waits for are added too. Return None if a tick can no longer occur.
        """
        later = defaultdict[StepKey, deque[int]](deque)
        for number, original in enumerate(self._steps[start - 1 :], start):
            later[original.key].append(number)

        plan = []
        state = self._replays.states[start - 1]
        number = start
        waited = 0  # the ticks of the current leap that have passed
        while number <= len(self._steps):
            original = self._steps[number - 1]
            occurrences = later[original.key]
            if occurrences and occurrences[0] == number:
                occurrences.popleft()

            for _ in range(_MOST_STEPS):
                step = self._choose_next(state, number, waited, nodes, later)
                if step is None:
                    break
                plan.append(step)
                state = step.target
                if step.action == original.action:
                    break
            else:
                return None

            if step is None:
                if is_global_tick(original.action):
                    return None
                number += 1  # it has been taken early, or is disabled
            elif leap := count_leaped(original):
                # A timer that the other steps have set may divide the leap.
                waited = (waited + count_ticks(step)) % leap
                if waited == 0:
                    number += 1
            else:
                number += count_ticks(step)
        return plan

    def _choose_next(
        self,
        state: State,
        number: int,
        waited: int,
        nodes: list[str],
        later: dict[StepKey, deque[int]],
    ) -> TracedStep | None:
        """Return step `number` of the run, or if that is a tick, the next work that comes before it."""
        original = self._steps[number - 1]
        step = next(iter(self._replays.list_exact(number, state)), None)
        leap = count_leaped(original)
        if leap:
            step = self._ticks.leap(state, leap - waited, once=True)
        if is_global_tick(original.action):
            step = self._find_own(state, nodes, later) or step or self._find_work(state)

        if step is None or leap or not is_global_tick(step.action):
            return step
        wait = self._replays.find_wait(number)
        return self._replays.continuation.idle(state, step, len(wait.order)) if wait else step

    def _find_own(
        self, state: State, nodes: list[str], later: dict[StepKey, deque[int]]
    ) -> TracedStep | None:
        """Return an enabled step of the nodes: the one that the original run takes soonest.

        `later` has the numbers at which that run has yet to take each step. The chosen one is removed.
        """
        steps = select_moves(state, self._replays.list_steps(state, self._neglected))
        own = (step for step in steps if name_node(step) in nodes)
        step = min(own, key=lambda candidate: next(iter(later[candidate.key]), inf), default=None)
        if step and later[step.key]:
            later[step.key].popleft()
        return step

    def _find_work(self, state: State) -> TracedStep | None:
        return next(iter(select_moves(state, self._replays.list_steps(state, self._work))), None)


def select_moves(state: State, steps: Iterable[TracedStep]) -> Iterable[TracedStep]:
    """Return the steps that change the state without a failure."""
    return (step for step in steps if step.target not in (None, state) and not has_failure(step))
