"""Checks that the result of some reductions can follow random runs of their source.

Side conditions are proved for all states, so a run may begin in an unreachable one. A best-first search
of the target must reach the run's last values, and decide the properties that the run decides. It is
confined to the values that the run visited. Only a search that is exhausted is a failure.
"""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Sequence
from random import Random
from typing import Any

from dsmc.checker.audit.stages import Stage
from dsmc.checker.audit.starts import Starts
from dsmc.checker.audit.stepping import MismatchError, Stepper
from dsmc.checker.audit.values import is_thinned
from dsmc.engine.growing import LOOK
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.expr import TRUE
from dsmc.reduce.interface import list_names

#: The range of the lengths of runs that begin in a busy state, and of others.
_SHORT, _LONG = (3, 12), (1, 40)
#: A search gives up after it has found this many states.
_MOST_STATES = 600
#: Stands for the last values among the goals of a search, which are otherwise names of properties.
_VALUES = ""


class Follower:
    """Takes random runs of a stage's source, and searches its target for them."""

    def __init__(self, stage: Stage, source: Stepper, target: Stepper, random: Random) -> None:
        self.stage, self.source, self.target, self.random = stage, source, target, random
        self.starts = Starts(stage, source, target, random)
        self._claims = stage.list_claims()
        #: A run for one of these keeps the search of the target from proving anything.
        self.alarms = {name for record in stage.records for name in record.stop_at}
        properties = stage.source.properties
        self.failures = list_names(p for p in properties if isinstance(p, y.Assertion | y.NoError))

    def test(self) -> bool:
        """Follow one run, and return whether the search was conclusive. Raises `MismatchError`."""
        source = self.source
        first = self.draw_start()
        states, actions = self.take_run(first)
        if not source.is_within(first):
            return False
        decided = self.decide(states)
        new = ((len(actions), name) for name in sorted(decided - self.decide(states[:1])))
        self.starts.remember(states, [*enumerate(actions), *new])
        for action in source.every if source.is_within(states[-1]) else ():
            if names := source.take(action, states[-1])[1].intersection(self._claims):
                decided |= names
                actions.append(action)
        if settled := decided & self.stage.settled:
            raise MismatchError(f"a random run contradicts the proof of `{min(settled)}`")
        taken = [source.system.actions[n] for n in actions]
        search, starts = _Search(self, states, taken, decided), self.starts.translate(first)
        if search.run(starts, search.needed) or search.run(starts, self.target.every):
            return True
        if search.is_doubtful or len(self.target.initial) >= LOOK:
            return False
        goal = f"the verdict on `{name}`" if (name := max(search.goals)) else "the last values"
        raise MismatchError(f"the reduced system misses {goal} of a random run")

    def draw_start(self) -> State:
        """Return the first state of a run."""
        return self.starts.draw()

    def take_run(self, state: State) -> tuple[list[State], list[int]]:
        """Return the states and actions of a random run."""
        length = self.random.randint(*(_SHORT if self.starts.is_busy else _LONG))
        steps = [*itertools.islice(self.source.walk(state, self.source.every, self.random), length)]
        if steps and len(steps) < length and self.random.randrange(2):  # or all would end alike
            del steps[self.random.randrange(len(steps)) + 1 :]
        return [state, *(target for _, target in steps)], [action for action, _ in steps]

    def decide(self, states: Sequence[State]) -> set[str]:
        """Return the properties that a run decides in its last state."""
        return self.source.decide_state(states[-1], self._claims)


class _Search:
    """The search of the target for one run."""

    def __init__(
        self,
        follower: Follower,
        states: Sequence[State],
        taken: Sequence[y.Action],
        decided: set[str],
    ) -> None:
        self._follower, self._target = follower, follower.target
        stage, source, common = follower.stage, follower.source, follower.starts.common
        codes = list(zip(*map(source.read, states), strict=True))
        #: For each cell of the target, the last position at which the run had each value.
        self._ranks: list[dict[Any, int]] = [{}] * len(self._target.cells.all)
        for here, there in common.items():
            self._ranks[there] = dict(zip(codes[here], itertools.count()))
        source.effort.spend(len(common))
        free, unconfined = stage.list_disturbed(taken), stage.list_reordered()
        named = ((n, source.cells.all[n].variable) for n in follower.starts.exact)
        exact = {n: name for n, name in named if name not in free}
        self._last = [(common[n], codes[n][-1]) for n in exact]
        self._confined = [common[n] for n, name in exact.items() if name not in unconfined]
        self._depth = len(states) - 1 + stage.count_extra_steps()
        known = {action.name for action in stage.source.actions}
        names = {action.name for action in taken}
        combined = dict(stage.rewriting.combined if stage.rewriting else ())
        #: The actions that probably suffice.
        self.needed = [
            n
            for n, action in enumerate(stage.target.actions)
            if not names.isdisjoint(combined.get(action.name, [action.name]))
            or (action.name not in known and action.name not in combined)
        ]
        self.goals = {_VALUES, *decided}
        # An unsent rejection chooses its fields, and the few values of a wide one may miss the run's.
        received = {action.origin.receives for action in taken} - {""}
        added = (a for a in stage.target.actions if a.name not in known)
        #: Whether the target might reach the goals in a way that the search did not try.
        self.is_doubtful = any(
            a.origin.receives in received and is_thinned(a.params) for a in added
        )

    def run(self, starts: Sequence[State], actions: Sequence[int]) -> bool:
        """Search with some actions, and return whether all goals have been reached."""
        queue: list[tuple[int, int, int, State]] = []
        depths: dict[State, int] = {}
        order = itertools.count()

        def add(state: State, depth: int) -> None:
            if depths.get(state, depth + 1) > depth:
                depths[state] = depth
                if (progress := self._visit(state, depth)) is not None:
                    heapq.heappush(queue, (-progress, next(order), depth, state))

        for state in starts:
            add(state, 0)
        while queue and self.goals and len(depths) < _MOST_STATES:
            _, _, depth, state = heapq.heappop(queue)
            for action in actions:
                successors, decided = self._target.take(action, state)
                if decided:
                    self._reach(decided)
                    # A failure takes the place of the step that the run may need.
                    if action in self.needed and decided & self._follower.failures:
                        self.is_doubtful = True
                for successor in successors:
                    add(successor, depth + 1)
        self.is_doubtful |= bool(queue)
        return not self.goals

    def _reach(self, decided: set[str] | frozenset[str]) -> None:
        self.goals = self.goals - decided if decided.isdisjoint(self._follower.alarms) else set()

    def _visit(self, state: State, depth: int) -> int | None:
        """Note the goals that a state reaches. If it is to be expanded, return its progress."""
        stage, target = self._follower.stage, self._target
        cells = target.read(state)
        if not all(cells[n] in self._ranks[n] for n in self._confined):
            return None
        if all(cells[n] == value for n, value in self._last):
            self.goals.discard(_VALUES)
        self._reach(target.decide_state(state, sorted(self.goals - {_VALUES})))
        if not target.is_within(state):
            if any(r.within != TRUE for r in stage.records):  # only verdicts are preserved
                self.goals.discard(_VALUES)
            return None
        if depth > self._depth:
            # The target may need more steps to come to rest.
            at_rest = (p.name for p in stage.target.properties if isinstance(p, y.AT_REST))
            self.is_doubtful |= not self.goals.isdisjoint(at_rest)
            return None
        return sum(map(dict.get, self._ranks, cells, itertools.repeat(0)))
