"""Proofs of a job: what holds in every reachable state, without looking at these states."""

from __future__ import annotations

from functools import partial

from dsmc.analyses.learning import Learning, learn
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import overtime
from dsmc.checker.api import compile_job
from dsmc.checker.audit import audit_system
from dsmc.checker.audit.effort import scale_effort
from dsmc.checker.audit.values import narrow_choices
from dsmc.checker.earlier_counts import accept_earlier_counts
from dsmc.checker.expectations import compare_verdicts, list_pins, refuse_unknown, unexpected
from dsmc.checker.ledger import match_properties
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Result, Surprise, refuse_no_start
from dsmc.checker.run.incidents import warn_of_proof
from dsmc.checker.strategies.bounded import (
    add_observed,
    asked,
    deepened,
    drop_observers,
    follower,
    refusal,
    report_run,
    run_of,
    told,
)
from dsmc.checker.tolerance.pins import add_pins
from dsmc.checker.unused import TIME_AND_MEMORY, list_unused
from dsmc.checker.verdicts import SAFETY_REFINEMENT
from dsmc.engine.judge import expand, is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Limits, Run, Statistics, Verdict
from dsmc.engine.sampling import list_nearest
from dsmc.engine.stop import INTERRUPTED, catch_stop, cause_of
from dsmc.engine.time_left import TimeLeft
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectAll, Expectation, ExpectProperty
from dsmc.frontend.variants import JobVariant
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.system import Property, System
from dsmc.ir.width import most_choices
from dsmc.smt.candidates import Candidate, guessed
from dsmc.smt.proving import Proven, Prover
from dsmc.smt.solving import Clock
from dsmc.smt.values import Unsupported
from dsmc.traces.model import Trace
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.unproved import unproved

#: So many states are looked at for candidates, and so many candidates are tried.
_SAMPLE = 400
_MOST_CANDIDATES = 3_000
#: With more choices in one step than this, no states are looked at.
_MOST_CHOICES = 100_000
_ERRORS = "proved, but only for runs without a range error"


class Proof(Frozen):
    """What was proved of a job. `sample` states were looked at for `candidates`; `left_out` of these were
    too many to be tried.
    """

    job: Job
    system: System
    results: tuple[Result, ...]
    k: int
    sample: int
    candidates: int
    left_out: int
    seconds: float
    surprises: tuple[Surprise, ...]
    interrupted: bool = False
    warnings: tuple[Diagnostic, ...] = ()
    #: The expectations about one property that were confirmed or refuted in full.
    decided: tuple[Expectation, ...] = ()
    #: The size of the learnt invariant, if a result rests on one.
    lemmas: int | None = None

    @property
    def unused(self) -> tuple[str, ...]:
        """The kinds of lines of the model that play no part in a proof."""
        compared = (ExpectAll, ExpectProperty)
        return list_unused(self.job, TIME_AND_MEMORY, compared, decided=self.decided)


def prove(
    job: Job, properties: tuple[str, ...] = (), most: int = 3, seconds: float | None = None
) -> Proof:
    """Try to prove the properties of a job, by a learnt invariant or by k-induction with k up to the most.

    Raises `Mistakes`.
    """
    system = compile_job(job, properties)
    refuse_unknown(job, system, properties)
    seconds_left = TimeLeft(seconds)
    proof = _prove_system(job, system, most, seconds)
    options = Options(limits=Limits(seconds=seconds).with_left(seconds_left()))
    pinned = add_pins(_as_report(proof), options, partial(_prove_variant, most), None)
    proof = _compare(replace(proof, interrupted=pinned.interrupted), pinned.surprises)
    if proof.interrupted:
        return proof
    options = replace(options, limits=options.limits.with_left(seconds_left()))
    unmet, _, interrupted = accept_earlier_counts(job, proof.surprises, options)
    return replace(proof, surprises=unmet, interrupted=interrupted)


def _compare(proof: Proof, of_pins: tuple[Surprise, ...]) -> Proof:
    """Add the unmet expectations. A tolerance or a length that stays undecided is only unused."""
    job, results = proof.job, proof.results
    of_verdicts, of_lines = compare_verdicts(job, results), unexpected(job, results)
    unknown_verdicts = {one.property for one in of_verdicts if one.unknown}
    surprises = [one for one in of_lines if not one.unknown or one.property in unknown_verdicts]
    surprises += [one for one in of_pins if not one.unknown]
    lines = [one for one in job.expectations if isinstance(one, ExpectProperty)]
    decided: list[Expectation] = []
    for expectations, unmet in ((lines, of_lines), (list_pins(job), of_pins)):
        names = {result.name for result in results} - {s.property for s in unmet if s.unknown}
        decided += [one for one in expectations if one.name in names]
    return replace(proof, surprises=tuple(surprises), decided=tuple(decided))


