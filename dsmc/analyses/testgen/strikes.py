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

from dsmc.analyses.testgen.goals import MOST_TIMEOUTS, Candidate, TakenStep
from dsmc.analyses.testgen.stepper import Stepper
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
        self._spare = 0
        #: For each action, those of the faults that have struck it or have had no effect on it.
        self._tried: dict[int, set[int]] = defaultdict(set)
        #: The path of each timeout that has occurred, with its count.
        self._timeouts: set[tuple[int, int]] = set()
        #: For each action that has been struck, whether its last repetition is planned too.
        self._struck: dict[int, bool] = {}
        #: The runs to those timeouts and repetitions, and the last step of the one in progress.
        self._queue: list[Approach] = []
        self._planned: Candidate | None = None

    def record(self, first: State, steps: Sequence[TakenStep]) -> None:
        """Note how a run reaches each action and each timeout."""
        faults, counts = 0, Counter[int]()
        for length, (taken, _, _) in enumerate(steps, 1):
            known = self._approaches.get(taken.choice.action)
            if taken.origin.kind.is_own and (known is None or faults < known.faults):
                self._approaches[taken.choice.action] = Approach(first, steps[:length], faults)
            if taken.is_component_fault:
                faults += 1
            elif taken.is_failure and counts[taken.path] < MOST_TIMEOUTS:
                counts[taken.path] += 1
                if (timeout := (taken.path, counts[taken.path])) not in self._timeouts:
                    self._timeouts.add(timeout)
                    self._queue.append(Approach(first, steps[:length], faults))
        if not any(one.candidate.is_failure for one in steps):
            self._plan_repetitions(first, steps)

    def _plan_repetitions(self, first: State, steps: Sequence[TakenStep]) -> None:
        lengths: dict[int, list[int]] = defaultdict(list)
        for length, one in enumerate(steps, 1):
            lengths[one.candidate.choice.action].append(length)
        for action, is_planned in self._struck.items():
            if not is_planned and len(lengths[action]) > 1:
                self._struck[action] = True
                self._queue.append(Approach(first, steps[: lengths[action][-1]], 0))

    def plan_run(self) -> Approach | None:
        """Return a way to an action that a fault may still strike, or to a timeout. Long ways go first."""
        pending = (
            one
            for action, one in self._approaches.items()
            if one.faults < self._exhausted.get(action, math.inf) and one.faults <= self._spare
        )
        best = min(pending, key=lambda one: (one.faults, -len(one.steps)), default=None)
        self._planned = None
        if self._queue and (not best or best.faults):
            best = self._queue.pop(0)
            self._planned = best.steps[-1].candidate
        return best

    def find_fault(
        self, state: State, target: Candidate, candidates: Sequence[Candidate], faults: int
    ) -> Candidate | None:
        """Return a fault that strikes a step for the first time. The run has had so many `faults`."""
        action, stepper = target.choice.action, self._stepper
        if any(one.is_component_fault for one in candidates):
            self._spare = max(self._spare, faults)
        tried = set() if target is self._planned else self._tried[action]
        new = [
            one for one in candidates if one.is_component_fault and one.choice.action not in tried
        ]
        for fault in new if target.origin.kind.is_own else ():
            if stepper.prevents(fault, target) and stepper.passes(state, fault):
                tried.add(fault.choice.action)
                self._struck.setdefault(action, False)
                return fault
        tried.update(fault.choice.action for fault in new)
        self._exhausted[action] = min(faults, self._exhausted.get(action, faults))
        return None
