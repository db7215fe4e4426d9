"""Finds the decision in the user's code that lets a violation happen, by replays that reverse it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator
from contextlib import suppress
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import cache_on_node
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.frontend.lower import lower
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.variants import derive
from dsmc.ir import system as y
from dsmc.ir.names import DECIDE
from dsmc.ir.ops import RangeError
from dsmc.traces.explanation.certainty import (
    Certainty,
    Runs,
    Search,
    mark_certain,
    may_claim_certainty,
)
from dsmc.traces.explanation.computations import Computation, Recorder
from dsmc.traces.explanation.continuation import identify_code, list_failed
from dsmc.traces.explanation.decisions import Decisions, reverse_in
from dsmc.traces.explanation.replays import (
    AT_ONCE,
    Confirmation,
    Outcome,
    Replays,
    can_replay,
    find_actor,
    list_routes,
)
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.accesses import Tracer
from dsmc.traces.record.choices import rebuild_machine
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import Alternative, Reversal, Switch
from dsmc.traces.record.following import Path, count_differences
from dsmc.traces.record.timers import is_tick


class _Machine(PythonMachine):
    """Runs an instrumented system with one decision `reversed`, and records those that it has `met`.

    It makes the same choices as the `plain` machine of that system.
    """

    def __init__(self, plain: PythonMachine, decisions: list[Switch]) -> None:
        super().__init__(plain.system, plain.sample)
        self.is_sampled = plain.is_sampled
        self.decisions, self.reversed, self.met = decisions, -1, set[int]()
        self.redefine(DECIDE, self._decide)

    def _decide(self, number: int, _copy: int, value: bool) -> bool:
        if value != self.decisions[number].value:
            return value
        self.met.add(number)
        return value != (number == self.reversed)

    def has_all_steps(self, state: State | None) -> bool:
        """See `PythonMachine`. The samples of a wide choice know nothing of a reversed decision."""
        return not self.is_sampled

    def expand(self, state: State, successors: list[State], violated: list[int]) -> tuple[int, int]:
        """See `Machine`. Only the traced code calls `_decide`."""
        steps = self.steps_from(state)
        violated += [self.error] * any(step.target is None for step in steps)
        steps = [step for step in steps if step.target is not None]
        for step in steps:
            violated += list_failed(self.system, step)
        successors += [step.target for step in steps]
        kinds = [step.action.origin.kind for step in steps]
        return sum(kind.is_work for kind in kinds), sum(kind.is_own for kind in kinds)


class _Reversals(Replays):
    """Replays a run in the instrumented system, whose threads may have further control points."""

    def __init__(self, trace: TraceData, machine: _Machine, number: int) -> None:
        assert trace.execution is not None
        self._mutable = machine
        self._actions = defaultdict[Hashable, list[y.Action]](list)
        for action in machine.system.actions:
            self._actions[identify_code(action)].append(action)
        own = {(v.name, v.type) for v in trace.execution.system.variables}
        same = [v for v in machine.system.variables if (v.name, v.type) in own]
        self._shared = [v.name for v in same if v.purpose is not y.Purpose.COUNTER]
        #: The decisions that each step may make. One more step stands for the end of the run.
        self._met: list[set[int]] = [set()]
        #: The steps of this system that repeat each step of the run, apart from long waits.
        self._repeated: dict[int, tuple[TracedStep, ...]] = {}
        super().__init__(trace, machine, number)

    def _repeat_original(self) -> tuple[list[State], set[int]]:
        machine, violated = self._mutable, set[int]()
        first = machine.decode(machine.raw_starts[0][0]) | self._select_shared(0)
        states = [machine.encode(first)]
        while (n := len(states)) <= self._trace.length:
            self._use(-1)
            start, wait = [Path(states[-1])], self.find_wait(n)
            paths, taken = self._wait(start, wait, violated) if wait else (start, 0)
            if taken:
                states += paths[0].list_states()[-taken:]
            else:
                path = self._advance(start, n, AT_ONCE, violated)[0][0]
                states.append(path.state)
                self._repeated[n] = path.list_steps()
            self._met += [set(machine.met), *[set[int]()] * (taken - 1)]
        if self._trace.loop is not None:
            self._set_goal([machine.decode(state) for state in states])
        if self.is_about_end:
            self._use(-1)
            expand(machine, states[-1])
            self._met.append(set(machine.met))
        return states, violated

    def has_violation(self) -> bool:
        """Does the unchanged run have the violation in this system too?"""
        if self._trace.loop is not None:
            return self.can_test() and not self.is_livelock
        if self.is_about_end:
            return self.continuation.complete(Path(self.states[-1])) is None
        return self._number in self._violated

    def list_deciding(self, number: int) -> list[int]:
        """Return the steps that may make a decision, the latest first."""
        return [n for n, met in enumerate(self._met) if number in met][::-1]

    def reverse(self, number: int, start: int) -> Confirmation | None:
        """Reverse a switch from step `start` on.

        Return the run if that changes the step and averts the violation.
        """
        self._use(number)
        changed = Outcome(start, [Path(self.states[start - 1])], [], True)
        rest = range(start, self._trace.length + 1)
        first = self._resume(changed, rest[:1], AT_ONCE)
        if first is None or (rest and first.paths[0].state == self.states[start]):
            return None
        return self._align(changed, rest)

    def judge(self, number: int, confirmed: Confirmation) -> Certainty:
        """Return whether every run avoids the violation, once a decision is reversed."""
        self._use(number)
        return Search(self._mutable, self._number).judge(Runs(confirmed.changed))

    def list_computations(self, number: int, alternative: Alternative) -> Iterator[Computation]:
        """Yield what the step computes in which a decision is first reversed.

        A decision may also keep code from running. So the code that the alternative runs in the same
        state follows.
        """
        system, start, decode = self._mutable.system, alternative.start, self._mutable.decode
        shared, changed = self._select_shared(start - 1).items(), reverse_in(system, number)
        for one, steps in ((system, self._repeated.get(start, ())), (changed, alternative.steps)):
            tracer, recorder, before = Tracer(one), Recorder(one), decode(alternative.first)
            for step in steps:
                if one is changed and any(before[name] != value for name, value in shared):
                    break
                accesses = tracer.list_accesses(step, before, after := decode(step.target))
                yield from (found for _, found in recorder.record(start, before, accesses))
                before = after

    def _use(self, number: int) -> None:
        self._mutable.reversed = number
        self._mutable.met.clear()
        self._follower.forget()

    def _select_shared(self, number: int) -> dict[str, object]:
        """Return the values after a step of the variables that both systems have."""
        values = self._trace.states[min(number, len(self._trace.states) - 1)]
        return {name: values[name] for name in self._shared}

    def _list_similar(self, number: int, state: State) -> list[TracedStep]:
        """Return the enabled step of the same code and thread that is most like one of the run."""
        machine, original = self._mutable, self._run.steps[number - 1]
        actor, routes = find_actor(self._run.system, original), list_routes(original)

        def rank(step: TracedStep) -> tuple[bool, bool, int]:
            differences = count_differences(machine, step.target, self._select_shared(number))
            return step.events != original.events, step.labels != original.labels, differences

        actions = self._actions[identify_code(original.action)]
        same = (
            s for one in actions for s in self._follower.repeat(state, one.name, original.labels)
        )
        exact = [step for step in same if step.events == original.events]
        self.continuation.spend(len(actions) if exact else 0)
        steps = [
            step
            for step in exact or self.list_steps(state, actions)
            if find_actor(machine.system, step) == actor and list_routes(step) == routes
        ]
        return [min(steps, key=rank)] if steps[1:] else steps


class _Instrumented:
    """The decisions in a job with some properties, and the system that can reverse them."""

    def __init__(self, job: Job, names: tuple[str, ...], system: y.System) -> None:
        checked = check_spec(job.files, job.instance)
        # The spec does not declare a guarantee that stands for one clause of another.
        guarantees = [one for one in system.observed_guarantees if one.property in names]
        variant = derive(job, properties=names, guarantees=guarantees)
        self.decisions = Decisions(variant.program, checked)

    @cached_property
    def system(self) -> y.System:
        return lower(self.decisions.program)


@cache_on_node
def _get_instrumented(_: y.System) -> dict[tuple[str, ...], _Instrumented]:
    """Return what the counterexamples of one system share, by the names of the properties."""
    return {}


class _Candidate(NamedTuple):
    """A switch whose reversal averts the violation in one run, by its number among the decisions."""

    number: int
    reversal: Reversal
    certainty: Certainty
    #: Whether the model leaves its constants at their defaults. One that it sets is the likelier error.
    is_default: bool
    disabled_steps: int

    @property
    def rank(self) -> tuple[Certainty, bool, int]:
        """The best candidate has the least rank."""
        # A change that only may help is the more convincing the less it derails the run.
        derailment = 0 if self.certainty is Certainty.CERTAIN else self.disabled_steps
        return self.certainty, self.is_default, derailment


def find_decisions(trace: TraceData, job: Job, prop: y.Property) -> list[Reversal]:
    """Return the conditions on constants whose reversal averts the violation. Raises `Spent`."""
    assert trace.execution is not None
    instrumented = _instrument(job, trace.execution.system, prop)
    decisions = instrumented.decisions
    if not decisions.all:
        return []  # nothing to reverse, so the program need not be lowered again

    with suppress(Mistakes, RangeError):
        plain = rebuild_machine(trace.execution).for_system(instrumented.system)
        machine = _Machine(plain, decisions.all)
        names = [checked.name for checked in machine.system.properties]
        if prop.name not in names or not can_replay(trace, machine):
            return []
        replays = _Reversals(trace, machine, names.index(prop.name))
        if not replays.has_violation():
            return []

        reversals = []
        for best in _find_best_switches(trace, job, replays, decisions.all):
            computations = replays.list_computations(best.number, best.reversal.alternative)
            reversals.append(decisions.add_evaluation(best.reversal, best.number, computations))
        return reversals
    return []


def _instrument(job: Job, system: y.System, prop: y.Property) -> _Instrumented:
    """Return the instrumented program for the counterexamples of a property. It is built once."""
    checked = [p for p in system.properties if p == prop or not isinstance(p, y.NoError)]
    names = tuple(p.name for p in checked)
    cache = _get_instrumented(system)
    if names not in cache:
        cache[names] = _Instrumented(job, names, system)
    return cache[names]


def _find_best_switches(
    trace: TraceData, job: Job, replays: _Reversals, switches: list[Switch]
) -> list[_Candidate]:
    """Return the candidates of the best rank.

    The constants that the model sets are tried first. If the violation can survive their reversal,
    they may be the correct half of a fix, and so the other constants are tried too.
    """
    set_by_model = {name.text for name, _ in job.instance.constants}
    likely = []
    others = []
    for number, switch in enumerate(switches):
        if any(name in set_by_model for name, _ in switch.constants):
            likely.append(number)
        else:
            others.append(number)

    def list_candidates(numbers: list[int]) -> Iterator[_Candidate]:
        found = {}
        for number in numbers:
            if confirmed := _reverse_latest(trace, replays, number):
                # A constant without which messages are never sent only sets the workload.
                sets_workload = any(trace.steps[n].received for n in confirmed.skipped)
                if not (likely and number in others and sets_workload):
                    found[number] = confirmed

        for number, confirmed in found.items():
            if not (switches[number].overruled or len(found) == 1):
                continue  # where any change of course helps, none is the error
            step = min(confirmed.alternative.start, trace.length)
            reversal = Reversal(step, switches[number], confirmed.alternative)
            may_claim = may_claim_certainty(trace, reversal)
            certainty = Certainty.UNKNOWN
            if may_claim or len(switches) > 1:
                certainty = replays.judge(number, confirmed)
            if may_claim and certainty is Certainty.CERTAIN:
                reversal = mark_certain(reversal)
            yield _Candidate(number, reversal, certainty, number in others, len(confirmed.skipped))

    candidates = list(list_candidates(likely))
    if not candidates:
        candidates += list_candidates(others)
    elif all(candidate.certainty is Certainty.REFUTED for candidate in candidates):
        with suppress(Spent):
            candidates += list_candidates(others)
    best = min((candidate.rank for candidate in candidates), default=None)
    return [candidate for candidate in candidates if candidate.rank == best]


def _reverse_latest(trace: TraceData, replays: _Reversals, switch: int) -> Confirmation | None:
    """Reverse a switch from the last step on from which that averts the violation."""
    for step in replays.list_deciding(switch):
        if confirmed := replays.reverse(switch, step):
            # After a final tick, the spec may have made the decision before time passed.
            is_too_late = confirmed.alternative.start > trace.length and _ends_with_tick(trace)
            return None if is_too_late else confirmed
    return None


def _ends_with_tick(trace: TraceData) -> bool:
    assert trace.execution is not None
    return any(map(is_tick, trace.execution.steps[-1:]))
