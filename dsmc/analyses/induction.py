"""The method of `dsmc prove` that uses k-induction, with candidates for auxiliary invariants."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import enforce, overtime
from dsmc.base.work import measure_work
from dsmc.checker.audit import audit_system
from dsmc.checker.audit.effort import scale_effort
from dsmc.checker.audit.values import narrow_choices
from dsmc.checker.ledger import is_witness, match_properties
from dsmc.checker.results import Result, refuse_no_start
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
from dsmc.checker.verdicts import SAFETY_REFINEMENT
from dsmc.engine.judge import expand, is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run, Verdict
from dsmc.engine.sampling import list_nearest
from dsmc.engine.stop import catch_stop
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.show import show
from dsmc.ir.width import most_choices
from dsmc.reduce.delays.leaping import add_leaps, has_long_waits
from dsmc.search.invariants.preparation import find_step_symmetry
from dsmc.search.invariants.symmetry import list_name_generators
from dsmc.smt import scalar as sc
from dsmc.smt.bounded import Bounded, Found
from dsmc.smt.candidates import Between, Candidate, Never, NeverMore, guessed, holds
from dsmc.smt.features import View, Views
from dsmc.smt.proving import Proven, Prover
from dsmc.smt.solving import Clock, GaveUp, Solver
from dsmc.smt.steps import Steps
from dsmc.smt.values import Fresh, Unsupported
from dsmc.smt.wording import Glossary, Lemma, Phrase, build_lemma
from dsmc.smt.workspace import new_workspace
from dsmc.traces.model import Trace
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.unproved import unproved

#: The most states from which candidates are guessed, and the most candidates.
_SAMPLE = 400
_MOST_CANDIDATES = 3_000
#: With more choices in one step, no states are sampled, and random runs take only some choices.
_MOST_CHOICES = 100_000
#: The work for one candidate, besides that of its terms and of Z3.
_CANDIDATE_WORK = 1e-3
#: An attempt with a budget also ends after this share of the remaining time.
_TIME_SHARE = 0.25


class Inductions:
    """The attempts at k-induction for one system, and what they have found together.

    Z3 gets the system without its observers, which has other property numbers. Those stay private:
    every public member uses the numbers of the `whole` system.

    Each attempt is a phase of its own (`enforce`), so a limit ends it and keeps the earlier findings.
    """

    def __init__(self, job: Job, whole: y.System, clock: Clock) -> None:
        self._job = job
        self._whole = whole
        self._clock = clock
        self._system = drop_observers(job, whole)
        self._in_whole = match_properties(self._system.properties, whole.properties)
        self._machine: PythonMachine = LeapingMachine(self._system)
        self._audited: PythonMachine = self._machine
        self._wanted = asked(self._system)
        self._proofs: dict[int, Proven] = {}
        #: For each property that a run decides, the base case that found it, or the audit's run.
        self._base_cases: dict[int, Bounded] = {}
        self._random_runs: dict[int, Run] = {}
        #: The last counterexample to induction of a property, and the part of it that has no encoding.
        self._counterexamples: dict[int, Found] = {}
        self._unsupported: dict[int, str] = {}
        self._is_error_free = False
        #: The invariants that another method has proved, and the candidates that proofs rest on.
        self._known: list[int] = []
        self._helpers: dict[Candidate, None] = {}
        self.candidates: list[Candidate] = []
        #: The largest k that was tried, the sampled states, and the candidates beyond the limit.
        self.k = self.samples = self.left_out = 0
        #: Why the last attempt ended early, and why the proofs failed their audit.
        self.stopped = self.failure = ""

    @property
    def supported(self) -> frozenset[int]:
        """The properties that k-induction can prove. An observer may have a range error of its own."""
        lacks_observers = self._system is not self._whole
        numbers = self._wanted - {self._machine.error} if lacks_observers else self._wanted
        return self._renumber(numbers)

    @property
    def proved(self) -> frozenset[int]:
        """The properties that no run decides. No proof counts until range errors are excluded."""
        is_valid = self._is_error_free and not self.failure
        return self._renumber(self._proofs if is_valid else ()) & self.supported

    @property
    def invariants(self) -> frozenset[int]:
        """The invariants that are true until the first range error. Another method may assume them."""
        return self._renumber(filter(self._is_invariant, self._proofs))

    def _is_invariant(self, number: int) -> bool:
        return isinstance(self._system.properties[number], y.Invariant)

    @property
    def reached(self) -> frozenset[int]:
        """The properties that a run decides."""
        return self._renumber((*self._base_cases, *self._random_runs))

    @property
    def undecided(self) -> frozenset[int]:
        """The properties for which another attempt may help."""
        return self._renumber(self._list_undecided())

    def _list_undecided(self) -> frozenset[int]:
        rest = self._wanted.difference(self._proofs, self._base_cases, self._unsupported)
        return rest - {self._machine.error} if self._is_error_free else rest

    def _renumber(self, numbers: Iterable[int]) -> frozenset[int]:
        return frozenset(self._in_whole[number] for number in numbers)

    def exclude_range_errors(self) -> None:
        """Record that another method has proved that no step has a range error."""
        self._is_error_free = True

    def assume(self, proved: Collection[int]) -> None:
        """Use the invariants among some properties that another method has proved."""
        numbers = (n for n in sorted(self._wanted) if self._in_whole[n] in proved)
        self._known = list(filter(self._is_invariant, numbers))

    # ------------------------------------------------------------ attempts

    @new_workspace()
    def try_plain(self, work: float | None = None) -> None:
        """Try induction with k = 1 and no candidates. Raises `Mistakes` if there is no initial state."""
        if self._wanted:
            clock = self._clock if work is None else _Budget(self._clock, work, spent=0)
            self._attempt(candidates=[], max_k=1, clock=clock)

    @new_workspace()
    def try_candidates(self, max_k: int, work: float | None = None) -> None:
        """Try k-induction with candidates for each k up to `max_k`, within a budget if there is one."""
        with catch_stop(self._record_stop), enforce():
            if not self.samples and most_choices(self._system) <= _MOST_CHOICES:
                sample = sample_states(self._machine)
                self.candidates, self.left_out = guess_candidates(self._machine, sample)
                self.samples = len(sample)
            spent = _CANDIDATE_WORK * len(self.candidates)
            clock = self._clock if work is None else _Budget(self._clock, work, spent)
            self._attempt(self.candidates, max_k, clock)

    @new_workspace()
    def try_base_cases(self, max_k: int) -> None:
        """Look only for the runs that k-induction would find for each k up to `max_k`."""
        base = Bounded(self._system, self._wanted, Solver(self._clock))
        with catch_stop(self._record_stop), enforce():
            self.stopped = deepened(base, max_k - 1)
        self._record_base(base)

    def _attempt(self, candidates: Sequence[Candidate], max_k: int, clock: Clock) -> None:
        """Run the prover once, and add its findings to those of earlier attempts."""
        goals = self._wanted.difference(self._known)
        prover = Prover(self._system, goals, candidates, clock, self._known)
        with catch_stop() as caught, enforce():  # finished proofs stay valid
            prover.prove(max_k)
        self.stopped = caught.reason or prover.stopped
        self.k = max(self.k, prover.k)
        self._record_base(prover.base)

        new_proofs = [
            proof for number, proof in prover.proved.items() if number not in self._proofs
        ]
        if any(proof.helpers for proof in new_proofs):
            self._helpers |= dict.fromkeys(prover.helpers)
        self._proofs = prover.proved | self._proofs
        self._counterexamples |= prover.refuted
        self._unsupported |= prover.refused
        self._is_error_free |= self._machine.error in prover.proved

    def _record_base(self, base: Bounded) -> None:
        refuse_no_start(base.started or base.depth < 0, dict.fromkeys(base.found, Run(())))
        self._base_cases |= dict.fromkeys(base.found, base)
        self._unsupported |= base.refused

    def _record_stop(self, stop: str) -> None:
        self.stopped = stop

    def audit(self) -> None:
        """Test the proofs on random runs, after the last attempt. A limit or Ctrl-C discards them."""
        if not (self._is_error_free and self._proofs):
            return
        steps = scale_effort(self._system) + self.k * (self.samples + len(self.candidates))
        with catch_stop(self._record_stop) as caught, overtime(), enforce():
            self._audited = narrow_machine(self._machine)
            audit = audit_system(
                self._audited,
                frozenset(self._proofs),
                steps,
                encoded=self._system,
                undecided=self._list_undecided(),
            )
            self._random_runs = audit.runs
            self.failure = audit.failure
        if caught.reason:
            self._proofs = {}

    # ------------------------------------------------------------ results

    @overtime()
    def list_results(self) -> tuple[Result, ...]:
        """Return a result for each property, after the audit."""
        results = tuple(map(self._build_result, range(len(self._system.properties))))
        return add_observed(self._whole, self._system, results, "not proved: ")

    @overtime()
    def list_lemmas(self) -> list[Lemma]:
        """Return the auxiliary invariants of the proofs."""
        if not self._helpers or not self.proved:
            return []
        return write_candidates(self._system, self._helpers)

    def _build_result(self, number: int) -> Result:
        """Report a run that decides a property, or else its proof, or else why it is unknown."""
        prop = self._system.properties[number]
        if number in self._base_cases:
            return told(self._job, self._machine, number, self._base_cases[number])
        if run := self._random_runs.get(number):
            return replace(report_run(self._job, self._audited, number, run), shortest=False)
        if number not in self._proofs:
            note = f"not proved: {self._explain_failure(number)}"
            return Result(prop, Verdict.UNKNOWN, trace=self._replay_failure(number), note=note)
        if self.failure:
            return Result(prop, Verdict.UNKNOWN, note="not proved: the proof failed its audit")
        if not self._is_error_free:
            return Result(prop, Verdict.UNKNOWN, note=describe_partial_proof(prop))
        verdict = Verdict.VIOLATED if is_witness(prop) else Verdict.HOLDS
        return Result(prop, verdict, note=_describe_proof(prop, self._proofs[number]))

    def _explain_failure(self, number: int) -> str:
        if what := self._unsupported.get(number):
            return f"no SMT encoding for {what}"
        refused = refusal(self._system, self._system.properties[number])
        return refused or self.stopped or f"not k-inductive up to k = {self.k}"

    def _replay_failure(self, number: int) -> Trace | None:
        """Return a counterexample to induction, if the reference engine takes its steps."""
        prop = self._system.properties[number]
        counterexample = self._counterexamples.get(number)
        if counterexample is None or is_witness(prop):
            return None
        machine = follower(self._machine, counterexample)
        default_state = machine.encode({v.name: t.default(v.type) for v in self._system.variables})
        run = run_of(machine, counterexample)
        try:
            return unproved(
                machine, prop, run, default_state, spec=machine.system.title, model=self._job.name
            )
        except ReplayError:
            return None  # a range error cuts off the step


class _Budget(Clock):
    """A clock that runs out after some `work`, of which a part is `spent`."""

    def __init__(self, outer: Clock, work: float, spent: float) -> None:
        super().__init__()
        self._outer = outer
        self._end = measure_work() + work - spent

    def limit_work(self, work: float) -> float:
        return max(_CANDIDATE_WORK, min(work or math.inf, self._end - measure_work()))

    def left(self) -> float | None:
        """Return the seconds left of this attempt's share of the time limit. Raises `GaveUp`."""
        seconds = self._outer.left()
        if seconds:
            available_at_start = self.gone + seconds
            seconds = _TIME_SHARE * available_at_start - self.gone
        is_out_of_time = seconds is not None and seconds <= 0
        if is_out_of_time or measure_work() >= self._end:
            raise GaveUp("the budget of k-induction ran out")
        return seconds