def _prove_variant(most: int, variant: JobVariant, options: Options, *_: object) -> Report:
    """Stand in for the check of one fault budget of a `tolerates` expectation."""
    return _as_report(_prove_system(variant.job, variant.system, most, options.limits.seconds))


def _as_report(proof: Proof) -> Report:
    statistics = Statistics(0, 0, 0, 0, 0, proof.seconds, complete=False)
    return Report(
        proof.job, proof.system, proof.results, statistics, (), interrupted=proof.interrupted
    )


def _prove_system(job: Job, whole: System, most: int, seconds: float | None) -> Proof:
    """Try to prove the properties of a system, without comparing the job's expectations.

    Plain induction comes first, then a learnt invariant, and for what is left k-induction with candidates.
    """
    clock = Clock(seconds)
    system = drop_observers(job, whole)
    machine = PythonMachine(system)
    numbers = match_properties(system.properties, whole.properties)
    prover = _induce(system, [], clock, 1)
    learning = Learning()
    if not _is_stopped(prover, clock, seconds):
        settled = {*prover.base.found, *(prover.proved if machine.error in prover.proved else ())}
        settled -= set() if system is whole else {machine.error}  # an observer may have one
        safety = {n for n, prop in enumerate(whole.properties) if not isinstance(prop, y.APART)}
        if wanted := frozenset(safety - {numbers[n] for n in settled}):
            learning = learn(job, whole, wanted, seconds, clock.gone)
            prover.stopped = learning.stopped or prover.stopped
    is_error_free = learning.lemmas is not None  # of the system without observers
    rest = {numbers[n] for n in prover.open_ if n != machine.error or not is_error_free}
    rest -= {n for n, result in learning.results.items() if result.shortest}
    sample, guesses, left_out = list[State](), list[Candidate](), 0
    if rest and not _is_stopped(prover, clock, seconds):
        if rest <= learning.sampled:  # the base case may find shorter runs
            prover.stopped = deepened(prover.base, most - 1)
        else:
            sample = _sampled(machine) if most_choices(system) <= _MOST_CHOICES else []
            guesses, left_out = _guessed(machine, sample)
            first, prover = prover, _induce(system, guesses, clock, most)
            prover.proved |= first.proved
            prover.base.found |= first.base.found
    is_error_free |= machine.error in prover.proved
    audit = _Auditor(machine, prover, len(sample) + len(guesses), is_error_free=is_error_free)
    teller = _Teller(job, machine, prover, audit, is_error_free=is_error_free)
    with overtime():
        results = tuple(teller.result(number) for number in range(len(system.properties)))
    results = add_observed(whole, system, results, "not proved: ")
    induced = {numbers[n] for n in asked(system) if n != machine.error or system is whole}
    return Proof(
        job,
        whole,
        tuple(
            _add_learnt(one, n, learning, is_induced=n in induced) for n, one in enumerate(results)
        ),
        prover.k,
        len(sample) + learning.samples,
        len(guesses) + learning.tried,
        left_out,
        clock.gone,
        surprises=(),
        interrupted=prover.stopped == INTERRUPTED,
        warnings=tuple(map(warn_of_proof, filter(None, (audit.failure, learning.failure)))),
        lemmas=learning.lemmas,
    )


def _induce(system: System, guesses: list[Candidate], clock: Clock, most: int) -> Prover:
    """Try k-induction for each k up to the most. Raises `Mistakes` if there is no initial state."""
    wanted = asked(system)
    prover = Prover(system, wanted, guesses, clock)
    if wanted:
        with catch_stop() as caught:
            prover.prove(most)
        if caught.reason:  # finished proofs stay valid
            prover.stopped = caught.reason
        started = prover.base.started or prover.base.depth < 0
        refuse_no_start(started, dict.fromkeys(prover.base.found, Run(())))
    return prover


def _is_stopped(prover: Prover, clock: Clock, seconds: float | None) -> bool:
    """Return whether a limit or Ctrl-C leaves no room for another stage."""
    return cause_of(prover.stopped) is not None or (seconds is not None and clock.gone >= seconds)


def _add_learnt(result: Result, number: int, learning: Learning, *, is_induced: bool) -> Result:
    """Return the better of k-induction's result and the learner's. If both failed, give their reasons."""
    is_unknown = result.verdict is Verdict.UNKNOWN
    if number in learning.results and (is_unknown or not result.shortest):
        return learning.results[number]
    if not is_unknown:
        return result
    if not (reason := learning.reasons.get(number)) or result.note == _ERRORS:
        return result
    if number in learning.sampled:
        return Result(result.prop, Verdict.UNKNOWN, note=f"not proved: {reason}; try `dsmc check`")
    if cause_of(reason) or not is_induced:
        return Result(result.prop, Verdict.UNKNOWN, note=f"not proved: {reason}")
    return replace(result, note=f"{result.note}; no invariant was learnt, because {reason}")


