"""Replays a violating run with a change, to test a claim about its cause."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice, starmap
from typing import NamedTuple

from dsmc.backends.python.machine import Event, PythonMachine, TracedStep
from dsmc.engine.judge import Expansion, expand, is_within, judge_states
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.types import Value
from dsmc.traces.explanation.lasso import Goal, find_goal
from dsmc.traces.minimal.budget import Budget, Spent, weigh_state
from dsmc.traces.record.changes import changes
from dsmc.traces.record.data import Change, Message, TraceData
from dsmc.traces.record.messages import takes_message

#: After a changed run, a safety property must hold for so many further steps of work, and the goal of
#: a liveness property must be reached within as many.
_AFTERMATH = 30
#: The transitions that all replays and continuations of one trace may take.
_TRANSITIONS = 20_000

#: A step of the run by its number, the delivery of a message, or a step that the run does not take.
Item = int | Message | TracedStep


class Outcome(NamedTuple):
    """A changed run without the violation: its possible last states, and the steps that it disabled.

    It `is_harmless` if it violates no property that the original run satisfies.
    """

    states: list[State]
    skipped: list[int]
    is_harmless: bool


class Stepper:
    """Takes and judges the steps of changed runs within a budget: every method may raise `Spent`."""

    def __init__(self, machine: PythonMachine, number: int) -> None:
        self._machine, self._number = machine, number
        self._budget, self._transitions = Budget(machine.system, is_sampled=machine.is_sampled), 0
        self._known: dict[tuple[State, str], list[TracedStep]] = {}
        self.is_about_end = isinstance(machine.system.properties[number], (y.Temporal, *y.AT_REST))
        #: Of a lasso: the condition that never becomes true in it.
        self.goal: Goal | None = None

    def _set_goal(self, states: Sequence[dict[str, Value]], loop: int | None) -> None:
        prop = self._machine.system.properties[self._number]
        if isinstance(prop, y.Temporal) and loop is not None:
            self.goal = find_goal(self._machine.system, prop.shown or prop.formula, states, loop)

    def reaches_goal(self, state: State) -> bool:
        """Is the goal of the lasso true in a state? Raises `RangeError`."""
        assert self.goal is not None
        functions = {function.name: function for function in self._machine.system.functions}
        return bool(evaluate(self.goal.condition, World(functions, self._machine.decode(state))))

    def _take(self, state: State, action: y.Action) -> list[TracedStep]:
        self._spend(1)
        if (state, action.name) not in self._known:
            self._budget.step(action.name)
            steps = self._machine.steps_from(state, [action])
            is_open = is_within(self._machine, state)
            self._known[state, action.name] = [s for s in steps if is_open and s.target is not None]
        return self._known[state, action.name]

    def _spend(self, transitions: int) -> None:
        self._transitions += transitions
        if self._transitions > _TRANSITIONS:
            raise Spent

    def _find_violated(self, state: State, step: TracedStep) -> set[int]:
        """The invariants, transition properties and assertions that a step violates."""
        machine, properties = self._machine, self._machine.system.properties
        found = {
            n for n, decide in machine.step_deciders.items() if decide(state, [step.target]) >= 0
        }
        states = judge_states(
            machine, [step.target], lambda n: isinstance(properties[n], y.Invariant)
        )
        return found.union((n for n, _ in states), list_failed(machine.system, step))

    def _list_aftermath(self, state: State) -> Iterator[Expansion]:
        """Yield the states of one way to do the remaining work."""
        seen = set[State]()
        while is_within(self._machine, state):
            self._budget.expand()
            seen.add(state)
            found = expand(self._machine, state)
            self._spend(len(found.successors) * weigh_state(self._machine, state))
            yield found
            fresh = [one for one in found.successors[: found.work] if one not in seen]
            if not fresh:
                return
            state = fresh[0]

    def _finishes(self, state: State) -> bool:
        rest, is_wanted = self._list_aftermath(state), self._number.__eq__
        if self.goal is not None:
            with suppress(RangeError):
                return any(self.reaches_goal(found.state) for found in islice(rest, _AFTERMATH))
            return False
        if self.is_about_end:
            ends = (f for f in rest if f.is_quiescent or list(f.judge_end(is_wanted)))
            return any(not list(found.judge_end(is_wanted)) for found in ends)
        for found in islice(rest, _AFTERMATH):
            work = found._replace(successors=found.successors[: found.work])
            states = judge_states(self._machine, [found.state], is_wanted)
            if self._number in found.violated or [*states, *work.judge_steps(is_wanted)]:
                return False
        return True


class Replays(Stepper):
    """The replays of one trace, which share a budget."""

    def __init__(self, trace: TraceData, machine: PythonMachine, number: int) -> None:
        super().__init__(machine, number)
        assert trace.execution is not None
        self._trace, self._steps = trace, trace.execution.steps
        self._states = (trace.execution.first, *(step.target for step in self._steps))
        complete = (step for step in self._steps if step.target is not None)
        self._violated = set().union(*map(self._find_violated, self._states, complete))
        self._set_goal(trace.states, trace.loop)

    def run(self, start: int, plan: Iterable[Item]) -> Outcome | None:
        """From the state before step `start`, take the steps of a plan as far as they are enabled.
        Return None if the violation still occurs.
        """
        states, skipped, violated = [self._states[start - 1]], [], set[int]()
        for item in plan:
            taken = [(state, step) for state in states for step in self._follow(state, item)]
            violated.update(*starmap(self._find_violated, taken))
            if self._number in violated:
                return None
            if not taken:
                skipped.append(item if isinstance(item, int) else 0)
            states = list(dict.fromkeys(step.target for _, step in taken)) or states
        return Outcome(states, skipped, violated <= self._violated)

    def can_test(self) -> bool:
        """A lasso needs a goal that the unchanged run misses even if it goes on with its work."""
        if self._trace.loop is None:
            return True
        with suppress(Spent):
            return self.goal is not None and not self._finishes(self._states[-1])
        return False

    def is_enabled(self, item: Item, before: int) -> bool:
        """Could a step be taken, or a message be delivered, before a step of the original run?"""
        return bool(self._follow(self._states[before - 1], item))

    def find_enabling(self, item: Item, last: int) -> int:
        """Return the latest step, up to the `last`, before which another one is not enabled; or 0."""
        return next((n for n in range(last, 0, -1) if not self.is_enabled(item, n)), 0)

    def list_pending(self, number: int) -> Iterator[TracedStep]:
        """Yield the timeouts and the statements of threads that are enabled beside a step of the run."""
        last = self._steps[number - 1]
        for action in self._machine.system.actions:
            if action.origin.kind in (y.Kind.STEP, y.Kind.TIMEOUT) and not action.origin.receives:
                found = self._take(self._states[number - 1], action)
                yield from (s for s in found if (action, s.labels) != (last.action, last.labels))

    def erases_witness(self, item: Item, before: int) -> bool:
        """Would an enabled step overwrite a value that an earlier step of the run has given the witness?"""
        cited = {(c.owner, c.name) for step in self._trace.steps[1:before] for c in step.cited}
        return any((c.owner, c.name) in cited for c in self.list_changes(before, [item]))

    def list_changes(self, start: int, plan: Iterable[Item]) -> Iterable[Change]:
        """Return what the last step of a plan changes, from the state before step `start`."""
        before = after = self._states[start - 1]
        for item in plan:
            before = after
            after = next((step.target for step in self._follow(before, item)), before)
        return changes(self._machine.system, *map(self._machine.decode, (before, after)))

    def ends_well(self, outcome: Outcome) -> bool:
        """Does one way to finish the remaining work avoid the violation, from each last state?"""
        return all(map(self._finishes, outcome.states))

    def _follow(self, state: State, item: Item) -> list[TracedStep]:
        """The same step, or else the same handler on whatever its sender has sent instead."""
        if isinstance(item, Message):
            actions = (a for a in self._machine.system.actions if a.origin.receives == item.kind)
            steps = (s for a in actions if not a.origin.fault for s in self._take(state, a))
            return [step for step in steps if takes_message(step, item)][:1]
        original = self._steps[item - 1] if isinstance(item, int) else item
        found, route = self._take(state, original.action), list_routes(original.events)
        same = [step for step in found if step.labels == original.labels]
        alike = [step for step in same if step.events == original.events]
        return alike or same or [s for s in found if route and list_routes(s.events) == route]


def list_routes(events: Sequence[Event]) -> list[object]:
    """The sender and receiver of each message that a step receives."""
    return [event.values[:2] for event in events if event.kind == "receive"]


def list_failed(system: y.System, step: TracedStep) -> list[int]:
    """Return the assertions that a step violates."""
    failed = {event.text for event in step.events if event.kind == "assert"}
    numbered = enumerate(system.properties if failed else ())
    return [n for n, p in numbered if isinstance(p, y.Assertion) and str(p.number) in failed]
