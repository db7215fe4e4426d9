"""Selects the next step of a random run, and decides which runs have faults and where."""

from __future__ import annotations

import enum
from collections.abc import Callable, Sequence

from dsmc.analyses.testgen.goals import Candidate, Coverage
from dsmc.analyses.testgen.stepper import Source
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
#: A run considers faults in one of so many steps. Otherwise their budgets would be spent at the start.
_FAULT_INTERVALS = (1, 4, 16)
#: One of so many runs is *serial*: it follows a request to its end before it turns to the next.
_SERIAL_INTERVAL = 2
#: In one of so many steps, a serial run takes any step.
_SWITCH_INTERVAL = 16


class Selector:
    """Prefers the steps that cover a new goal."""

    def __init__(self, plan: Plan, coverage: Coverage) -> None:
        self._plan, self._coverage = plan, coverage
        #: Whether some run has had the chance of a component's failure.
        self._can_fail = False

    def begin_run(self, number: int, random: SplitMix, *, has_waiting_code: bool) -> None:
        """Decide the faults and the scheduling of a run."""
        self._random, self._faults = random, _CYCLE[number % len(_CYCLE)]
        if self._faults is _Faults.AIMED and not self._can_fail:
            self._faults = _Faults.NODES
        #: A crash costs waiting code a whole request, so only half as many of its runs have such faults.
        self._has_node_faults = self._faults in (_Faults.NODES, _Faults.RANDOM) and not (
            has_waiting_code and random.below(2)
        )
        self._schedule = SCHEDULERS[self._plan.scheduler](random, self._plan.depth)
        self._interval = random.choice(_FAULT_INTERVALS)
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
    def sources(self) -> list[Source]:
        """Where the candidates for this run must come from."""
        sources = [Source.SPEC, Source.NODE_FAULTS] if self._has_node_faults else [Source.SPEC]
        if self._faults in (_Faults.AIMED, _Faults.RANDOM) or not self._can_fail:
            sources.append(Source.COMPONENT_FAULTS)
        return sources

    @property
    def aims_faults(self) -> bool:
        """Whether this run aims the faults of components at operations."""
        return self._faults is _Faults.AIMED

    def select(
        self, candidates: Sequence[Candidate], number: int, passes: Callable[[Candidate], bool]
    ) -> Candidate | None:
        """Return step `number` of the run, which must be one that `passes`."""
        self._can_fail = self._can_fail or any(one.is_failure for one in candidates)
        is_calm = self._random.below(self._interval) > 0
        left, chosen = list(filter(self._allows, candidates)), None
        while left and chosen is None:
            preferred = self._prefer(left, is_calm=is_calm)
            choice = self._schedule([one.choice for one in preferred], number)
            candidate = left.pop(next(n for n, one in enumerate(left) if one.choice is choice))
            chosen = candidate if passes(candidate) else None
        self._enabled = {(one.choice.action, one.actor) for one in candidates}
        self._next_actor = None
        return chosen

    def expect(self, struck: Candidate) -> None:
        """Let the node of a step that a fault has struck go next, so that it notices the fault."""
        self._next_actor = struck.actor

    def _allows(self, candidate: Candidate) -> bool:
        if candidate.is_component_fault:
            is_aimed = self._faults is _Faults.AIMED and self._coverage.is_untaken(candidate)
            return is_aimed or self._faults is _Faults.RANDOM
        return not (candidate.victims and self._saves_crashes) or self._coverage.is_new(candidate)

    def _prefer(self, candidates: list[Candidate], *, is_calm: bool) -> list[Candidate]:
        """Narrow the candidates by each preference that leaves some."""
        own = (one for one in candidates if one.actor == self._next_actor)
        candidates = [one for one in own if one.origin.kind is Kind.STEP] or candidates
        wanted = [one for one in candidates if self._is_wanted(one)]
        usual = [one for one in candidates if not self._is_postponed(one, is_calm=is_calm)]
        if self._is_serial and self._random.below(_SWITCH_INTERVAL):
            for group in (wanted, usual):
                if caused := [o for o in group if (o.choice.action, o.actor) not in self._enabled]:
                    return caused
        return wanted or usual or candidates

    def _is_wanted(self, candidate: Candidate) -> bool:
        if candidate.is_component_fault:
            return self._coverage.is_untaken(candidate)
        if candidate.is_impatient and self._is_patient:
            return False
        if candidate.is_failure and self._faults in (_Faults.NONE, _Faults.NODES):
            return False
        return self._coverage.is_new(candidate) or bool(self._coverage.list_aims(candidate))

    def _is_postponed(self, candidate: Candidate, *, is_calm: bool) -> bool:
        if candidate.is_impatient:
            return self._is_patient
        if candidate.is_failure:
            return is_calm or self._faults is not _Faults.RANDOM
        return is_calm and bool(candidate.origin.fault)
