"""Selects the next step of a random run, and decides which runs have faults and where."""

from __future__ import annotations

import enum
from collections.abc import Callable, Sequence

from dsmc.drive.goals import CandidateStep, Coverage
from dsmc.drive.stepper import StepSource
from dsmc.engine.simulate import SCHEDULERS, Plan
from dsmc.engine.splitmix import SplitMix
from dsmc.ir.system import Kind


class _Faults(enum.Enum):
    """The faults of a run. A call may still time out in any run, if nothing else can happen."""

    NONE = enum.auto()
    NODES = enum.auto()  # those of nodes and the network
    AIMED = enum.auto()  # components fail where they have not failed before
    RANDOM = enum.auto()  # all of these, and components also fail at random


#: Runs take these in turn. The length is coprime with that of every other cycle over the runs.
_CYCLE = (
    _Faults.NODES, _Faults.AIMED, _Faults.NONE, _Faults.RANDOM, _Faults.NODES, _Faults.AIMED, _Faults.NODES,
)  # fmt: skip
#: A run considers faults in one step in this many. Otherwise their budgets would be spent at the start.
_FAULT_INTERVALS = (1, 4, 16)
#: One run in this many is *serial*: it follows a request to its end before it turns to the next.
_SERIAL_INTERVAL = 2
#: In one step in this many, a serial run takes any step.
_SWITCH_INTERVAL = 16


class Selector:
    """Prefers the steps that cover a new goal."""

    def __init__(self, plan: Plan, coverage: Coverage) -> None:
        self._plan = plan
        self._coverage = coverage
        #: Whether some run has had the chance of a component's failure.
        self._can_fail = False

    def begin_run(self, number: int, random: SplitMix, *, has_waiting_code: bool) -> None:
        """Decide the faults and the scheduling of a run."""
        self._random = random
        self._faults = _CYCLE[number % len(_CYCLE)]
        if self._faults is _Faults.AIMED and not self._can_fail:
            self._faults = _Faults.NODES
        self._has_node_faults = self._faults in (_Faults.NODES, _Faults.RANDOM)
        if self._has_node_faults and has_waiting_code:
            # A crash costs waiting code a whole request, so only half as many runs have such faults.
            self._has_node_faults = random.below(2) == 0

        self._schedule = SCHEDULERS[self._plan.scheduler](random, self._plan.depth)
        self._fault_interval = random.choice(_FAULT_INTERVALS)
        self._is_serial = random.below(_SERIAL_INTERVAL) == 0
        #: Whether the roles without code wait for each answer that will come.
        self._is_patient = self._is_serial or random.below(2) == 0
        #: Whether the budget for crashes is saved for the end of a handler.
        self._saves_crashes = has_waiting_code and number % 2 == 1
        #: The action and the actor of each candidate for the last step.
        self._enabled: set[tuple[int, int]] = set()
        self._next_actor: int | None = None

    @property
    def has_random_failures(self) -> bool:
        """Whether components may fail anywhere in this run."""
        return self._faults is _Faults.RANDOM

    @property
    def sources(self) -> list[StepSource]:
        """Where the candidates for this run must come from."""
        sources = (
            [StepSource.SPEC, StepSource.NODE_FAULTS]
            if self._has_node_faults
            else [StepSource.SPEC]
        )
        if self._faults in (_Faults.AIMED, _Faults.RANDOM) or not self._can_fail:
            sources.append(StepSource.COMPONENT_FAULTS)
        return sources

    @property
    def aims_faults(self) -> bool:
        """Whether this run aims the faults of components at operations."""
        return self._faults is _Faults.AIMED

    def select(
        self,
        candidates: Sequence[CandidateStep],
        number: int,
        passes: Callable[[CandidateStep], bool],
    ) -> CandidateStep | None:
        """Return step `number` of the run, which must be one that `passes`."""
        if not self._can_fail:
            self._can_fail = any(candidate.is_failure for candidate in candidates)
        avoids_faults = self._random.below(self._fault_interval) > 0

        # `passes` is costly, so it is called only for the candidates that are drawn.
        untried = [candidate for candidate in candidates if self._allows(candidate)]
        chosen = None
        while untried and chosen is None:
            preferred = self._prefer(untried, avoids_faults=avoids_faults)
            choice = self._schedule([candidate.choice for candidate in preferred], number)
            position = next(n for n, candidate in enumerate(untried) if candidate.choice is choice)
            drawn = untried.pop(position)
            if passes(drawn):
                chosen = drawn

        self._enabled = {(candidate.choice.action, candidate.actor) for candidate in candidates}
        self._next_actor = None
        return chosen

    def expect(self, struck: CandidateStep) -> None:
        """Let the node of a step that a fault has struck go next, so that it notices the fault."""
        self._next_actor = struck.actor

    def _allows(self, candidate: CandidateStep) -> bool:
        """May a run with these faults take a step at all?"""
        if candidate.is_component_fault:
            is_aimed = self._faults is _Faults.AIMED and self._coverage.is_untaken(candidate)
            return is_aimed or self._faults is _Faults.RANDOM
        if candidate.victims and self._saves_crashes:
            return self._coverage.is_new(candidate)
        return True

    def _prefer(
        self, candidates: list[CandidateStep], *, avoids_faults: bool
    ) -> list[CandidateStep]:
        """Narrow the candidates by each preference that leaves some."""
        expected = [
            step
            for step in candidates
            if step.actor == self._next_actor and step.origin.kind is Kind.STEP
        ]
        candidates = expected or candidates
        wanted = [step for step in candidates if self._is_wanted(step)]
        usual = [step for step in candidates if not self._is_postponed(step, avoids_faults)]

        follows_request = self._is_serial and self._random.below(_SWITCH_INTERVAL) > 0
        if follows_request:
            caused = self._list_newly_enabled(wanted) or self._list_newly_enabled(usual)
            if caused:
                return caused
        return wanted or usual or candidates

    def _list_newly_enabled(self, steps: list[CandidateStep]) -> list[CandidateStep]:
        return [step for step in steps if (step.choice.action, step.actor) not in self._enabled]

    def _is_wanted(self, candidate: CandidateStep) -> bool:
        """Would a step cover something new, with only the timeouts and failures that suit this run?"""
        if candidate.is_component_fault:
            return self._coverage.is_untaken(candidate)
        if candidate.is_impatient and self._is_patient:
            return False
        if candidate.is_failure and self._faults in (_Faults.NONE, _Faults.NODES):
            return False
        return self._coverage.is_new(candidate) or bool(self._coverage.list_aims(candidate))

    def _is_postponed(self, candidate: CandidateStep, avoids_faults: bool) -> bool:
        """Is it a timeout or fault that should happen now only if nothing else can?"""
        if candidate.is_impatient:
            return self._is_patient
        if candidate.is_failure:
            return avoids_faults or self._faults is not _Faults.RANDOM
        return avoids_faults and bool(candidate.origin.fault)
