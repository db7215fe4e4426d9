"""Tests a proof that all values are good, on the states of random runs of the reference engine.

From each state, that engine must find a way to the goal, or to a state with lower ranks. It only samples wide
choices, and its search is short. So the audit fails only if it has seen *all* the work after a state.

A failure shows a bug in dsmc. The runs are seeded, and passing proves nothing.
"""

from __future__ import annotations

import enum
from collections.abc import Callable
from functools import cache

from dsmc.backends.symbolic.sampled import SampledMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.base.work import add_work, is_out_of_work, limit_work
from dsmc.engine.judge import expand
from dsmc.engine.liveness.ltl import may_be
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.search.symbolic.audit import sample_states
from dsmc.search.symbolic.escapes.edges import WorkEdges
from dsmc.search.symbolic.escapes.solving import Solution, measure_rank

#: The steps of all random runs together, and the most states of one search from their states.
_STEPS = 150
_SEARCHED_STATES = 200
#: The work of all searches, and of expanding one state in them.
_WORK = 0.5
_STATE_WORK = 2e-4


class _Answer(enum.Enum):
    """Whether work leads to some kind of state."""

    FOUND = enum.auto()
    IMPOSSIBLE = enum.auto()
    INCONCLUSIVE = enum.auto()


def audit_solution(work: WorkEdges, solution: Solution) -> str:
    """Return how a random state contradicts a proof, or an empty string."""
    auditor = _Auditor(work, solution)
    states = sample_states(work.machine.system, _STEPS)
    with limit_work(_WORK):
        for state in states:
            if auditor.is_trapped(state):
                return "a random run reaches a state without a way out or a lower rank"
    return ""


class _Auditor:
    """Follows the work from concrete states."""

    def __init__(self, work: WorkEdges, solution: Solution) -> None:
        self._work = work
        self._for_good = solution.question.for_good
        self._ranks = solution.attempts[-1].ranks
        system = work.machine.system
        actions = tuple(system.actions[number] for number in work.actions)
        self._machine = SampledMachine(replace(system, actions=actions))
        self._evaluate = self._machine.facts([solution.question.goal])
        self._expand = cache(self._take_steps)

    def is_trapped(self, start: State) -> bool:
        """Return whether work certainly leads neither to the goal nor to lower ranks."""
        own_ranks = self._measure_ranks(start)

        def is_way_out(state: State) -> bool:
            return self._may_be_goal(state) or self._measure_ranks(state) < own_ranks

        return self._search(start, is_way_out) is _Answer.IMPOSSIBLE

    def _may_be_goal(self, state: State) -> bool:
        if self._is_false(state):
            return False
        return not self._for_good or self._search(state, self._is_false) is not _Answer.FOUND

    def _is_false(self, state: State) -> bool:
        return bool(self._evaluate(state) & may_be(0, False))

    def _measure_ranks(self, state: State) -> list[int]:
        if not self._ranks:
            return []
        values = self._machine.decode(state)
        ordered = [values[variable.name] for variable in self._machine.system.variables]
        nothing_reported = t.default(self._work.machine.reported.type)
        shapes = self._work.store.shapes
        shape, slots = shapes.split_state((*ordered, nothing_reported))
        return [measure_rank(rank, shapes, shape, slots).offset for rank in self._ranks]

    def _search(self, start: State, is_wanted: Callable[[State], bool]) -> _Answer:
        """Search the work from a state, breadth-first."""
        seen = {start}
        queue = [start]
        has_all_steps = True
        for state in queue:
            poll()
            if is_wanted(state):
                return _Answer.FOUND
            if len(seen) > _SEARCHED_STATES or is_out_of_work():
                return _Answer.INCONCLUSIVE
            successors, is_complete = self._expand(state)
            has_all_steps &= is_complete
            for successor in successors:
                if successor not in seen:
                    seen.add(successor)
                    queue.append(successor)
        return _Answer.IMPOSSIBLE if has_all_steps else _Answer.INCONCLUSIVE

    def _take_steps(self, state: State) -> tuple[list[State], bool]:
        """Return the successors of a state by work, and whether there are no others."""
        add_work(_STATE_WORK)
        machine = self._machine
        steps = expand(machine, state)
        is_complete = machine.error not in steps.violated and machine.has_all_steps(state)
        return steps.successors, is_complete
