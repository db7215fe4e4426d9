"""Searches for a matching run that goes on after its last line, up to an end that `EndRules` accepts.

A run may end in a state without duties. Unlogged work such as a heartbeat never stops, so it may also end
on a cycle of work that neglects no duty forever.

The run that has matched the logs usually has such an end, and finding it takes a few steps. Otherwise all
matching runs are searched, with every message in flight.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import chain
from typing import NamedTuple

from dsmc.backends.python.machine import RawStep
from dsmc.base.limits import poll
from dsmc.base.scc import find_components
from dsmc.engine.machine import State
from dsmc.engine.stop import states_limit
from dsmc.log.avoiding import avoid_violations
from dsmc.log.end_rules import EndRules, Obstacle, Outlook, name_duty
from dsmc.log.moves import Moves, Point
from dsmc.log.raw import get_target
from dsmc.log.replay import Replay, list_safe_starts
from dsmc.log.search import Search
from dsmc.log.timeline import Timeline

#: The messages in flight that make a step count once more against the limit.
_MESSAGES_PER_STEP = 10
#: What a state counts in a search that does not count its steps.
_STEPS_PER_STATE = 5
#: For each visited state but the first, the state and the step that led to it.
_Parents = dict[State, tuple[State, RawStep] | None]


class Failure(NamedTuple):
    """A run up to an obstacle, including the step that violates a property."""

    run: Replay
    obstacle: Obstacle


class EndSearch:
    """One search for an end. It tries at most `max_states` steps, or fewer if many messages are in flight."""

    def __init__(self, rules: EndRules, max_states: int) -> None:
        self._rules = rules
        self._max_states = max_states
        self._work_left = max_states
        self._load = rules.machine.load or (lambda _: 0)
        #: The states from which no end can be reached.
        self._dead: set[State] = set()
        #: The first obstacle that a run could not get past, with the steps after the last line.
        self._first_obstacle: tuple[list[RawStep], Obstacle] | None = None
        #: Why the run that was given to `continue_run` has no end.
        self.failure: Failure | None = None
        #: Why there may be an end although none was found.
        self.doubt = ""

    def continue_run(self, run: Replay) -> Replay | None:
        """Return a run with the steps that take it to an end, if it has any."""
        run = self._rules.restore_end(run)
        tail = self.find_tail(run.states[-1])
        if tail is not None:
            return _extend(run, tail)
        if self._first_obstacle:
            steps, obstacle = self._first_obstacle
            self.failure = Failure(_extend(run, steps), obstacle)
        return None

    def search_all_runs(self, timeline: Timeline) -> Replay | None:
        """Return any matching run that has an end, with the steps that lead there."""
        if self._is_never_met(timeline):
            self.doubt = ""
            return None

        self._work_left = self._max_states
        tails: dict[State, list[RawStep] | None] = {}

        def has_end(point: Point) -> bool:
            tails[point.state] = self.find_tail(point.state)
            return tails[point.state] is not None

        def allows(state: State, step: RawStep) -> bool:
            self._work_left -= 1 + self._load(state) // _MESSAGES_PER_STEP
            return self._rules.allows(state, step)

        machine = self._rules.machine
        moves = Moves(
            machine,
            timeline,
            starts=list_safe_starts(machine),
            accepts=has_end,
            allows=allows,
            keeps_messages=True,
        )
        search = Search(moves)
        while self._work_left > 0 and not search.found and not search.is_exhausted:
            search.resume(self._max_states, max_states=1)
        if search.found:
            return _extend(_build_run(search.found), tails[search.found.state] or [])
        if not search.is_exhausted:
            self.doubt = states_limit(self._max_states)
        elif moves.error:
            self.doubt = f"a step has a range error ({moves.error})"
        return None

    def _is_never_met(self, timeline: Timeline) -> bool:
        """Try to prove that a condition at rest is false wherever a matching run stops.

        This search need not count messages, so it also ends if a retry piles them up.
        """
        machine = self._rules.machine
        if not self._rules.is_final or not machine.rest_deciders:
            return False

        def meets_conditions(point: Point) -> bool:
            return not any(fails(point.state) for fails in machine.rest_deciders.values())

        found = avoid_violations(
            machine, timeline, self._max_states // _STEPS_PER_STATE, meets_conditions
        )
        return not found.run and not found.doubt

    def find_tail(self, start: State) -> list[RawStep] | None:
        """Return the steps from a state to an end. The search is depth first, and tries losses last."""
        parents: _Parents = {}
        outlooks: dict[State, Outlook] = {}
        stack: list[tuple[State, tuple[State, RawStep] | None]] = [(start, None)]
        size_for_cycles = 2
        while stack:
            poll()
            state, parent = stack.pop()
            if state in outlooks or state in self._dead:
                continue
            parents[state] = parent
            outlook = outlooks[state] = self._rules.look_ahead(state)
            if outlook.meets_conditions and not outlook.duties:
                return _list_steps_to(state, parents)

            if len(outlooks) == size_for_cycles:
                size_for_cycles *= 2
                if (end := _find_fair_cycle(outlooks)) is not None:
                    return _list_steps_to(end, parents)

            self.doubt = self.doubt or outlook.doubt
            if all(get_target(step) in outlooks for step in outlook.steps):
                self._note_obstacle(state, outlook.obstacle, parents)
            steps = [*outlook.steps, *self._rules.list_losses(state)]
            stack += ((get_target(step), (state, step)) for step in reversed(steps))
            self._work_left -= (1 + len(steps)) * (1 + self._load(state) // _MESSAGES_PER_STEP)
            if self._work_left < 0:
                self.doubt = states_limit(self._max_states)
                return None

        if (end := _find_fair_cycle(outlooks)) is not None:
            return _list_steps_to(end, parents)
        self._dead.update(outlooks)
        return None

    def _note_obstacle(self, state: State, obstacle: Obstacle | None, parents: _Parents) -> None:
        if obstacle is None:
            return
        # If a run can come to rest without the line that it owed, then no line is missing.
        owes_line = self._first_obstacle is not None and self._first_obstacle[1].owed is not None
        if self._first_obstacle is None or (owes_line and obstacle.is_at_rest):
            steps = _list_steps_to(state, parents)
            if obstacle.step:
                steps.append(obstacle.step)
            self._first_obstacle = steps, obstacle


def _find_fair_cycle(outlooks: Mapping[State, Outlook]) -> State | None:
    """Return a state that meets the conditions, on a cycle of work that takes or disables each duty."""

    def list_targets(state: State) -> list[State]:
        return [target for target in map(get_target, outlooks[state].steps) if target in outlooks]

    for component in find_components(outlooks, list_targets):
        members = set(component)
        steps = chain.from_iterable(outlooks[state].steps for state in component)
        taken = {name_duty(step) for step in steps if get_target(step) in members}
        lasting = set.intersection(*(outlooks[state].duties for state in component))
        if lasting <= taken:
            for state in reversed(component):
                if outlooks[state].meets_conditions:
                    return state
    return None


def _list_steps_to(state: State, parents: _Parents) -> list[RawStep]:
    steps = []
    while parent := parents[state]:
        state, step = parent
        steps.append(step)
    return steps[::-1]


def _extend(run: Replay, tail: list[RawStep]) -> Replay:
    return Replay(
        states=[*run.states, *map(get_target, tail)],
        positions=run.positions + [run.positions[-1]] * len(tail),
        steps=[*run.steps, *tail],
    )


def _build_run(last: Point) -> Replay:
    """Return the run to a point of a search that has kept all messages, so that it needs no replay."""
    path = last.list_path()
    return Replay(
        states=[point.state for point in path],
        positions=[point.positions for point in path],
        steps=[(point.action_number, point.labels, point.marks, point.state) for point in path[1:]],
    )
