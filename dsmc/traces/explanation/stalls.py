"""Finds a thread that time did not wait for, and tests by replay whether the violation needs that."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.faults import FAULTS
from dsmc.ir.show import show
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.code import write_statement
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import Stall

#: The most steps that are put before one tick. A thread that needs more may never wait.
_MOST_STEPS = 50


def find_stall(trace: TraceData, machine: PythonMachine, replays: Replays) -> Stall | None:
    """Return a stall if the run has no violation once time waits for the threads of one node, or all."""
    assert trace.execution is not None
    run = _Run(machine, trace.execution.first, trace.execution.steps)
    stalls = run.find_stalls()
    groups = [[node] for node in stalls] + [list(stalls)] * (len(stalls) > 1)
    with suppress(Spent):
        for nodes in groups:
            number, stalled = stalls[nodes[0]]
            plan = run.hurry(number, nodes)
            outcome = replays.run(number, plan) if plan else None
            if outcome and replays.ends_well(outcome):
                return Stall(number, tuple(nodes), write_statement(stalled.action.origin))
    return None


class _Run:
    def __init__(self, machine: PythonMachine, first: State, steps: tuple[TracedStep, ...]) -> None:
        self._machine, self._steps = machine, steps
        self._states = (first, *(step.target for step in steps))
        work = [a for a in machine.system.actions if a.origin.kind.is_work and not _is_tick(a)]
        self._ordinary = [action for action in work if action.origin.pace is y.Pace.ORDINARY]
        self._receipts = [action for action in work if action.origin.receives]
        self._work = work

    def find_stalls(self) -> dict[str, tuple[int, TracedStep]]:
        """Return for each node the first tick beside which a thread could run, and that thread's step."""
        found: dict[str, tuple[int, TracedStep]] = {}
        for number, step in enumerate(self._steps if self._ordinary else (), 1):
            for stalled in self._list(
                self._states[number - 1], self._ordinary * _is_tick(step.action)
            ):
                found.setdefault(_name_node(stalled), (number, stalled))
        return found

    def hurry(self, start: int, nodes: list[str]) -> list[TracedStep] | None:
        """Return the steps from number `start` on, with all that some nodes can do put before each tick.

        The steps that time then waits for are added too. Return None if a tick can no longer occur.
        """
        state, plan = self._states[start - 1], []
        later = list(self._steps[start - 1 :])
        for original in self._steps[start - 1 :]:
            later = [one for one in later if one is not original]
            for _ in range(_MOST_STEPS):
                step = self._choose(state, original, nodes, later)
                if step is not None:
                    plan.append(step)
                    state = step.target
                if step is None or step.action == original.action:
                    break
            else:
                return None
            if step is None and _is_tick(original.action):
                return None
        return plan

    def _choose(
        self, state: State, original: TracedStep, nodes: list[str], later: list[TracedStep]
    ) -> TracedStep | None:
        """Return the original step, or one that must precede it. A thread of the `nodes` chooses as
        it does `later` in the run, and that step leaves the list.
        """
        found = self._machine.steps_from(state, [original.action])
        same = next(
            (one for one in found if one.labels == original.labels and one.target is not None), None
        )
        if not _is_tick(original.action):
            return same
        own = [one for one in self._list(state, self._ordinary) if _name_node(one) in nodes]
        for n, taken in enumerate(later):
            for step in own:
                if (step.action, step.labels) == (taken.action, taken.labels):
                    del later[n]
                    return step
        others = self._list(state, [*self._receipts, *self._work])
        return own[0] if own else same or next(others, None)

    def _list(self, state: State, actions: list[y.Action]) -> Iterator[TracedStep]:
        """Yield the steps that change the state without a fault."""
        for action in actions:
            for step in self._machine.steps_from(state, [action]):
                if step.target not in (None, state) and not _has_fault(step):
                    yield step


def _is_tick(action: y.Action) -> bool:
    """A drifting clock has ticks of its own, but cannot be combined with `sleep`."""
    return action.origin.construct is y.Construct.TICK and not action.params


def _has_fault(step: TracedStep) -> bool:
    said = (event.types[0] for event in step.events if event.kind == s.DESCRIBE)
    return any(event.kind in FAULTS for event in step.events) or any(map(s.is_fault_type, said))


def _name_node(step: TracedStep) -> str:
    return next(
        show(of, value) for name, value, of in step.labels if name == step.action.origin.node
    )
