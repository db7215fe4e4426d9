"""Bounded model checking of a job with Z3."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.expectations import refuse_unknown, surprises_in
from dsmc.checker.inputs.unused import TIME_AND_MEMORY, describe_unused, list_unused
from dsmc.checker.ledger import is_witness, match_properties
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Result, Surprise, refuse_no_start
from dsmc.checker.run.announcing import Listener
from dsmc.checker.verdicts import judge_run, judge_unexplained
from dsmc.engine.outcome import Engine, Run, Statistics, Verdict
from dsmc.engine.stop import CUT_OFF, Cause, catch_stop
from dsmc.frontend.compile import compile_job
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectCovered
from dsmc.frontend.variants import derive
from dsmc.ir import system as y
from dsmc.ir.system import Property, System
from dsmc.ir.width import most_choices
from dsmc.smt import asking
from dsmc.smt.bounded import Bounded, Found
from dsmc.smt.following import following
from dsmc.smt.solving import Clock, GaveUp, Solver
from dsmc.smt.values import Unsupported
from dsmc.traces.minimal import minimise_in_time
from dsmc.traces.runs.steps import ReplayError

#: How it is said that no run of so many steps decides a property.
NOT_FOUND = ("no counterexample", "not reached")
HISTORIES = "the SMT encoding does not support histories"
#: With more choices in one step than this, they are not tried one by one.
_MOST_CHOICES = 10_000


def check(
    job: Job,
    options: Options,
    announce: Listener = lambda _: None,
    on_compiled: Callable[[y.System], None] = lambda _: None,
) -> Report:
    """Look for runs of up to `options.depth` steps. Nothing *holds*: what no run shows is unknown.

    Raises `Mistakes`.
    """
    whole = compile_job(job, options.properties)
    refuse_unknown(job, whole, options.properties)
    on_compiled(whole)
    system = drop_observers(job, whole)
    clock = Clock(options.limits.seconds, options.limits.given)
    search = Bounded(system, asked(system), Solver(clock))
    machine = LeapingMachine(system)
    known: dict[int, Result] = {}

    def announce_new() -> None:
        for number in sorted(search.found.keys() - known.keys()):
            with suppress(ReplayError):  # a range error that is found later may explain it
                known[number] = told(
                    job, machine, number, search, minimise=options.minimise, announce=announce
                )
                announce(known[number])

    stopped = deepened(search, options.depth, announce_new)
    refuse_no_start(search.started or search.depth < 0, dict.fromkeys(search.found, Run(())))
    results = tuple(
        known.get(number) or _result(job, machine, number, search, stopped, options)
        for number in range(len(system.properties))
    )
    results = add_observed(whole, system, results)
    levels = search.depth + 1
    statistics = Statistics(
        0, 0, 0, levels, levels, clock.gone, complete=False,
        stopped=stopped or f"the depth of {options.depth} steps", engine=Engine("z3"),
    )  # fmt: skip
    surprises = surprises_in(job, results, statistics, tuple(p.name for p in whole.properties))
    surprises += tuple(_uncovered(job))
    interrupted = statistics.cause is Cause.INTERRUPTED
    notes = describe_unused(list_unused(replace(job, expectations=()), TIME_AND_MEMORY, ()))
    return Report(job, whole, results, statistics, surprises, notes, interrupted=interrupted)


def drop_observers(job: Job, system: System) -> System:
    """Return the job's system for the properties that need no observer, if there are any.

    Observers have no encoding.
    """
    if not system.observers:
        return system
    observed = {name for observer in system.observers for name in observer.promise.list_names()}
    names = [
        prop.name
        for prop in system.properties
        if not (prop.name in observed or asking.refusal(prop) or isinstance(prop, y.NoError))
    ]
    encoded = derive(job, properties=names).system
    return system if all(isinstance(prop, y.NoError) for prop in encoded.properties) else encoded


def add_observed(
    whole: System, encoded: System, results: tuple[Result, ...], prefix: str = ""
) -> tuple[Result, ...]:
    """Extend the results of `drop_observers` to the whole system, whose other properties are unknown.

    So is the absence of range errors, since an observer can have one.
    """
    if encoded is whole:
        return results
    numbers = match_properties(whole.properties, encoded.properties)
    found = []
    for number, prop in enumerate(whole.properties):
        result = results[numbers[number]] if number in numbers else None
        if result is None or (
            isinstance(prop, y.NoError) and result.verdict is not Verdict.VIOLATED
        ):
            result = Result(prop, Verdict.UNKNOWN, note=prefix + refusal(whole, prop))
        found.append(result)
    return tuple(found)


def asked(system: System) -> frozenset[int]:
    """The properties that formulas may decide."""
    return frozenset(n for n, p in enumerate(system.properties) if not refusal(system, p))


def refusal(system: System, prop: Property) -> str:
    """Why formulas do not decide a property; empty if they may."""
    if any(observer.refines for observer in system.observers):
        return "the SMT encoding does not support a refinement that needs an observer"
    return asking.refusal(prop) or (HISTORIES if system.observers else "")


def deepened(search: Bounded, depth: int, after_level: Callable[[], None] = lambda: None) -> str:
    """Look at runs of up to so many steps, as long as something is open; why it ended before."""
    try:
        with catch_stop() as caught:
            while search.depth < depth and search.open_:
                search.go_on()
                after_level()
    except Unsupported as error:
        return f"the SMT encoding does not support {error.what}"
    except GaveUp as error:
        return error.why
    return caught.reason


def follower(machine: PythonMachine, found: Found) -> PythonMachine:
    """What takes the steps of a run: where there are too many to choose from, these steps only."""
    if most_choices(machine.system) <= _MOST_CHOICES:
        return machine
    return LeapingMachine(following(machine.system, found.taken))


def run_of(machine: PythonMachine, found: Found) -> Run:
    """A run as the reference keeps it."""
    target = None if found.target is None else machine.encode(found.target)
    return Run(tuple(map(machine.encode, found.states)), found.in_step, target)


@overtime()
def told(
    job: Job,
    machine: PythonMachine,
    number: int,
    search: Bounded,
    *,
    minimise: bool = True,
    announce: Listener = lambda _: None,
) -> Result:
    """What a run shows. Raises `ReplayError` if the run cannot be taken, and no range error is why.

    `announce` receives the verdict before the run is explained.
    """
    prop = machine.system.properties[number]
    machine = follower(machine, search.found[number])
    try:
        run = run_of(machine, search.found[number])
        announce(judge_unexplained(job, machine, number, run))
        return report_run(job, machine, number, run, minimise=minimise)
    except ReplayError:
        if not any(isinstance(machine.system.properties[n], y.NoError) for n in search.found):
            raise
        return Result(prop, Verdict.UNKNOWN, note=CUT_OFF)


def report_run(
    job: Job, machine: PythonMachine, number: int, run: Run, *, minimise: bool = True
) -> Result:
    """Return the result of a run that decides a property. Raises `ReplayError` if it does not."""
    note = ""
    if minimise and not is_witness(machine.system.properties[number]):
        run, note = minimise_in_time(machine, number, run)
    return judge_run(job, machine, number, run, note)


def _result(
    job: Job, machine: PythonMachine, number: int, search: Bounded, stopped: str, options: Options
) -> Result:
    prop = machine.system.properties[number]
    if number in search.found:
        return told(job, machine, number, search, minimise=options.minimise)
    return Result(prop, Verdict.UNKNOWN, note=_why_unknown(machine.system, number, search, stopped))


def _why_unknown(system: System, number: int, search: Bounded, stopped: str) -> str:
    prop = system.properties[number]
    refused = refusal(system, prop)
    if refused:
        return refused
    if number in search.refused:
        return f"the SMT encoding does not support {search.refused[number]}"
    if search.depth < 0:
        return stopped
    found = NOT_FOUND[isinstance(prop, y.Reachable | y.Fires)]
    return f"{found} up to depth {search.depth}" + (f": {stopped}" if stopped else "")


def _uncovered(job: Job) -> list[Surprise]:
    """Nothing is known of what happens everywhere."""
    return [
        Surprise("covered", "bounded model checking does not visit every state", unknown=True)
        for e in job.expectations if isinstance(e, ExpectCovered)
    ]  # fmt: skip