# ---------------------------------------------------------------- the audit


class _Auditor:
    """Audits the proofs, if any would be reported: the `runs` found by its `machine`, and why the proofs
    are void, if they are (`failure`). `work` is the number of sampled states and candidates.
    """

    def __init__(
        self, machine: PythonMachine, prover: Prover, work: int, *, is_error_free: bool
    ) -> None:
        system = machine.system
        self.machine = machine
        self.runs: dict[int, Run] = {}
        self.failure = ""
        if not (is_error_free and prover.proved):
            return
        steps = scale_effort(system) + prover.k * work
        with catch_stop() as caught:
            with overtime():  # the proofs would be lost without it
                if most_choices(system) > _MOST_CHOICES:
                    self.machine = PythonMachine(narrow_choices(system))
                audit = audit_system(
                    self.machine,
                    frozenset(prover.proved),
                    steps,
                    encoded=system,
                    undecided=frozenset(prover.open_),
                )
            self.runs, self.failure = audit.runs, audit.failure
        if caught.reason:
            prover.stopped, prover.proved = caught.reason, {}


# ---------------------------------------------------------------- candidates


def _guessed(machine: PythonMachine, sample: list[State]) -> tuple[list[Candidate], int]:
    try:
        values = [machine.decode(state) for state in sample]
        return guessed(machine.system, values, _MOST_CANDIDATES)
    except Unsupported:
        return [], 0  # the steps have no formula either, which is said


def _sampled(machine: PythonMachine) -> list[State]:
    """The first reachable states, level by level."""

    def list_successors(state: State) -> list[State]:
        return expand(machine, state).successors if is_within(machine, state) else []

    return list_nearest(machine.initial()[0], list_successors, _SAMPLE)[:_SAMPLE]


# ---------------------------------------------------------------- what is told


class _Teller:
    def __init__(
        self,
        job: Job,
        machine: PythonMachine,
        prover: Prover,
        audit: _Auditor,
        *,
        is_error_free: bool,
    ) -> None:
        self._is_error_free = is_error_free
        self._audit = audit
        self._job = job
        self._machine = machine
        self._prover = prover

    def result(self, number: int) -> Result:
        """What is known of a property."""
        prop = self._machine.system.properties[number]
        if number in self._prover.base.found:
            return told(self._job, self._machine, number, self._prover.base)
        if run := self._audit.runs.get(number):
            return replace(report_run(self._job, self._audit.machine, number, run), shortest=False)
        proven = self._prover.proved.get(number)
        if proven and self._audit.failure:
            return Result(prop, Verdict.UNKNOWN, note="not proved: the proof failed its audit")
        if proven is None:
            return Result(
                prop,
                Verdict.UNKNOWN,
                None,
                self._counterexample(prop, number),
                self._why(prop, number),
            )
        if not self._is_error_free:
            return Result(prop, Verdict.UNKNOWN, note=_ERRORS)
        never = isinstance(prop, y.Reachable | y.Fires)
        note = _how(proven) + f"; {SAFETY_REFINEMENT}" * bool(y.find_refinement(prop))
        return Result(prop, Verdict.VIOLATED if never else Verdict.HOLDS, note=note)

    def _why(self, prop: Property, number: int) -> str:
        prover = self._prover
        what = prover.refused.get(number) or prover.base.refused.get(number)
        if what:
            return f"not proved: no SMT encoding for {what}"
        why = refusal(self._machine.system, prop) or prover.stopped
        return f"not proved: {why or f'not k-inductive up to k = {prover.k}'}"

    def _counterexample(self, prop: Property, number: int) -> Trace | None:
        """A counterexample to induction, if the reference takes its steps."""
        found = self._prover.refuted.get(number)
        if found is None or isinstance(prop, y.Reachable | y.Fires):
            return None
        machine = follower(self._machine, found)
        run, usual = run_of(machine, found), machine.encode(self._usual())
        spec, model = machine.system.title, self._job.name
        try:
            return unproved(machine, prop, run, usual, spec=spec, model=model)
        except ReplayError:
            return None  # a range error cuts off the step

    def _usual(self) -> dict[str, object]:
        return {of.name: t.default(of.type) for of in self._machine.system.variables}


def _how(proven: Proven) -> str:
    helpers = proven.helpers
    with_ = f", with {helpers} auxiliary invariant{'s' * (helpers != 1)}" if helpers else ""
    return f"proved, k = {proven.k}{with_}"
