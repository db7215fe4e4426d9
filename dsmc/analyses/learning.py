"""The stage of `dsmc prove` that learns an inductive invariant (see `search.invariants`)."""

from __future__ import annotations

import math
from collections.abc import Mapping

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import enforce, overtime
from dsmc.checker.audit import audit_system
from dsmc.checker.audit.effort import scale_effort
from dsmc.checker.ledger import is_witness, record_invariant
from dsmc.checker.results import Result
from dsmc.checker.run.invariants import find_invariant
from dsmc.checker.strategies.bounded import report_run
from dsmc.checker.verdicts import SAFETY_REFINEMENT
from dsmc.engine.doubts import ReductionError
from dsmc.engine.outcome import Limits, SearchConfig, Verdict
from dsmc.engine.stop import Cause, catch_stop, raise_stop
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.invariants.api import Learnt, Task
from dsmc.search.invariants.breaking import BreakingStep
from dsmc.search.invariants.judging import weigh_property
from dsmc.smt.wording import Lemma
from dsmc.traces.lifting.delays import restore_ticks
from dsmc.traces.model import Trace
from dsmc.traces.unproved import trace_breaking_step

#: The budgets of the learner and of Z3.
WORK = 30.0
_SOLVER_WORK = 200.0
#: Under a time limit, each budget is at most this share of the seconds left.
_TIME_SHARE = 0.5
#: The learner's share of the free memory. That can be large, since k-induction reuses what it frees.
_MEMORY_SHARE = 0.9
#: The states of the search for the shortest run of a property that a sample decides.
_STATES = 20_000
#: The effort of the random runs that look for any such run, if the search and the samples have none.
_RUN_EFFORT = 100_000


class Tuning(Frozen):
    """What the user sets: a factor for the learner's budget, and the seed of its random runs."""

    budget: float = 1.0
    seed: int = 0


DEFAULT_TUNING = Tuning()


class Learning(Frozen):
    """What the stage has found, by property number."""

    #: The proofs, and the counterexamples and witnesses.
    results: Mapping[int, Result] = {}
    #: Why each of the other properties was not proved.
    reasons: Mapping[int, str] = {}
    #: Those that a sample seems to decide, so that no other proof is worth trying.
    sampled: frozenset[int] = frozenset()
    #: The lemmas of the invariant, if there is one, those that were tried, and the sampled states.
    lemmas: int | None = None
    tried: int = 0
    samples: int = 0
    #: The limit or Ctrl-C that ended it, and the defect that has voided its proof.
    stopped: str = ""
    failure: str = ""
    #: The lemmas as text, and a step that breaks each property on which the learner is stuck.
    texts: tuple[Lemma, ...] = ()
    steps: Mapping[int, Trace] = {}

    @property
    def settled(self) -> frozenset[int]:
        """The properties that have a proof or a shortest run."""
        return frozenset(number for number, result in self.results.items() if result.shortest)


def learn(
    job: Job,
    system: y.System,
    wanted: frozenset[int],
    seconds: float | None,
    spent: float,
    *,
    known: frozenset[int] = frozenset(),
    tuning: Tuning = DEFAULT_TUNING,
) -> Learning:
    """Try to prove properties from the `known` invariants. Of the limit of `seconds`, some are `spent`."""
    max_work = math.inf if seconds is None else _TIME_SHARE * (seconds - spent)
    task = Task(
        wanted,
        min(max_work, WORK * max(1.0, tuning.budget)),
        memory_share=_MEMORY_SHARE,
        known=known,
        seed=tuning.seed,
        guessing_share=min(1.0, tuning.budget),
        solver_work=min(max_work, _SOLVER_WORK * max(1.0, tuning.budget)),
        explains=True,
    )
    machine = LeapingMachine(system)
    learning = Learning()  # updated after each stage, so that a limit keeps the earlier results
    try:
        with catch_stop() as caught, enforce(seconds, spent=spent):
            learnt = find_invariant(machine, task)
            learning = _record_proofs(system, learnt)
            steps = {number: _trace_step(job, step) for number, step in learnt.steps.items()}
            learning = replace(learning, texts=learnt.lemmas, steps=steps)
            runs = _find_runs(job, machine, learnt)
            learning = replace(learning, results={**learning.results, **runs})
    except ReductionError as error:
        reasons = dict.fromkeys(wanted, "the proof failed its audit")
        return Learning(reasons=reasons, failure=error.doubt.detail)
    reasons = {**dict.fromkeys(wanted, caught.reason), **learning.reasons}
    return replace(learning, reasons=reasons, stopped=caught.reason)


def _record_proofs(system: y.System, learnt: Learnt) -> Learning:
    """Return the learner's statistics, and a result for each property that its invariant proves."""
    learning = Learning(
        reasons=learnt.reasons, sampled=learnt.decided, tried=learnt.tried, samples=learnt.samples
    )
    if learnt.certificate is None:
        return learning
    results = {}
    for number, proof in record_invariant(learnt.certificate).proofs.items():
        prop = system.properties[number]
        note = f"proved: {proof.note}"
        if y.find_refinement(prop):
            note += f"; {SAFETY_REFINEMENT}"
        verdict = Verdict.VIOLATED if is_witness(prop) else Verdict.HOLDS
        results[number] = Result(prop, verdict, note=note)
    return replace(learning, results=results, lemmas=learnt.certificate.lemmas)


def _trace_step(job: Job, step: BreakingStep) -> Trace:
    return trace_breaking_step(
        step.machine, step.prop, step.run, model=job.name, guess=step.guess, reason=step.reason
    )


def _find_runs(job: Job, machine: PythonMachine, learnt: Learnt) -> dict[int, Result]:
    """Return the results of the properties that samples seem to decide, if a run confirms that."""
    numbers = learnt.decided
    if not numbers:
        return {}

    # Prefer a shortest run from a small search, then the learner's own run, and then a random one.
    states = _STATES // max(weigh_property(machine.system.properties[n]) for n in numbers)
    searched = search(machine, Goal(numbers), SearchConfig(engine="python"), Limits(states))
    if searched.statistics.cause not in (None, Cause.STATE_LIMIT, Cause.UNBOUNDED_CHANNEL):
        raise_stop(searched.statistics.stopped)
    runs = {number: restore_ticks(machine, run) for number, run in learnt.runs.items()}
    runs.update(searched.runs)
    if rest := numbers.difference(runs):
        effort = scale_effort(machine.system) + _RUN_EFFORT
        runs = audit_system(machine, frozenset(), effort, undecided=rest).runs | runs

    with overtime():
        results = {n: report_run(job, machine, n, runs[n]) for n in numbers.intersection(runs)}
    return {n: replace(result, shortest=n in searched.runs) for n, result in results.items()}
