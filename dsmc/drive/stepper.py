"""Lists the steps that a test may take: they violate no property, and the code can follow them."""

from __future__ import annotations

import enum
from collections.abc import Iterable

from dsmc.backends.python.machine import PythonMachine
from dsmc.drive.activations import ActivationTracker
from dsmc.drive.cues import Cue, CuedMachine, make_cue
from dsmc.drive.goals import CandidateStep, Coverage
from dsmc.engine.judge import expand, is_within
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.stmt import EMIT
from dsmc.ir.width import chooses_widely

#: The kinds of events that a test compares, even if their step changes no variable.
_OUTPUTS = (EMIT, "send")


class StepSource(enum.Enum):
    """Where a step comes from. Faults are costly to list, and most runs need only some."""

    SPEC = enum.auto()
    NODE_FAULTS = enum.auto()  # including those of the network
    COMPONENT_FAULTS = enum.auto()


def _find_source(origin: y.Origin) -> StepSource:
    if origin.kind is not y.Kind.FAULT:
        return StepSource.SPEC
    is_in_component = origin.faultless_kind or origin.component_fault
    return StepSource.COMPONENT_FAULTS if is_in_component else StepSource.NODE_FAULTS


def _has_output(candidate: CandidateStep) -> bool:
    _, _, events, _ = candidate.step
    return any(kind in _OUTPUTS for kind, *_ in events)


class Stepper:
    """Takes the steps of a machine, or of its twin that follows cues."""

    def __init__(self, machine: PythonMachine, cued: CuedMachine, coverage: Coverage) -> None:
        self._machine = machine
        self._cued = cued
        self._coverage = coverage
        #: Each returns the index of the first of some states that violates it, or -1.
        self._invariants = [
            decide
            for number, decide in machine.state_deciders.items()
            if not isinstance(machine.system.properties[number], y.Reachable | y.Fires)
        ]

        actions = machine.system.actions
        #: The numbers of the actions from each source.
        self._actions: dict[StepSource, list[int]] = {source: [] for source in StepSource}
        for number, action in enumerate(actions):
            self._actions[_find_source(action.origin)].append(number)
        work = (n for n, action in enumerate(actions) if action.origin.kind.is_work)
        #: The numbers of the actions that are work. Those that sample are costly, and come last.
        self._work = sorted(work, key=lambda n: chooses_widely(actions[n]))

    def list_starts(self) -> list[State]:
        """Return the initial states that violate no property, with the values that are sampled now."""
        states, _ = self._machine.initial()
        return [state for state in states if self.may_start(state)]

    def may_start(self, state: State) -> bool:
        """Return whether an initial state violates no property."""
        failed = any(event.kind == "assert" for event in self._machine.starts[state])
        return not failed and self._is_good(state)

    def list_candidates(self, state: State, sources: Iterable[StepSource]) -> list[CandidateStep]:
        """Return the steps that fail no assertion. One without any effect must cover a new goal."""
        actions = (action for source in sources for action in self._actions[source])
        steps = self._machine.generate_choices(state, actions)
        return [
            candidate
            for candidate in self._coverage.make_candidates(steps)
            if candidate.choice.target != state
            or _has_output(candidate)
            or self._coverage.is_new(candidate)
        ]

    def follow(self, state: State, cue: Cue, tracker: ActivationTracker) -> CandidateStep | None:
        """Return the step of a cue, if a run may take it."""
        candidates = self.continue_routines(state, self._list_cued(state, cue), tracker)
        return next((candidate for candidate in candidates if self.passes(state, candidate)), None)

    def prevents(self, fault: CandidateStep, target: CandidateStep) -> bool:
        """Return whether `target` can no longer take its path after `fault`. Both leave the same state."""
        cue = make_cue(self._machine.decode_step(target.step))
        after_fault = self._list_cued(fault.choice.target, cue)
        return all(candidate.path != target.path for candidate in after_fault)

    def continue_routines(
        self, state: State, candidates: list[CandidateStep], tracker: ActivationTracker
    ) -> list[CandidateStep]:
        """Keep the steps of the `busy` routines, if any. While these wait, other nodes may move too."""
        if not tracker.busy:
            return candidates
        crashless = [candidate for candidate in candidates if not candidate.victims]
        continuing = [
            candidate
            for candidate in crashless
            if tracker.find_running(state, self._machine.decode_step(candidate.step))
        ]
        can_advance = any(
            candidate.origin.kind is y.Kind.STEP and candidate.choice.target != state
            for candidate in continuing
        )
        if can_advance:
            return continuing

        busy_nodes = {activation.node for activation in tracker.busy}
        elsewhere = [candidate for candidate in crashless if candidate.actor not in busy_nodes]
        return continuing + elsewhere

    def passes(self, state: State, candidate: CandidateStep) -> bool:
        """Return whether a step and its target violate no property."""
        target = candidate.choice.target
        deciders = self._machine.step_deciders.values()
        return all(decide(state, [target]) < 0 for decide in deciders) and self._is_good(target)

    def has_work(self, state: State) -> bool:
        """Return whether a step other than a request or a fault can change a state."""
        steps = self._machine.generate_choices(state, self._work)
        return any(choice.target != state for choice, _ in steps)

    def _list_cued(self, state: State, cue: Cue) -> list[CandidateStep]:
        step = self._cued.follow(state, cue)
        return list(self._coverage.make_candidates([step] if step else []))

    def _is_good(self, state: State) -> bool:
        """Is the state within the bound, and does it satisfy every property of states?"""
        machine = self._machine
        if not is_within(machine, state):
            return False
        if any(find_violation([state]) >= 0 for find_violation in self._invariants):
            return False

        # Other properties apply only where a run ends. Deciding that is costly, so it comes last.
        at_end = (*machine.exact.rest_deciders.values(), *machine.exact.stuck_deciders.values())
        if not any(fails(state) for fails in at_end) or self.has_work(state):
            return True
        violations = list(expand(machine, state).judge_end(lambda _: True))
        return not violations
