"""Continues a changed run until its work is done, to see whether the violation is only postponed."""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Hashable, Sequence
from contextlib import suppress
from itertools import count, pairwise

from dsmc.backends.python.events import Described
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.engine.judge import expand, is_within, judge_states
from dsmc.engine.machine import State
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, looked_at
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import RangeError
from dsmc.reduce.delays.step import TICKS_IN_REACH
from dsmc.traces.explanation.cone import Cone
from dsmc.traces.explanation.lasso import Goal
from dsmc.traces.minimal import TICKS, Budget, Spent, weigh_state
from dsmc.traces.record.faulty import fault_in
from dsmc.traces.record.following import Path
from dsmc.traces.record.threads import name_node
from dsmc.traces.runs import ticks
from dsmc.traces.runs.ticks import Ticks, list_targets

#: A continuation that has not ended after so many steps, apart from ticks, confirms nothing.
_LONGEST = 200
#: The transitions that all replays and continuations of one trace may take.
_TRANSITIONS = 20_000
#: Looking for other steps beside a tick makes it cost so many ticks of the budget.
_IDLE_COST = 4
_FOREVER = sys.maxsize


class _Backlog:
    """The steps of the original run that a changed run has yet to take. A wait counts once per tick."""

    def __init__(self, system: y.System, skipped: Sequence[TracedStep]) -> None:
        self._counts = Counter[Hashable]()
        for step in skipped:
            self._counts[_identify_step(step)] += ticks.count_ticks(step)

        code = {identify_code(step.action) for step in skipped}
        optional = [action for action in system.actions if not action.origin.kind.is_work]
        #: The actions of those steps that are no pending work, such as faults.
        self.optional_actions = [action for action in optional if identify_code(action) in code]

    def count(self, step: TracedStep) -> int:
        """Return how many times a step is still to be taken."""
        return self._counts[_identify_step(step)] if self._counts else 0

    def remove(self, step: TracedStep, *, times: int) -> None:
        """Record that a step has been taken."""
        if left := self.count(step):
            self._counts[_identify_step(step)] = max(left - times, 0)