def describe_partial_proof(prop: y.Property) -> str:
    """Return the note for a proof that does not count, because a range error may cut off some runs."""
    if is_witness(prop):
        return "no run without a range error reaches it"
    return "proved, but only for runs without a range error"


def _describe_proof(prop: y.Property, proof: Proven) -> str:
    note = f"proved, k = {proof.k}"
    if proof.helpers:
        noun = "invariant" if proof.helpers == 1 else "invariants"
        note += f", with {proof.helpers} auxiliary {noun}"
    return f"{note}; {SAFETY_REFINEMENT}" if y.find_refinement(prop) else note


def narrow_machine(machine: PythonMachine) -> PythonMachine:
    """Return a machine for random runs. If a step has too many choices, it takes only some."""
    is_wide = most_choices(machine.system) > _MOST_CHOICES
    return LeapingMachine(narrow_choices(machine.system)) if is_wide else machine


def sample_states(machine: PythonMachine) -> list[State]:
    """Return the first reachable states, breadth-first. A long wait takes only a few levels."""
    if has_long_waits(machine.system):
        machine = machine.for_system(add_leaps(machine.system))

    def list_successors(state: State) -> list[State]:
        return expand(machine, state).successors if is_within(machine, state) else []

    starts, _ = machine.initial()
    return list_nearest(starts, list_successors, _SAMPLE)[:_SAMPLE]


