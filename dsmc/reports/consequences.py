"""Finds the violations whose counterexamples would only repeat that of another property."""

from __future__ import annotations

from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict


def list_consequences(report: Report) -> list[Result]:
    """Return the properties that fail only because another does, whose run the report shows."""
    shown = {result.name: result for result in report.results if result.shown}
    failing = {surprise.property for surprise in report.surprises}
    consequences = []
    for result in shown.values():
        cause = shown.get(result.follows_from)
        if cause is None or result.counterexamples:  # `--counterexamples` asks for every run
            continue
        if result.name in failing and cause.name not in failing:
            continue  # no other run explains why the model fails
        if _has_no_own_bug(result, cause):
            consequences.append(result)
    return consequences


def _has_no_own_bug(result: Result, cause: Result) -> bool:
    if result.clauses:
        return all(clause.result.verdict is Verdict.HOLDS for clause in result.clauses)
    # Without a verdict on its own clauses, only the anomaly can show that the bug is the same.
    assert result.shown is not None
    assert cause.shown is not None
    return result.shown.diagnosis is not None and result.shown.diagnosis == cause.shown.diagnosis
