"""Lineage-driven search of a job: synchronous rounds, with the faults that could break a good run."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.enumeration import may_enumerate
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached, no_overtime, overtime
from dsmc.base.plurals import many
from dsmc.base.source import NOWHERE
from dsmc.checker.expectations import compare_sampled, refuse_unknown
from dsmc.checker.fault_analysis import Answer, needs
from dsmc.checker.inputs.unused import TIME_AND_MEMORY, describe_unused, list_unused
from dsmc.checker.nested import CheckContext
from dsmc.checker.options import Options, Report
from dsmc.checker.plan.variants import MOST_ALIKE
from dsmc.checker.results import Result, Surprise, refuse_no_start
from dsmc.checker.run.announcing import Listener
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import decide_with_fewer_faults
from dsmc.checker.strategies.lineage.judging import is_judged
from dsmc.checker.strategies.lineage.schedule import Schedule
from dsmc.checker.strategies.lineage.search import Found, Search
from dsmc.checker.verdicts import judge_run, judge_unexplained
from dsmc.engine.outcome import Engine, Rounds, Run, Statistics, Verdict
from dsmc.engine.stop import Cause, catch_stop
from dsmc.frontend.compile import compile_job, unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.readings import find_all_readings
from dsmc.frontend.typecheck.models import ExpectAll, ExpectClass, ExpectProperty, ExpectTolerance
from dsmc.frontend.variants import JobVariant
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import find_observed_channels, find_renumbered_channels
from dsmc.ir.expr import TRUE
from dsmc.ir.faults import FAULTS, Trait, list_faults
from dsmc.ir.history import STUCK
from dsmc.ir.system import System
from dsmc.ir.width import list_wide_choices
from dsmc.smt.solving import Clock, GaveUp
from dsmc.traces.minimal import minimise_in_time

#: What is known when no set of faults is left.
NONE = "no counterexample"
_NOT_JUDGED = "lineage-driven search cannot decide it"


def check(
    job: Job,
    options: Options,
    announce: Listener = lambda _: None,
    on_compiled: Callable[[y.System], None] = lambda _: None,
) -> Report:
    """Look for faults that break a property in the synchronous model. Nothing *holds*.

    Raises `Mistakes`.
    """
    system = compile_job(job, options.properties, MOST_ALIKE)
    refuse_unknown(job, system, options.properties)
    on_compiled(system)
    _refuse(system, options.properties)
    machine = LeapingMachine(system)
    initial, violated = machine.initial()
    refuse_no_start(len(initial), {number: Run(()) for number in violated})
    return _Checking(job, options, machine).report(announce)


# ---------------------------------------------------------------- what is refused


def _refuse(system: System, chosen: tuple[str, ...]) -> None:
    """Raises `Mistakes` for what lineage-driven search cannot decide."""
    known = [p.name for p in system.properties if is_judged(p)]
    why = _unfit(system)
    problems = [_problem(f"lineage-driven search does not support {why}")] if why else [
        _problem(f"lineage-driven search cannot decide `{name}`") for name in chosen if name not in known
    ]  # fmt: skip
    if not problems and not known:
        problems = [_problem("the spec has no property that lineage-driven search can decide")]
    if problems:
        raise Mistakes(tuple(problems))


def _unfit(system: System) -> str:
    """What of a spec has no meaning in runs of rounds."""
    marks = (st for a in system.actions for st in s.find_all(a.body, s.Mark))
    told = (*(m.kind for m in marks), *(a.origin.fault for a in system.actions))
    unsupported = FAULTS.keys() - list_faults(Trait.IN_ROUNDS)
    unknown = next((name for name in told if name in unsupported), "")
    if unknown:
        return f"fault `{unknown}`"
    if any(action.origin.component_fault for action in system.actions):
        return "faults of components"
    if y.Purpose.DETECTOR.select(system.variables):
        return "failure detectors"
    if system.watched and system.within == TRUE:
        return "bounded delay or guards that read `network`"
    if system.within != TRUE:
        return "`explore while`"
    if find_observed_channels(system):
        return "properties that read `network`"
    if find_renumbered_channels(system):
        return "remote calls with `ENDLESS`"
    if any(observer.refines for observer in system.observers):
        return "refinement"
    if system.observers:
        return "histories"
    is_too_wide = list_wide_choices(system) and not may_enumerate(system)
    return "choices among so many values" if is_too_wide else ""


def _problem(message: str) -> Diagnostic:
    help = "omit `--strategy lineage`: the default search supports every property"
    return Diagnostic("D720", message, NOWHERE, "", help)


# ---------------------------------------------------------------- the pipeline


class _Checking:
    def __init__(self, job: Job, options: Options, machine: PythonMachine) -> None:
        self._job, self._options, self._machine = job, options, machine
        self._system = machine.system
        self._clock = Clock(options.limits.seconds, options.limits.given)
        schedule = Schedule(machine, options.rounds, options.fault_rounds)
        self._search = Search(schedule, self._clock)
        self._runner = Runner(options.limits)
        self._stopped = ""
        #: For each property that is judged at rest, the number of its runs that did not get there.
        self._restless: dict[str, int] = {}

    def report(self, announce: Listener) -> Report:
        results = tuple(
            self._result(number, announce) for number, prop in enumerate(self._system.properties)
            if not isinstance(prop, y.NoError)
        )  # fmt: skip
        seconds = self._clock.gone
        statistics = Statistics(
            0, 0, 0, 0, 0, seconds, complete=False, stopped=self._stopped, engine=Engine("lineage")
        )
        rounds = Rounds(self._options.rounds, self._options.fault_rounds, self._search.runs)
        surprises = _surprises(self._job, results, self._stopped)
        compared = (ExpectAll, ExpectProperty, ExpectTolerance, ExpectClass)
        unused = list_unused(self._job, (*TIME_AND_MEMORY, "strategy"), compared, unmet=surprises)
        return Report(
            self._job,
            self._system,
            results,
            statistics,
            surprises,
            describe_unused(unused),
            rounds=rounds,
            interrupted=statistics.cause is Cause.INTERRUPTED,
            attempts=tuple(self._runner.log),
            readings=tuple(self._list_open_readings()),
        )

    def _list_open_readings(self) -> Iterator[Result]:
        """Yield *unknown* for the reading that no run is stuck, if some run may be."""
        for stated in find_all_readings(unchosen(self._job)):
            if stated.word == STUCK and (count := self._restless.get(stated.subject)):
                note = (
                    f"{many(count, 'run')} may be stuck: try more --rounds, or the default search"
                )
                yield Result(stated.placeholder, Verdict.UNKNOWN, note=note, reading=stated)

    def _result(self, number: int, announce: Listener) -> Result:
        prop = self._system.properties[number]
        if not is_judged(prop):
            return Result(prop, Verdict.UNKNOWN, note=_NOT_JUDGED)
        if self._stopped:
            return Result(prop, Verdict.UNKNOWN, note=self._stopped)
        result = None
        try:
            with catch_stop() as caught:
                found = self._look(number)
                if found.run is None:
                    result = self._none(number, found)
                else:
                    with overtime():
                        result = judge_unexplained(self._job, self._machine, number, found.run)
                    announce(result)
                    result = self._violated(number, found.run, found.runs)
                announce(result)
        except GaveUp as error:
            self._stopped = error.why
        self._stopped = self._stopped or caught.reason
        return result or Result(prop, Verdict.UNKNOWN, note=self._stopped)

    def _look(self, number: int) -> Found:
        """What is found from all initial states."""
        runs, rests = 0, 0
        for first in self._machine.initial()[0]:
            found = self._search.look(number, first)
            runs, rests = runs + found.runs, rests + found.at_rest
            if found.run is not None:
                return Found(found.run, runs, rests)
        return Found(None, runs, rests)

    def _none(self, number: int, found: Found) -> Result:
        prop = self._system.properties[number]
        rounds, faults = self._options.rounds, self._options.fault_rounds
        known = f"in the synchronous model up to {rounds} rounds, faults up to round {faults}"
        told = f"{known}, {many(found.runs, 'run')}"
        if not self._search.steps:
            told += "; no step is ever enabled"
        elif not isinstance(prop, y.Invariant) and (restless := found.runs - found.at_rest):
            told += f"; {many(restless, 'run')} did not become quiescent: try more --rounds"
            self._restless[prop.name] = restless
        return Result(prop, Verdict.UNKNOWN, note=told, own=NONE)

    @overtime()
    def _violated(self, number: int, run: Run, runs: int) -> Result:
        stopped = ""
        if self._options.minimise:
            run, stopped = minimise_in_time(self._machine, number, run)
        note = f"found by {many(runs, 'run')}" + (f"; {stopped}" if stopped else "")
        return self._with_needs(judge_run(self._job, self._machine, number, run, note))

    def _with_needs(self, result: Result) -> Result:
        """With the faults that the violation needs, if that is wanted."""
        if not self._options.minimise or result.trace is None:
            return result
        try:
            with no_overtime():
                found = needs(self._job, {result.name: result.trace}, self._without)
        except LimitReached as limit:
            return replace(result, note=f"{result.note}; fault analysis stopped: {limit}")
        return replace(result, trace=replace(result.trace, needs=found.needs[result.name]))

    def _without(self, variant: JobVariant) -> Answer:
        """What a search of all states finds of the job with fewer faults, within a budget."""
        options = replace(self._options, limits=replace(self._options.limits, states=None))
        check = CheckContext(self._job, options, self._runner)
        return decide_with_fewer_faults(check, self._machine.system, variant)


def _surprises(job: Job, results: tuple[Result, ...], stopped: str) -> tuple[Surprise, ...]:
    """Return the expectations that are refuted, and the unknown ones that a limit left open or that
    ask for a counterexample where the search has none.
    """
    violated = {
        e.name
        for e in job.expectations
        if isinstance(e, ExpectProperty) and e.outcome == "violated"
    }
    missed = {result.name for result in results if result.own == NONE and result.name in violated}
    late = {r.name for r in results if r.verdict is Verdict.UNKNOWN and r.note == stopped}
    found = compare_sampled(job, results)
    return tuple(s for s in found if not s.unknown or s.property in late | missed)