def guess_candidates(machine: PythonMachine, sample: list[State]) -> tuple[list[Candidate], int]:
    """Return conditions that are true in some states, and how many more were left out."""
    try:
        return guessed(machine.system, list(map(machine.decode, sample)), _MOST_CANDIDATES)
    except Unsupported:
        return [], 0  # the steps have no encoding either, which the results say


# ---------------------------------------------------------------- candidate lemmas
# Writes the auxiliary invariants of k-induction in the terms of the spec, once for each symmetric family.

_NUMBERED_NAME = re.compile(r"[A-Za-z_][\w.]*?\.\d+")


@new_workspace()
def write_candidates(system: y.System, candidates: Iterable[Candidate]) -> list[Lemma]:
    """Return the families of some proved candidates, apart from those that the types imply."""
    state = Steps(system, Fresh()).any_state("")
    view = Views(system).of(state)
    glossary = Glossary(system.variables, state)
    # A candidate is identified by the texts of its phrases, which a renaming turns into another's.
    ungrouped = {}
    for candidate in candidates:
        if holds(candidate, view) is not True:
            phrases = _list_excluded(candidate, view, glossary)
            ungrouped[frozenset(phrase.text for phrase in phrases)] = phrases

    renamings = list(_list_renamings(system))
    lemmas = []
    while ungrouped:
        first = next(iter(ungrouped))
        phrases = ungrouped.pop(first)
        family = [first]
        for member in family:  # the list grows until it is closed under the renamings
            for renaming in renamings:
                image = _rename(member, renaming)
                if ungrouped.pop(image, None):
                    family.append(image)
        lemmas.append(build_lemma(phrases, len(family)))
    return lemmas


