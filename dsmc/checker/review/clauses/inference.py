"""Infers the verdicts on the clauses of a guarantee from its own result, without a search."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.results import ClauseResult, Result
from dsmc.checker.verdicts import inherit_verdict
from dsmc.engine.outcome import Verdict
from dsmc.histories.declarations.clauses import Clause
from dsmc.ir import system as y
from dsmc.ir.history import BROKEN
from dsmc.traces.model import Trace


def find_observer(system: y.System, result: Result) -> y.Observer | None:
    """Return the observer of the guarantee that a result is about, if it is about one."""
    for observer in system.observers:
        if observer.refines is None and result.name in observer.properties:
            return observer
    return None


def judge_clauses(system: y.System, result: Result) -> tuple[ClauseResult, ...]:
    """Return a result for each clause of a guarantee, the most serious first, without any search.

    If the guarantee holds, so do all its clauses. A counterexample violates the clauses that its diagnosis
    names, and leaves the others unknown.
    """
    if result.clauses:
        return result.clauses
    observer = find_observer(system, result)
    if observer is None:
        return ()
    clauses = _list_reported(observer, result)
    return tuple(ClauseResult(clause, _infer(clause, result)) for clause in clauses)


def may_hide_worse(system: y.System, result: Result) -> bool:
    """Return whether a counterexample leaves the most serious clause of its guarantee undecided."""
    clauses = judge_clauses(system, result)
    return bool(clauses) and clauses[0].result.verdict is Verdict.UNKNOWN


def _list_reported(observer: y.Observer, result: Result) -> list[Clause]:
    """Return the clauses of a guarantee that the report lists separately under one of its results.

    These are the safety clauses if there are several. Those about states at rest are listed only if the
    counterexample at rest merely repeats a safety violation.
    """
    from dsmc.frontend.clauses import list_clauses

    clauses = list_clauses(observer.promise, observer.history)
    if isinstance(result.prop, y.Invariant):
        safety = [clause for clause in clauses if not clause.is_at_rest]
        return safety if len(safety) > 1 else []

    # A safety violation lasts, so it also violates the property of quiescent states. Such a run says
    # nothing about the clause that this property stands for.
    trace = result.shown
    if trace and trace.states[-1].get(observer.variable) == BROKEN:
        return [clause for clause in clauses if clause.is_at_rest]
    return []


def _infer(clause: Clause, whole: Result) -> Result:
    """Return what the result of a `whole` guarantee says about one of its clauses."""
    if whole.verdict is not Verdict.VIOLATED:
        return inherit_verdict(whole)

    # A counterexample without faults may violate another clause than the shortest one does.
    faultless = whole.faultless if _violates(whole.faultless, clause) else None
    if _violates(whole.trace, clause):
        return replace(whole, faultless=faultless)
    if faultless:
        return replace(
            whole, steps=faultless.length, trace=faultless, faultless=None, shortest=False
        )
    return Result(whole.prop, Verdict.UNKNOWN, note="it was not checked on its own")


def _violates(trace: Trace | None, clause: Clause) -> bool:
    """Return whether a trace was diagnosed with one of the anomalies that a clause forbids."""
    return bool(trace and trace.diagnosis and trace.diagnosis.name in clause.anomalies)
