"""One attempt to prove properties of a system: sample, learn an invariant, and let Z3 confirm it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen
from dsmc.base.work import limit_work
from dsmc.ir import system as y
from dsmc.reduce.interface import Goal, list_names
from dsmc.reduce.plan import Reductions
from dsmc.search.invariants.atoms import Cube, Vocabulary
from dsmc.search.invariants.budget import DeclinedError, OutOfWorkError, limit_memory
from dsmc.search.invariants.confirmation import confirm
from dsmc.search.invariants.encoding import Encoding
from dsmc.search.invariants.learner import IMPRECISE, Learner
from dsmc.search.invariants.preparation import MOST_SCALARS, Prepared, choose_bounds, prepare
from dsmc.search.invariants.sat import Circuit
from dsmc.search.invariants.symmetry import list_generators, list_images
from dsmc.search.invariants.walks import Sampler, Stepper
from dsmc.search.result import Confirmed
from dsmc.smt.solving import GaveUp
from dsmc.smt.values import Unsupported, allow_elements
from dsmc.smt.workspace import new_workspace

#: The steps that are sampled before the first lemma.
FIRST_STEPS = 30_000
#: The share of the budget that the encoding may take, and that which witnesses get on top of it.
_ENCODING_SHARE, _WITNESS_SHARE = 0.25, 0.15
_NO_INVARIANT = "the learner's budget ran out"
_NO_MONITOR = "no monitor follows its history"
_UNMONITORED_ERROR = "a history without a monitor may have a range error"
_AFTER_ALARM = "it depends on the monitor of a guarantee that was not proved"
_RANGE_ERROR = "a random run seems to have a range error"


class Task(Frozen):
    """What to prove: that no run decides some safety properties and witnesses, or has a range error."""

    wanted: frozenset[int]
    #: The learner gets this much work, and Z3 as much again.
    work: float
    #: The wanted properties that only test others for vacuity. Like witnesses, they come last.
    probes: frozenset[int] = frozenset()
    #: Of these, only symmetry and monitors are used.
    allowed: Reductions = Reductions()
    #: The attempt is declined beyond this share of the free memory, so that a search can go on.
    memory_share: float = 0.5


class Invariant(NamedTuple):
    """What Z3 has confirmed, for the audit: no state of a prepared system lies in a cube of an orbit."""

    prepared: Prepared
    machine: PythonMachine
    vocabulary: Vocabulary
    orbits: Sequence[Sequence[Cube]]
    #: The properties of the prepared system that it implies.
    implied: frozenset[int]


class Learnt(Frozen):
    """The result of an attempt. Properties have their numbers in the original system."""

    #: Both are missing if nothing was proved.
    certificate: Confirmed | None
    invariant: Invariant | None
    #: Why each of the other properties was not proved.
    reasons: Mapping[int, str]
    #: Those of them that a random run decides, perhaps by the false alarm of a monitor.
    decided: frozenset[int]
    samples: int
    #: The number of lemmas that were guessed.
    tried: int

    @property
    def proved(self) -> frozenset[int]:
        """The properties that no run decides."""
        return self.certificate.properties if self.certificate else frozenset()


def learn_invariant(system: y.System, task: Task) -> Learnt:
    """Try to prove the properties of a task.

    Raises `ReductionError` for a defect in a reduction, and lets limits and Ctrl-C pass.
    """
    properties = system.properties
    numbers = {prop.name: number for number, prop in enumerate(properties)}
    errors = (prop for prop in properties if isinstance(prop, y.NoError))
    asked = list_names(properties[number] for number in task.wanted)
    wanted = asked | list_names(errors)
    probes = list_names(properties[number] for number in task.probes)
    attempt = _Attempt(Goal(wanted, frozenset(), task.allowed, probes=probes), asked, task.work)
    proved, invariant, failure = frozenset[str](), None, _NO_INVARIANT
    try:
        with limit_memory(task.memory_share), enter_workspace():
            proved, invariant = attempt.prove(system)
    except DeclinedError as error:
        failure = error.reason
    certificate = None
    if proved and invariant:
        implied = frozenset(numbers[name] for name in proved)
        certificate = Confirmed(implied, len(invariant.orbits), invariant.prepared.switches)
    return Learnt(
        certificate,
        invariant if certificate else None,
        {numbers[name]: attempt.reasons.get(name, failure) for name in sorted(wanted - proved)},
        frozenset(numbers[name] for name in attempt.decided),
        attempt.samples,
        attempt.tried,
    )


@contextmanager
def enter_workspace() -> Iterator[None]:
    """Give a block its own terms, with room for large channels. Report what has no encoding."""
    try:
        with new_workspace(), allow_elements(MOST_SCALARS):
            yield
    except Unsupported as error:
        raise DeclinedError(_describe_unsupported(error)) from None
    except RecursionError:
        raise DeclinedError("the encoding is nested too deeply") from None


def _describe_unsupported(error: Unsupported) -> str:
    return f"the SMT encoding does not support {error.what}"


@contextmanager
def _require_within(work: float, reason: str) -> Iterator[None]:
    """Decline if a block needs more than some work."""
    try:
        with limit_work(work):
            yield
    except OutOfWorkError:
        raise DeclinedError(reason) from None


class _Attempt:
    """The stages of an attempt, and what they find out even if it fails. Properties are given by name."""

    def __init__(self, goal: Goal, asked: frozenset[str], work: float) -> None:
        self._goal, self._work = goal, work
        #: The properties of the task. The goal adds `no_range_error`, which every proof needs.
        self._asked = asked
        self.reasons: dict[str, str] = {}
        self.decided: set[str] = set()
        self.samples = self.tried = 0

    def prove(self, original: y.System) -> tuple[frozenset[str], Invariant]:
        """Return the proved properties and their invariant. Raises `DeclinedError` if there is none."""
        prepared = prepare(original, self._goal)
        system, machine = prepared.system, PythonMachine(prepared.system)
        kept, error = list_names(system.properties), system.properties[machine.error].name
        self.reasons |= dict.fromkeys(self._goal.undecided - kept, _NO_MONITOR)
        if prepared.lacks_observers:
            self.reasons[error] = _UNMONITORED_ERROR
            if kept & self._goal.undecided <= self._goal.probes | {error}:
                raise DeclinedError(_NO_MONITOR)
        with _require_within(
            _ENCODING_SHARE * self._work, "the encoding of the steps is too large"
        ):
            stepper = Stepper(machine, seed=0)
            if not stepper.initial:
                raise DeclinedError("there is no initial state")
            longest = choose_bounds(stepper)
            encoding = Encoding(system, longest)
        vocabulary = Vocabulary(system.variables, longest)
        renamings = list_generators(vocabulary, prepared.group)
        sampler = Sampler(stepper, vocabulary)
        with closing(Circuit(len(vocabulary.atoms), sampler.initial[0].row)) as circuit:
            with _require_within(self._work, _NO_INVARIANT):
                learner = Learner(encoding, vocabulary, circuit, sampler, renamings)
            self._learn(learner, encoding, sampler)
        implied, cubes = learner.find_invariant()
        if machine.error not in implied:
            if machine.error not in learner.reached:
                raise DeclinedError(
                    IMPRECISE if machine.error in learner.decided else _NO_INVARIANT
                )
            if machine.error not in stepper.violated and (ways := encoding.list_exceedable()):
                raise DeclinedError(", or ".join((*ways, "a step has a range error")))
            self.decided.add(error)
            raise DeclinedError(_RANGE_ERROR)
        try:
            with _require_within(self._work, "Z3 did not confirm the invariant within the budget"):
                orbits = [[one.cube for one in list_images(cube, renamings)] for cube in cubes]
                confirm(encoding, vocabulary, orbits, implied)
        except GaveUp as gave_up:
            raise DeclinedError(gave_up.why) from None
        names = list_names(system.properties[number] for number in implied)
        self.reasons = dict.fromkeys(prepared.list_void(names), _AFTER_ALARM) | self.reasons
        invariant = Invariant(prepared, machine, vocabulary, orbits, implied)
        return names.difference(self.reasons), invariant

    def _learn(self, learner: Learner, encoding: Encoding, sampler: Sampler) -> None:
        """Learn lemmas for the safety properties, and then for the witnesses that no sample shows."""
        properties, error = encoding.system.properties, sampler.stepper.machine.error
        wanted = {n: prop for n, prop in enumerate(properties) if prop.name in self._goal.undecided}
        witnesses = [
            number
            for number, prop in wanted.items()
            if isinstance(prop, y.Reachable | y.Fires) or prop.name in self._goal.probes
        ]
        others = [number for number in wanted if number not in witnesses]
        try:
            with suppress(OutOfWorkError):
                with limit_work(self._work):
                    sampler.explore(FIRST_STEPS)
                    self._add_properties(learner, encoding, sampler, others)
                    if self._asked <= list_names(properties[n] for n in learner.decided):
                        return
                    learner.learn(error)
                with limit_work(_WITNESS_SHARE * self._work):
                    self._add_properties(learner, encoding, sampler, witnesses)
                    learner.learn(error)
        finally:
            self.samples, self.tried = len(sampler.samples.members), learner.tried
            self.decided = {wanted[n].name for n in wanted.keys() & learner.reached - {error}}
            for number in wanted.keys() & learner.decided - {error}:
                verb = "reach" if number in witnesses else "violate"
                is_reached = number in learner.reached
                reason = f"a random run seems to {verb} it" if is_reached else IMPRECISE
                self.reasons[wanted[number].name] = reason

    def _add_properties(
        self, learner: Learner, encoding: Encoding, sampler: Sampler, numbers: Sequence[int]
    ) -> None:
        sampler.samples.index()
        learner.give_up(sampler.list_decided())
        for number in numbers:
            prop = encoding.system.properties[number]
            try:
                if number not in learner.decided:
                    learner.add_property(number, encoding.list_violations(prop))
            except Unsupported as error:
                if isinstance(prop, y.NoError):
                    raise
                self.reasons[prop.name] = _describe_unsupported(error)
