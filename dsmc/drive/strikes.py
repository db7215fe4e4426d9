"""Makes the faults of components, such as a lost connection, strike each operation in some run.

A fault *strikes* a step if the step can no longer take its path afterwards. Such faults have small
budgets, so the run to each step is the known one with the fewest of them. A run also continues from
each repeated timeout of a call, so that each attempt is sometimes the one that succeeds. An operation that
a run repeats is struck once more, at its last repetition.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from dsmc.drive.goals import MOST_TIMEOUTS, CandidateStep, TakenStep
from dsmc.drive.stepper import Stepper
from dsmc.engine.machine import State


class Approach(NamedTuple):
    """The beginning of a run up to the step of some action, and how many `faults` of components it has."""

    first: State
    steps: Sequence[TakenStep]
    faults: int


class StrikePlanner:
    """Knows for each action, by its number, how to reach it and which faults have struck it."""

    def __init__(self, stepper: Stepper) -> None:
        self._stepper = stepper
        self._approaches: dict[int, Approach] = {}
        #: The fewest earlier faults with which a run has found nothing more that strikes an action.
        self._exhausted: dict[int, int] = {}
        #: The most faults after which a run could still have had another.
        self._affordable_faults = 0
        #: For each action, those of the faults that have struck it or have had no effect on it.
        self._tried: dict[int, set[int]] = defaultdict(set)
        #: The path of each timeout that has occurred, with its count.
        self._timeouts: set[tuple[int, int]] = set()
        #: For each action that has been struck, whether its last repetition is planned too.
        self._is_repetition_planned: dict[int, bool] = {}
        #: The runs to those timeouts and repetitions, and the last step of the one in progress.
        self._queue: list[Approach] = []
        self._planned: CandidateStep | None = None

    def record(self, first: State, steps: Sequence[TakenStep]) -> None:
        """Note how a run reaches each action and each timeout."""
        faults = 0
        timeouts: Counter[int] = Counter()  # by path
        for length, step in enumerate(steps, 1):
            taken = step.candidate
            known = self._approaches.get(taken.choice.action)
            if taken.origin.kind.is_own and (known is None or faults < known.faults):
                self._approaches[taken.choice.action] = Approach(first, steps[:length], faults)

            if taken.is_component_fault:
                faults += 1
            elif taken.is_failure and timeouts[taken.path] < MOST_TIMEOUTS:
                timeouts[taken.path] += 1
                timeout = (taken.path, timeouts[taken.path])
                if timeout not in self._timeouts:
                    self._timeouts.add(timeout)
                    self._queue.append(Approach(first, steps[:length], faults))

        if not any(step.candidate.is_failure for step in steps):
            self._plan_repetitions(first, steps)

    def _plan_repetitions(self, first: State, steps: Sequence[TakenStep]) -> None:
        """For each struck action that a run repeats, plan one run to its last repetition."""
        lengths: dict[int, list[int]] = defaultdict(list)  # of the prefixes that end in each action
        for length, step in enumerate(steps, 1):
            lengths[step.candidate.choice.action].append(length)
        for action, is_planned in self._is_repetition_planned.items():
            if not is_planned and len(lengths[action]) > 1:
                self._is_repetition_planned[action] = True
                self._queue.append(Approach(first, steps[: lengths[action][-1]], faults=0))

    def plan_run(self) -> Approach | None:
        """Return the beginning of a run to an action that a fault may still strike, or to a timeout.

        Approaches without faults go first, then the queue, then the others. Long ones are preferred.
        """
        pending = [
            self._approaches[action] for action in self._approaches if self._may_strike(action)
        ]
        best = min(pending, key=lambda way: (way.faults, -len(way.steps)), default=None)
        self._planned = None
        if self._queue and (best is None or best.faults > 0):
            best = self._queue.pop(0)
            self._planned = best.steps[-1].candidate
        return best

    def _may_strike(self, action: int) -> bool:
        """Could a further fault strike an action at the end of its best approach?"""
        faults = self._approaches[action].faults
        return faults <= self._affordable_faults and faults < self._exhausted.get(action, math.inf)

    def find_fault(
        self, state: State, target: CandidateStep, candidates: Sequence[CandidateStep], faults: int
    ) -> CandidateStep | None:
        """Return a fault that strikes a step for the first time. `faults` counts the run's earlier ones."""
        enabled = [candidate for candidate in candidates if candidate.is_component_fault]
        if enabled:
            self._affordable_faults = max(self._affordable_faults, faults)

        action = target.choice.action
        # A planned repetition may be struck again by the same faults.
        tried = set() if target is self._planned else self._tried[action]
        untried = [fault for fault in enabled if fault.choice.action not in tried]
        if target.origin.kind.is_own:
            for fault in untried:
                if self._stepper.prevents(fault, target) and self._stepper.passes(state, fault):
                    tried.add(fault.choice.action)
                    self._is_repetition_planned.setdefault(action, False)
                    return fault

        tried.update(fault.choice.action for fault in untried)
        self._exhausted[action] = min(faults, self._exhausted.get(action, faults))
        return None
