"""Finds the violations whose counterexamples would only repeat that of another property."""

from __future__ import annotations

from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.ir.history import BROKEN
from dsmc.ir.system import Quiescent
from dsmc.reports.guarantees import map_parts


def list_consequences(report: Report) -> list[Result]:
    """Return the properties that fail only because another does, whose run the report shows."""
    shown = {result.name: result for result in report.results if result.shown}
    failing = {surprise.property for surprise in report.surprises}
    parts = map_parts(report.system)
    consequences = []
    for result in shown.values():
        cause = shown.get(result.follows_from or parts.get(result.name, ""))
        if cause is None or result.counterexamples:  # `--counterexamples` asks for every run
            continue
        if result.name in failing and cause.name not in failing:
            continue  # no other run explains why the model fails
        has_no_own_bug = bool(result.follows_from) and _has_no_own_bug(result, cause)
        if has_no_own_bug or fails_before_rest(result):
            consequences.append(result)
    return consequences


def fails_before_rest(result: Result) -> bool:
    """Return whether the run of a guarantee's part at rest violates the guarantee itself on the way.

    Such a run shows the same kind of failure again, followed by the work that was left.
    """
    trace = result.shown
    if not (isinstance(result.prop, Quiescent) and trace and trace.execution):
        return False
    observers = trace.execution.system.observers
    variables = [observer.variable for observer in observers if trace.name in observer.properties]
    return any(trace.states[-1].get(variable) == BROKEN for variable in variables)


def _has_no_own_bug(result: Result, cause: Result) -> bool:
    if result.clauses:
        return all(clause.result.verdict is Verdict.HOLDS for clause in result.clauses)
    # Without a verdict on its own clauses, only the anomaly can show that the bug is the same.
    assert result.shown is not None
    assert cause.shown is not None
    return result.shown.diagnosis is not None and result.shown.diagnosis == cause.shown.diagnosis
