"""Decides whether an id has work left at the end of its lines."""

from __future__ import annotations

import random
from collections.abc import Collection, Sequence

from dsmc.analyses.conformance.moves import Moves, find_plain_bags
from dsmc.analyses.conformance.replay import list_steps, without_bags
from dsmc.analyses.conformance.search import Search
from dsmc.analyses.conformance.timeline import RawMark, Timeline
from dsmc.analyses.conformance.whole import SystemChecker
from dsmc.engine.machine import State
from dsmc.ir.faults import Trait, list_faults
from dsmc.ir.stmt import EMIT
from dsmc.ir.system import Kind

#: The steps that an id may have left, and the states of the proof that it cannot have finished.
_STEPS_LEFT, _MOST_STATES = 300, 5000


class Finisher:
    """Continues a run of the one-id system without faults. `own` numbers the steps for the id."""

    def __init__(self, checker: SystemChecker, own: Collection[int]) -> None:
        self._checker, self._machine, self._own = checker, checker.machine, own
        self._origins = [action.origin for action in checker.system.actions]
        self._bags = find_plain_bags(self._machine)
        self._next: dict[tuple[State, bool], RawMark | None] = {}
        self._is_lossy = any(origin.fault in list_faults(Trait.REMOVES) for origin in self._origins)

    def is_unfinished(self, state: State) -> bool:
        """Would the id emit more, and then stop? Some ids never stop."""
        return self.find_next(state, may_request=True) is not None

    def find_next(self, state: State, *, may_request: bool = False) -> RawMark | None:
        """Return the next event of an unfinished id. Unless it `may_request`, no optional action runs.

        Messages that are left but would change no variable count as lost, if the spec loses any.
        """
        if (state, may_request) not in self._next:
            numbers = [
                number
                for number, origin in enumerate(self._origins)
                if origin.kind is Kind.RECOVERY
                or (number in self._own and origin.kind.is_work)
                or (number in self._own and origin.kind is Kind.REQUEST and may_request)
            ]
            self._next[state, may_request] = self._walk(state, numbers)
        return self._next[state, may_request]

    def _walk(self, state: State, numbers: Sequence[int]) -> RawMark | None:
        rng, first = random.Random(0), None  # noqa: S311
        variables = without_bags(state, self._bags)
        for _ in range(_STEPS_LEFT):
            steps = [step for n in numbers for step in list_steps(self._machine, n, state)]
            if not steps:
                is_idle = self._is_lossy and without_bags(state, self._bags) == variables
                return None if is_idle else first
            # Receiving first keeps retries from filling the network.
            handlers = [step for step in steps if self._origins[step[0]].receives]
            number, _, marks, state = rng.choice(handlers or steps)
            if number in self._own:
                first = first or next((mark for mark in marks if mark[0] == EMIT), None)
        return None

    def cannot_finish(self, timeline: Timeline) -> bool:
        """Prove that every run which emits exactly these lines has work left, whatever its faults."""
        moves = Moves(
            self._machine,
            self._checker.offer(timeline),
            accepts=lambda point: not self.find_next(point.state),
            keeps_messages=True,
        )
        search = Search(moves)
        search.resume(_MOST_STATES, _MOST_STATES + sum(timeline.ends))
        return search.is_exhausted and not moves.error and self._checker.choices.is_exact