def _list_renamings(system: y.System) -> Iterator[dict[str, str]]:
    """Yield the generators of a system's symmetry, as maps between names such as `Node.1`."""
    for permutation in list_name_generators(find_step_symmetry(system).group):
        yield {
            show(name_type, old): show(name_type, new)
            for name_type, order in permutation.items()
            for old, new in enumerate(order)
        }


def _rename(texts: frozenset[str], names: Mapping[str, str]) -> frozenset[str]:
    return frozenset(_NUMBERED_NAME.sub(lambda m: names.get(m[0], m[0]), text) for text in texts)


def _list_excluded(candidate: Candidate, view: View, glossary: Glossary) -> list[Phrase]:
    """Return the conditions of which a candidate says that they are never true together."""
    match candidate:
        case Never(literals):
            truths = (sc.same(view.conditions[n], is_true) for n, is_true in literals)
            return [phrase for truth in truths for phrase in glossary.list_phrases(truth)]
        case Between(number, low, high):
            places = [glossary.locate_number(view.numbers[number])]
            text = f"{places[0].text} in {low}..{high}"
        case NeverMore(less, more):
            places = [glossary.locate_number(view.numbers[n]) for n in (less, more)]
            text = " <= ".join(place.text for place in places)
    return [Phrase(f"not ({text})", text, places=tuple(places))]