class Continuation:
    """Judges and continues changed runs within one budget: every method may raise `Spent`."""

    def __init__(
        self, machine: PythonMachine, property_number: int, *, has_leaps: bool = False
    ) -> None:
        system = machine.system
        self._machine = machine
        self._property_number = property_number
        self.budget = Budget(system, is_sampled=machine.is_sampled)
        self._transitions = 0
        self._work = [action for action in system.actions if action.origin.kind.is_work]
        self._timed = {action.name for action in list_timed_timeouts(system)}
        self._ticks = Ticks(machine)
        #: Longer waits are taken as leaps.
        self._most_ticks = 1 if has_leaps else TICKS_IN_REACH
        self.is_about_end = isinstance(system.properties[property_number], (y.Temporal, *y.AT_REST))
        #: Of a lasso: the condition that never becomes true in it.
        self.goal: Goal | None = None

    def spend(self, transitions: int) -> None:
        """Count some transitions against the budget."""
        self._transitions += transitions
        if self._transitions > _TRANSITIONS:
            self.budget.is_spent = True
            raise Spent

    def reaches_goal(self, state: State) -> bool:
        """Is the goal of the lasso true in a state? Raises `RangeError`."""
        assert self.goal is not None
        world = make_world(self._machine.system, self._machine.decode(state))
        return bool(evaluate(self.goal.condition, world, self.goal.names))

    def find_violated(self, state: State, step: TracedStep) -> set[int]:
        """Return the invariants, transition properties and assertions that a step violates."""
        system = self._machine.system
        targets = list_targets(step)
        violated = set(list_failed(system, step))
        for number, find_bad_successor in self._machine.step_deciders.items():
            transitions = pairwise([state, *targets])
            if any(find_bad_successor(source, [target]) >= 0 for source, target in transitions):
                violated.add(number)

        def is_invariant(number: int) -> bool:
            return isinstance(system.properties[number], y.Invariant)

        violated.update(number for number, _ in judge_states(self._machine, targets, is_invariant))
        return violated

    def list_work(self, state: State, others: Sequence[y.Action] = ()) -> list[TracedStep]:
        """Return the steps that change a state and are pending work, or belong to the `others`."""
        self.budget.expand(self._machine, state)
        steps = self._machine.steps_from(state, [*self._work, *others])
        self.spend(len(steps) * weigh_state(self._machine, state))
        return [step for step in steps if step.target not in (None, state)]

    def idle(self, state: State, tick: TracedStep, most: int = _FOREVER) -> TracedStep:
        """Let time pass until another step is enabled, for up to `most` ticks. Return that as one step."""
        leap = ticks.find_watching_leaps(self._machine) and self._ticks.leap(state, most, once=True)
        if leap and leap.ticks >= self._most_ticks:
            return leap
        wait = self._ticks.idle(state, tick.key, min(most, TICKS // _IDLE_COST))
        self.budget.wait(_IDLE_COST * len(list_targets(wait or tick)))
        return wait or tick

    def complete(self, path: Path, skipped: Sequence[TracedStep] = ()) -> Path | None:
        """Do the remaining work of a run in one fair order. Return the run if it ends well.

        The `skipped` steps of the original run are taken as soon as they are enabled again. A run
        ends at the goal, at rest, at the state constraint, or in a cycle that neglects no work.
        """
        backlog = _Backlog(self._machine.system, skipped)
        first_visits: dict[State, int] = {}
        last_turns: dict[Hashable, int] = {}
        steps_left = _LONGEST
        ticks_in_a_row = 0
        for time in count():
            with suppress(RangeError):
                if self.goal and self.reaches_goal(path.state):
                    return path
            if not is_within(self._machine, path.state):
                return None if self.is_about_end else path

            enabled = self.list_work(path.state, backlog.optional_actions)
            step = next(filter(backlog.count, enabled), None)
            if step is None:
                first_visit = first_visits.setdefault(path.state, time)
                step = self._schedule(enabled, last_turns, first_visit)
            if step is None:
                break

            chosen = step
            ticks_in_a_row = ticks_in_a_row + 1 if is_global_tick(step.action) else 0
            if ticks_in_a_row > ticks.SHORTEST:
                step = self.idle(path.state, step, backlog.count(step) or _FOREVER)
            backlog.remove(chosen, times=ticks.count_ticks(step))

            if not is_global_tick(step.action):
                steps_left -= 1
            if steps_left < 0:
                return path if self._is_settled(enabled) else None
            if self._property_number in self.find_violated(path.state, step):
                return None
            last_turns[_name_turn(step)] = time
            path = path.extend(step)
        return path if self._is_good_end(path.state) else None

    def _schedule(
        self, steps: list[TracedStep], turns: dict[Hashable, int], since: int
    ) -> TracedStep | None:
        """Return the most urgent work that has had no turn `since` the first visit to its state.

        Time passes when no other work is due, an untimed `timeout` fires after that, and something
        fails only if nothing else can happen.
        """

        def rank(step: TracedStep) -> tuple[bool, bool, int]:
            action = step.action
            is_untimed = action.origin.kind is y.Kind.TIMEOUT and action.name not in self._timed
            return is_untimed, is_global_tick(action), turns.get(_name_turn(step), -1)

        work = [step for step in steps if step.action.origin.kind.is_work]
        work = [step for step in work if not has_failure(step)] or work
        due = (step for step in work if turns.get(_name_turn(step), -1) < since)
        return min(due, key=rank, default=None)

    def _is_settled(self, enabled: Sequence[TracedStep]) -> bool:
        """Is the property an invariant that depends on nothing which the enabled steps write?

        These then enable no step that matters either, however long they go on.
        """
        system = self._machine.system
        prop = system.properties[self._property_number]
        return isinstance(prop, y.Invariant) and not any(map(Cone(system, prop).contains, enabled))

    def _is_good_end(self, state: State) -> bool:
        """Does a run that stops here avoid the violation? A deadlock or range error only cuts it short."""
        expansion = expand(self._machine, state)
        if self.goal or self._machine.error in expansion.violated:
            return False
        watched = {self._property_number, *self._machine.stuck_deciders}
        if list(expansion.judge_end(watched.__contains__)):
            return False
        return expansion.is_quiescent or not self.is_about_end


def identify_code(action: y.Action) -> Hashable:
    """Return what an action has in common with itself in an instrumented system."""
    origin = action.origin
    return origin.kind, origin.role, origin.title, origin.fault, origin.span.start


def _identify_step(step: TracedStep) -> Hashable:
    return identify_code(step.action), step.labels, has_failure(step)


def _name_turn(step: TracedStep) -> Hashable:
    return step.action.name, name_node(step)


def has_failure(step: TracedStep) -> bool:
    """Does a step commit a fault, or report the failure of a component?"""
    marks = (event.instance.type for event in Described.among(step.events))
    return bool(fault_in(step)) or any(map(s.is_failure, marks))


def is_global_tick(action: y.Action) -> bool:
    """Does an action advance all clocks and timers? A drifting clock has ticks of its own."""
    return action.origin.construct is y.Construct.TICK and not action.params


def list_timed_timeouts(system: y.System) -> list[y.Action]:
    """Return the timeouts whose guard reads a timer or a clock."""
    written = {name for a in system.actions if is_global_tick(a) for name in s.assigned(a.body)}
    timers = written.difference(system.channels)
    functions = system.functions_by_name
    timeouts = (a for a in system.actions if timers and a.origin.kind is y.Kind.TIMEOUT)
    return [a for a in timeouts if not timers.isdisjoint(looked_at(head_of(a), functions))]


def list_failed(system: y.System, step: TracedStep) -> list[int]:
    """Return the assertions that a step violates."""
    failed = {event.text for event in step.events if event.kind == "assert"}
    numbered = enumerate(system.properties if failed else ())
    return [n for n, p in numbered if isinstance(p, y.Assertion) and str(p.number) in failed]
