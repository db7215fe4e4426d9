"""Selects the next step of a random run, and decides which runs have faults and where."""

from __future__ import annotations

import enum
import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.backends.codec import decode
from dsmc.backends.python.events import CHOICE, INTERNAL_CHOICE
from dsmc.backends.python.machine import RawStep
from dsmc.drive.goals import MOST_TIMEOUTS, CandidateStep, Coverage, TakenStep
from dsmc.drive.stepper import Stepper, StepSource
from dsmc.engine.machine import State
from dsmc.engine.simulate import SCHEDULERS, Choice, Plan
from dsmc.engine.splitmix import SplitMix
from dsmc.ir import types as t
from dsmc.ir.system import Kind, System
from dsmc.ir.width import has_wide_integer, is_wide_domain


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


# ---------------------------------------------------------------- pacing
# Keeps a clock from jumping to the end of its range, where time would stand still for the rest of a run.
#
# Nothing marks a choice as a time, so the rules apply to every wide integer that a step chooses.

#: An action is stuck if the span of its values has shrunk by more than this factor from its widest.
_STUCK_RATIO = 64
#: How often a run takes a stuck action before it leaves it alone.
_MOST_STUCK_STEPS = 2

#: The number of an action, and the node that takes it.
_Source: TypeAlias = tuple[int, int]


class _Size(NamedTuple):
    """How far an integer is from the value of its range that is nearest to zero, and how far it can be."""

    distance: int
    extent: int


class Pacer:
    """Selects the steps of runs by the size of their wide values.

    In a gradual run, a value exceeds the smallest one offered by at most the run's stride, and by so
    little that all steps together could just cross its range. Any other run takes values of any size.
    """

    def __init__(self, system: System, depth: int) -> None:
        self._depth = depth
        #: For each action, the position and the type of each wide parameter.
        self._parameters = [
            [
                (n, param.type)
                for n, param in enumerate(action.params)
                if is_wide_domain(param.domain)
            ]
            for action in system.actions
        ]
        #: The widest span of values that each source has ever offered.
        self._widest: dict[_Source, int] = defaultdict(int)
        self.begin_run(None, drops_stuck=False)

    def begin_run(self, stride: float | None, *, drops_stuck: bool) -> None:
        """Begin a run, which is gradual if it has a stride. It may drop the actions that are stuck."""
        self._stride = stride
        self._drops_stuck = drops_stuck
        #: For each action that is stuck, the steps that it has taken since.
        self._stuck_steps: dict[_Source, int] = {}

    @property
    def is_spinning(self) -> bool:
        """Whether the run has kept taking an action that is stuck, such as a clock at its maximum."""
        return any(steps >= _MOST_STUCK_STEPS for steps in self._stuck_steps.values())

    def allow(self, steps: Sequence[tuple[Choice, RawStep]]) -> list[bool]:
        """Return for each step from a state whether the run may take it."""
        measured = []
        offered: dict[_Source, list[_Size]] = defaultdict(list)
        for choice, step in steps:
            source = (choice.action, choice.actor)
            size = self._measure(step)
            measured.append((source, size))
            if size is not None:
                offered[source].append(size)

        limits = {source: self._find_limit(source, sizes) for source, sizes in offered.items()}
        return [size is None or size.distance <= limits[source] for source, size in measured]

    def record(self, choice: Choice) -> None:
        """Note that the run takes a step."""
        if (source := (choice.action, choice.actor)) in self._stuck_steps:
            self._stuck_steps[source] += 1

    def _find_limit(self, source: _Source, sizes: Sequence[_Size]) -> int:
        """Return the largest distance that an action may choose now, and note whether it is stuck."""
        least = min(sizes)
        most = max(sizes)
        span = most.distance - least.distance
        self._widest[source] = max(self._widest[source], span)
        is_stuck = span * _STUCK_RATIO < self._widest[source]
        if is_stuck:
            stuck_steps = self._stuck_steps.setdefault(source, 0)
            if self._drops_stuck and stuck_steps >= _MOST_STUCK_STEPS:
                return -1  # this excludes every value
        else:
            self._stuck_steps.pop(source, None)

        if self._stride is None:
            return most.distance
        share_per_step = max(most.extent // self._depth, 1)
        return least.distance + int(min(self._stride, share_per_step))

    def _measure(self, step: RawStep) -> _Size | None:
        """Return the size of the largest wide integer that a step chooses, if it chooses one."""
        action, labels, events, _ = step
        chosen = [(of, labels[position]) for position, of in self._parameters[action]]
        for kind, values, types, _ in events:
            if kind in (CHOICE, INTERNAL_CHOICE):
                chosen.append((types[0], values[0]))

        sizes: list[_Size] = []
        for of, encoded in chosen:
            sizes += _list_sizes(of, decode(of, encoded))
        return max(sizes, default=None)


def _list_sizes(of: t.Type, value: t.Value) -> Iterator[_Size]:
    """Yield the size of each wide integer in a value."""
    if not has_wide_integer(of):
        return
    if isinstance(of, t.Int):
        origin = min(max(0, of.low), of.high)
        yield _Size(distance=abs(value - origin), extent=max(of.high - origin, origin - of.low))
    elif isinstance(of, t.VARIANTS):
        case, *parts = value
        for field_type, part in zip(t.field_types(of, case), parts, strict=True):
            yield from _list_sizes(field_type, part)
    else:
        element_type = t.parts(of)[-1]
        for element in value:
            yield from _list_sizes(element_type, element)


# ---------------------------------------------------------------- strikes
# Makes the faults of components, such as a lost connection, strike each operation in some run.
#
# A fault *strikes* a step if the step can no longer take its path afterwards. Such faults have small
# budgets, so the run to each step is the known one with the fewest of them. A run also continues from
# each repeated timeout of a call, so that each attempt is sometimes the one that succeeds. An operation that
# a run repeats is struck once more, at its last repetition.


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
