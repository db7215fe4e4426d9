"""Tests whether the work that a crash prevents matters, by replays in which the node crashes later.

Example: a node crashes after the first statement of

    reply Ack; count += 1; sync log

The violation recurs if it crashes after `count += 1` instead, but not if it crashes after `sync log`.
So the `sync` is confirmed as missing. Only the shortest delay that helps counts, since a longer one
would give the credit to any statement that happens to follow.
"""

from __future__ import annotations

from collections import Counter, defaultdict

from dsmc.backends.python.events import Event, Received, Recorded, Sent
from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE
from dsmc.engine.machine import State
from dsmc.ir.faults import BYZANTINE
from dsmc.traces.explanation.continuation import has_failure
from dsmc.traces.explanation.crashes import describe_pending, list_prevented_steps
from dsmc.traces.explanation.replays import Replays, find_actor
from dsmc.traces.explanation.slow_threads import find_executed, run_thread
from dsmc.traces.record.code import find_written
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.findings import Absence, Obstacle
from dsmc.traces.record.graph import UNRELATED, Dependence
from dsmc.traces.record.threads import name_node

#: A step that a crash can interrupt in more ways than this is not tested.
_MOST_INTERRUPTIONS = 64


def add_confirmed_losses(trace: TraceData, replays: Replays) -> None:
    """Add to the graph, for each crash, the prevented write that a replay confirms. Raises `Spent`."""
    assert trace.execution is not None
    crashes = [step for step in trace.explained[1:] if step.crashed and step.fault != BYZANTINE]
    if not crashes:
        return
    replays = replays.renew()
    graph = trace.execution.get_graph()
    for crash in crashes:
        delays = _Delays(trace, replays, crash)
        loss = delays.test_rest_of_step() if crash.is_interrupted else delays.test_threads()
        if loss:
            graph.add(crash.number, loss, [graph.root.link(Dependence.WOULD_REPLACE)])


class _Delays:
    """The replays that delay one crash."""

    def __init__(self, trace: TraceData, replays: Replays, crash: Step) -> None:
        assert trace.execution is not None
        self._trace = trace
        self._replays = replays
        self._system = trace.execution.system
        self._crash = crash
        self._original = trace.execution.steps[crash.number - 1]
        self._state = replays.states[crash.number - 1]

        distances = {}
        for absence, distance in trace.execution.get_graph().list_absences():
            is_own = absence.obstacle is Obstacle.CRASH and absence.step == crash.number
            if is_own and distance < UNRELATED:
                distances[absence] = distance
        #: What the crash prevents and the violation may depend on, the nearest first.
        self._suspects = sorted(distances, key=distances.__getitem__)

    def _list_performed(self, state: State, step: TracedStep) -> tuple[Absence, ...]:
        """Return the suspects that a step from a state writes or sends."""
        executed = find_executed(self._system, self._replays, state, step)

        def is_performed(suspect: Absence) -> bool:
            event = suspect.unsent or suspect.operation
            return event in step.events if event else suspect.code in executed

        return tuple(filter(is_performed, self._suspects))

    # ------------------------------------------------------------ a crash between steps

    def test_threads(self) -> Absence | None:
        """Let one thread at a time run on before the crash, and return the first confirmed loss."""
        tested = set()
        for pending in list_prevented_steps(self._trace, self._replays, self._crash):
            actor = find_actor(self._system, pending)
            if actor not in tested and not has_failure(pending):
                tested.add(actor)
                if loss := self._test_thread(pending):
                    return loss
        return None

    def _test_thread(self, pending: TracedStep) -> Absence | None:
        number = self._crash.number
        state = self._state
        work = []
        for step in run_thread(self._trace, self._replays, pending, before=number):
            work.append(step)
            if confirmed := self._replays.replace_step(number, [*work, number]):
                break
            state = step.target
        else:
            return None

        if performed := self._list_performed(state, work[-1]):
            return replace(performed[0], alternative=confirmed.alternative)
        title = describe_pending(self._trace, pending, number)
        if len(work) > 1 or not title:
            return None
        span = pending.action.origin.span
        code = span if find_written(span) else NOWHERE  # a component's own step has no statement
        loss = Absence(Obstacle.CRASH, number, self._crash.crashed[0], code, step_title=title)
        return replace(loss, alternative=confirmed.alternative)

    # ------------------------------------------------------------ a crash inside a step

    def test_rest_of_step(self) -> Absence | None:
        """Let the interrupted step get further, and at last complete. Return the confirmed loss."""
        number = self._crash.number
        interruptions = self._list_extensions(self._original.action.name)
        if not self._suspects or len(interruptions) > _MOST_INTERRUPTIONS:
            return None
        # Steps that have done the same may still differ in what the disk keeps.
        by_progress = defaultdict[tuple[Absence, ...], list[TracedStep]](list)
        for step in interruptions:
            by_progress[self._list_performed(self._state, step)].append(step)

        insufficient: set[Absence] = set()
        for performed in sorted(filter(None, by_progress), key=len):
            if confirmed := self._replays.replace_step_by_any(number, by_progress[performed]):
                loss = _choose_decisive(performed, insufficient)
                return replace(loss, alternative=confirmed.alternative)
            insufficient.update(performed)

        for whole in self._list_extensions(self._original.action.origin.whole)[:1]:
            performed = self._list_performed(self._state, whole)
            crash = self._find_plain_crash(whole.target)
            if (
                performed
                and crash
                and (confirmed := self._replays.replace_step(number, [whole, crash]))
            ):
                loss = _choose_decisive(performed, insufficient)
                return replace(loss, alternative=confirmed.alternative)
        return None

    def _list_extensions(self, action_name: str) -> list[TracedStep]:
        """Return the steps of an action that do at least what the interrupted step has done."""
        original = self._original
        done = Counter(
            e for e in original.events if isinstance(e, Sent | Received) or _is_own_event(e)
        )
        actions = [action for action in self._system.actions if action.name == action_name]
        steps = self._replays.list_steps(self._state, actions)
        same = [step for step in steps if set(step.labels) <= set(original.labels)]
        return [step for step in same if done <= Counter(step.events)]

    def _find_plain_crash(self, state: State) -> TracedStep | None:
        """Return the same fault of the same node, as a step of its own."""
        fault = self._crash.fault
        actions = [action for action in self._system.actions if action.origin.fault == fault]
        plain = [action for action in actions if not action.origin.is_interrupted]
        steps = self._replays.list_steps(state, plain)
        return next((step for step in steps if name_node(step) == name_node(self._original)), None)


def _is_own_event(event: Event) -> bool:
    """Is it an event of a history that the node's code records, rather than its crash?"""
    from dsmc.traces.record.events import DOES, OPERATION_KINDS

    return isinstance(event, Recorded) and event.kind in (*OPERATION_KINDS, DOES)


def _choose_decisive(performed: tuple[Absence, ...], insufficient: set[Absence]) -> Absence:
    """Return the nearest effect that no failed replay had. If they help only together, the nearest."""
    return next((effect for effect in performed if effect not in insufficient), performed[0])
