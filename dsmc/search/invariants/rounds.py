"""One start of the learner: the order of sampling, learning, explaining a failure, and confirming."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing, suppress

from dsmc.base.work import measure_work
from dsmc.ir import system as y
from dsmc.reduce.interface import list_names
from dsmc.search.invariants.atoms import Cube, Vocabulary
from dsmc.search.invariants.bounds import Bounds
from dsmc.search.invariants.breaking import StepFinder
from dsmc.search.invariants.budget import (
    NO_INVARIANT,
    DeclinedError,
    describe_unsupported,
    require_within,
    spend,
    stop_after,
)
from dsmc.search.invariants.confirmation import confirm, encode_atoms
from dsmc.search.invariants.encoding import LOOP_ROUNDS, Encoding
from dsmc.search.invariants.learner import IMPRECISE, Learner
from dsmc.search.invariants.preparation import Prepared
from dsmc.search.invariants.sat import Circuit
from dsmc.search.invariants.stated import StatedInvariants
from dsmc.search.invariants.symmetry import list_generators, list_images
from dsmc.search.invariants.task import Attempt, Invariant
from dsmc.search.invariants.walks import OutgrownError, Sampler, Stepper
from dsmc.search.invariants.wording import LemmaWriter
from dsmc.smt.clauses import ClauseSolver
from dsmc.smt.solving import GaveUp
from dsmc.smt.values import Unsupported

#: The steps that are sampled before the first lemma.
FIRST_STEPS = 30_000
#: The share of the budget that the encoding may take, and that of each stage besides the learning.
_ENCODING_SHARE, _STAGE_SHARE = 0.25, 0.15
_AFTER_ALARM = "it depends on the monitor of a guarantee that was not proved"
_FALSE_END = "a random run may violate it, unless a history keeps that run going"
_LONG_LOOP = f"a loop has more than {LOOP_ROUNDS} rounds, or {IMPRECISE}"
_ALARM_STEP = "the monitor of the guarantee raises its alarm"
_RANGE_ERROR = "a random run seems to have a range error"


class AlarmError(Exception):
    """Samples raise the alarms of the monitors of some properties."""

    def __init__(self, names: frozenset[str]) -> None:
        super().__init__()
        self.names = names


class Round:
    """One run of the learner, with fixed monitors and bounds. Raises `AlarmError` and `OutgrownError`."""

    def __init__(
        self, attempt: Attempt, prepared: Prepared, stepper: Stepper, bounds: Bounds
    ) -> None:
        self._attempt, self._task = attempt, attempt.task
        self._prepared, self._bounds, self._error = prepared, bounds, stepper.machine.error
        self._properties = prepared.system.properties
        self._wanted, self._known = self._number(attempt.wanted), self._number(attempt.known)
        self._alarms = self._number(prepared.alarms)
        self._witnesses = self._number(attempt.probes) | {
            n for n in self._wanted if isinstance(self._properties[n], y.Reachable | y.Fires)
        }
        self._guessing = self._task.guessing_share * attempt.work_left
        self._stage_work = _STAGE_SHARE * self._task.guessing_share * self._task.work
        self._vocabulary = Vocabulary(prepared.system.variables, bounds.longest, bounds.ranges)
        self._renamings = list_generators(self._vocabulary, prepared.group)
        self._sampler = Sampler(stepper, self._vocabulary)
        with require_within(attempt.work_left, NO_INVARIANT):
            self._sampler.explore(FIRST_STEPS)
            self._sampler.samples.index()
            self._require_no_alarm(self._sampler.list_decided())
        with require_within(
            _ENCODING_SHARE * self._task.work, "the encoding of the steps is too large"
        ):
            self._encoding = Encoding(prepared.system, bounds.longest, bounds.ranges)
        self._stated = StatedInvariants(self._encoding, prepared.group)

    def _number(self, names: frozenset[str]) -> frozenset[int]:
        return frozenset(n for n, prop in enumerate(self._properties) if prop.name in names)

    def _name(self, numbers: Iterable[int]) -> frozenset[str]:
        return list_names(self._properties[number] for number in numbers)

    def _require_no_alarm(self, decided: set[int]) -> None:
        """An alarm also violates what a guarantee says of quiescent states, but counts only once."""
        if rung := self._alarms & decided:
            invariants = [n for n in rung if isinstance(self._properties[n], y.Invariant)]
            raise AlarmError(self._name(invariants or rung))

    def _list_orbits(self, cubes: Iterable[Cube]) -> list[list[Cube]]:
        return [[one.cube for one in list_images(cube, self._renamings)] for cube in cubes]

    def prove(self) -> tuple[frozenset[str], Invariant]:
        """Return the proved properties and their invariant. Raises `DeclinedError` if there is none."""
        encoding, vocabulary, sampler = self._encoding, self._vocabulary, self._sampler
        with closing(Circuit(len(vocabulary.atoms), sampler.initial[0].row)) as circuit:
            with require_within(self._task.work, NO_INVARIANT):
                learner = Learner(encoding, vocabulary, circuit, sampler, self._renamings)
            try:
                self._learn(learner)
            finally:
                self._record_decided(learner)
        implied, cubes = learner.find_invariant()
        if self._error not in implied:
            raise DeclinedError(self._explain_error(learner))
        return self._confirm(cubes, implied)

    def _learn(self, learner: Learner) -> None:
        """Learn lemmas for the safety properties, and then for the witnesses that no sample shows."""
        learner.give_up(self._sampler.list_decided())
        if self._error in learner.decided or self._attempt.asked <= self._name(learner.decided):
            return
        safety, required = self._wanted - self._witnesses, self._alarms | {self._error}
        began = measure_work()
        self._add_invariants(learner, safety | self._known)
        with require_within(self._task.work, "the encoding of the properties is too large"):
            self._add_properties(learner, safety.difference(learner.lemmas.stated.values()))
        self._consult(learner, max(self._task.solver_work, self._stage_work))
        self._attempt.end += min(self._task.solver_work, measure_work() - began)
        is_finished = learner.learn(required, self._guessing)
        self._require_no_alarm(learner.decided)
        # A sample beyond a bound now only ends a stage, since starting again could lose what is proved.
        with suppress(OutgrownError):
            if not is_finished:
                self._salvage(learner)
            elif self._error not in learner.decided:
                with stop_after(self._stage_work):
                    learner.give_up(self._sampler.list_decided())
                    self._add_properties(learner, self._witnesses)
                    self._consult(learner, self._stage_work)
                    learner.learn(required, self._stage_work)

    def _add_invariants(self, learner: Learner, numbers: frozenset[int]) -> None:
        """Make lemmas of the invariants among some properties, as far as the budget allows."""
        stated = self._stated
        with stop_after(self._task.work):
            for number in sorted(numbers - learner.decided):
                if isinstance(self._properties[number], y.Invariant):
                    with suppress(Unsupported):  # `_add_properties` reports it
                        stated.add(number, is_known=number in self._known)
        for number, condition in stated.conditions.items():
            learner.add_invariant(
                number, condition, stated.breaches[number], _STAGE_SHARE * self._task.work
            )

    def _add_properties(self, learner: Learner, numbers: frozenset[int]) -> None:
        for number in sorted(numbers - learner.decided):
            prop = self._properties[number]
            try:
                learner.add_property(number, self._encoding.list_violations(prop))
            except Unsupported as error:
                if number == self._error:
                    raise
                self._attempt.reasons[prop.name] = describe_unsupported(error)

    def _consult(self, learner: Learner, work: float) -> None:
        """Let Z3, which can add and compare numbers, show what follows from the stated invariants alone."""
        with stop_after(work), suppress(GaveUp):
            learner.consult(self._stated.refute)

    def _consult_with_lemmas(self, learner: Learner, cubes: Sequence[Cube]) -> None:
        solver = ClauseSolver(self._encoding.facts, spend)
        solver.exclude(encode_atoms(self._encoding, self._vocabulary, cubes), cubes)
        for number, condition in self._stated.conditions.items():
            solver.add_premise(number, condition)
        with stop_after(self._stage_work), suppress(GaveUp):
            learner.consult(solver.refute, learner.lemmas.cubes)

    def _salvage(self, learner: Learner) -> None:
        """Explain where the learner is stuck, and try to prove the other properties without those."""
        if self._task.explains:
            learner.settle(self._stage_work)
            orbits = self._list_orbits(learner.lemmas.cubes.values())
            self._consult_with_lemmas(learner, [cube for orbit in orbits for cube in orbit])
        premises = learner.find_premises()
        stuck = {number for number, needed in premises.items() if needed is None}
        if stuck and self._task.explains:
            self._record_lemmas(orbits, is_proved=False)
            finder = StepFinder(learner, self._encoding, self._vocabulary, self._renamings)
            for number in sorted(stuck):
                if step := finder.find(number):
                    reason = _ALARM_STEP if number in self._alarms else step.reason
                    self._attempt.steps[step.prop.name] = step._replace(reason=reason)
        for number in premises.keys() - stuck:
            if blocking := stuck & _close_premises(premises, (number, self._error)):
                self._attempt.blocked[self._properties[number].name] = self._name(blocking)
        if self._error not in stuck:
            learner.drop(stuck)
            learner.lemmas.resume()
            self._consult(learner, self._stage_work)
            learner.learn([self._error], self._stage_work)

    def _confirm(
        self, cubes: Sequence[Cube], implied: frozenset[int]
    ) -> tuple[frozenset[str], Invariant]:
        attempt, prepared, machine = self._attempt, self._prepared, self._sampler.stepper.machine
        try:
            with require_within(
                max(self._task.solver_work, self._task.work),
                "Z3 did not confirm the invariant within the budget",
            ):
                orbits = self._list_orbits(cubes)
                confirm(self._encoding, self._vocabulary, orbits, implied, self._stated)
        except GaveUp as gave_up:
            raise DeclinedError(gave_up.why) from None
        if self._task.explains:
            self._record_lemmas(orbits, is_proved=True)
        attempt.stated = len(implied.intersection(self._stated.conditions) - self._alarms)
        names = self._name(implied - (self._known - self._wanted))
        attempt.reasons = dict.fromkeys(prepared.list_void(names), _AFTER_ALARM) | attempt.reasons
        invariant = Invariant(
            prepared, machine, self._vocabulary, orbits, implied, self._bounds.selections
        )
        return names.difference(attempt.reasons), invariant

    def _record_lemmas(self, orbits: Sequence[Sequence[Cube]], *, is_proved: bool) -> None:
        lemmas = LemmaWriter(self._encoding, self._vocabulary).list_families(
            orbits, is_proved=is_proved
        )
        self._attempt.lemmas |= {one.text: one for one in lemmas}

    def _record_decided(self, learner: Learner) -> None:
        attempt, original = self._attempt, self._attempt.original
        attempt.samples = len(self._sampler.samples.members)
        attempt.tried += learner.tried
        attempt.imprecise = self._name(learner.imprecise - {self._error})
        for number in self._wanted & learner.decided - self._alarms - {self._error}:
            prop = self._properties[number]
            verb = "reach" if number in self._witnesses else "violate"
            is_unsure = original.observers and isinstance(prop, y.AT_REST)
            attempt.reasons[prop.name] = (
                _FALSE_END if is_unsure else f"a random run seems to {verb} it"
            )
            attempt.decided.add(prop.name)
            if (
                number in self._sampler.runs
                and self._prepared.system.variables == original.variables
            ):
                attempt.runs[prop.name] = self._sampler.runs[number]

    def _explain_error(self, learner: Learner) -> str:
        """Return why range errors are not excluded, without which nothing is proved."""
        if self._error in learner.decided:
            self._attempt.decided |= self._name([self._error])
            return _RANGE_ERROR
        if self._error in learner.imprecise:
            return _LONG_LOOP if self._encoding.has_loops else IMPRECISE
        return NO_INVARIANT


def _close_premises(
    premises: Mapping[int, frozenset[int] | None], roots: Sequence[int]
) -> set[int]:
    """Return some properties, and all on which they rest."""
    found = list(roots)
    for number in found:
        found += [one for one in premises.get(number) or () if one not in found]
    return set(found)
