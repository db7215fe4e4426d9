"""Decides the clauses that the counterexample to a guarantee leaves open."""

from __future__ import annotations

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.phases import phase
from dsmc.checker.cache.store import Cache
from dsmc.checker.clauses.inference import find_observer, judge_clauses, may_hide_worse
from dsmc.checker.clauses.timeouts import suggest_atomicity
from dsmc.checker.limited import enforce_limits
from dsmc.checker.nested import Check, run_nested
from dsmc.checker.nested.purposes import Purpose
from dsmc.checker.options import Options, Report
from dsmc.checker.results import ClauseResult, Result
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.checker.verdicts import find_result
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import FIRST_FOUND, INTERRUPTED, Cause, catch_stop, cause_of
from dsmc.frontend.clauses import state_clause
from dsmc.frontend.variants import derive
from dsmc.histories.declarations.clauses import Clause
from dsmc.ir.history import Promise
from dsmc.ir.system import System

_NO_BUDGET = "the search for further violations has used up its budget"


def add_clauses(
    report: Report, options: Options, watch: Watcher | None, cache: Cache | None
) -> Report:
    """Return a report in which each guarantee has the results of its clauses."""
    runner = Runner(options.limits, watch)
    if report.interrupted:
        runner.notice(INTERRUPTED)
    check = Check(report.job, options, runner, cache, statistics=report.statistics)
    results = tuple(_complete_result(check, report.system, result) for result in report.results)
    return replace(runner.add_log(report), results=results, interrupted=runner.interrupted)


def _complete_result(check: Check, system: System, whole: Result) -> Result:
    inferred = judge_clauses(system, whole)
    if not inferred:
        return whole
    # The other strategies examine only some runs, so a full search would answer another question.
    is_exhaustive = check.options.strategy == "states" and check.options.engine != "z3"
    if whole.verdict is not Verdict.VIOLATED or not is_exhaustive:
        return replace(whole, clauses=inferred)

    observer = find_observer(system, whole)
    assert observer is not None
    undecided = {
        clause: state_clause(observer.promise, clause)
        for clause, result in inferred
        if result.verdict is Verdict.UNKNOWN
    }
    if not may_hide_worse(system, whole):
        # No further run can lead the report, and explaining one can cost more than finding it.
        check = replace(check, options=replace(check.options, minimise=False))
    found = _search_clauses(check, whole, undecided)
    clauses = tuple(ClauseResult(clause, found.get(clause, result)) for clause, result in inferred)
    if all(result.verdict is Verdict.HOLDS for _, result in clauses):
        whole = _explain_other_violation(whole, observer.promise)
    return replace(whole, clauses=clauses, hint=suggest_atomicity(observer.promise, clauses))


def _explain_other_violation(whole: Result, promise: Promise) -> Result:
    """Add the reason why a property is violated although all its clauses hold."""
    if whole.name != promise.property:  # it is the part about quiescent states
        note = f"only because {promise.property} is violated"
        return replace(whole, note=whole.note or note, follows_from=promise.property)
    if whole.trace and whole.trace.diagnosis:  # such as a read of a value that was never written
        note = f"{whole.trace.diagnosis.name}, which no clause covers"
        return replace(whole, note=whole.note or note)
    return whole


def _search_clauses(
    check: Check, whole: Result, promises: dict[Clause, Promise]
) -> dict[Clause, Result]:
    """Check the guarantees that stand for some clauses. A limit leaves them unknown."""

    def give_up(reason: str) -> dict[Clause, Result]:
        return dict.fromkeys(promises, Result(whole.prop, Verdict.UNKNOWN, note=reason))

    if not promises:
        return {}
    if check.options.first:
        return give_up(FIRST_FOUND)

    runner = check.runner
    with (
        catch_stop(runner.notice) as caught,
        enforce_limits(check.options.limits.with_left(runner.seconds_left())),
        phase(f"checking the clauses of {whole.name}"),
    ):
        runner.raise_if_stopped()
        variant = derive(check.job, properties=(), guarantees=promises.values())
        try:
            report = run_nested(check, ProgramVariant.compile(variant), Purpose.CLAUSES)
        except Mistakes as mistakes:  # the further observers may exceed a limit of the language
            return give_up(mistakes.diagnostics[0].message)
        return {clause: _read_result(report, whole, promises[clause]) for clause in promises}
    return give_up(caught.reason)


def _read_result(report: Report, whole: Result, promise: Promise) -> Result:
    """Return the result of a clause. Its traces record the property that it belongs to."""
    result = find_result(report, replace(whole.prop, name=promise.property))
    if cause_of(result.note) is Cause.ABANDONED:
        return replace(result, note=_NO_BUDGET)
    trace = result.trace and replace(result.trace, clause_of=whole.name)
    faultless = result.faultless and replace(result.faultless, clause_of=whole.name)
    return replace(result, trace=trace, faultless=faultless)
