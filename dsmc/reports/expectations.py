"""Tells how the verdicts compare with the expectations, and how to accept a difference."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from dsmc.base.caveats import CaveatKind
from dsmc.checker.api import Report
from dsmc.checker.expectations import list_unmentioned
from dsmc.checker.results import Result, Surprise
from dsmc.reports.counterexamples import is_counterexample, is_violation
from dsmc.reports.document import Alert, Cell
from dsmc.reports.guarantees import is_plain_violation, map_parts, name_guarantee, rename_parts
from dsmc.traces.formats import Detail

if TYPE_CHECKING:
    from dsmc.analyses.prove import Proof
    from dsmc.analyses.simulation import Simulation

_DEAD_CODE_HELP = (
    "help: such code may need an undeclared fault, a wider range or a wider `explore while`;"
    " `--no-strict` checks a half-written design"
)


def find_evidence(report: Report | Simulation | Proof, unmet: Surprise) -> Result | None:
    """Return the result that contradicts an expectation, if one does."""
    if unmet.counterexamples:
        return unmet.counterexamples[0]
    return next((result for result in report.results if result.name == unmet.property), None)


def is_told_by_run(report: Report | Simulation | Proof, unmet: Surprise) -> bool:
    """Return whether a printed run says all about a failure, so that no line need compare verdicts."""
    result = find_evidence(report, unmet)
    if result is None or not is_counterexample(report.job, result):
        return False
    return is_plain_violation(unmet)


def may_be_misrecorded(report: Report | Simulation | Proof, unmet: Surprise) -> bool:
    """Return whether the run of a failure comes with advice on its events, which accepting it would hide."""
    result = find_evidence(report, unmet)
    if result is None or result.shown is None:
        return False
    from dsmc.reports.recording import advise_on_recording

    return bool(advise_on_recording(result.shown))


def list_failures(report: Report | Simulation | Proof) -> list[Cell]:
    """Return each expectation that is certainly unmet, with the result that contradicts it."""
    failures = []
    for unmet in report.surprises:
        if unmet.unknown:
            continue
        text = rename_parts(unmet.describe(), map_parts(report.system))
        if is_told_by_run(report, unmet):
            text = f"{name_guarantee(report.job, report.system, unmet.property)} is violated"
        failures.append(Cell(text, result=find_evidence(report, unmet)))
    return failures


def describe_unmet(report: Report | Simulation | Proof, detail: Detail) -> Iterator[str | Alert]:
    """Yield what the runs do not say. Without `expect` lines, a violated property needs no line."""
    # Beside a violation that passes, the report must say which ones fail.
    compares_all = detail is Detail.FULL or any(explain_accepted_violations(report))
    # The advice on an unknown result is more exact than a higher limit.
    has_next_step = isinstance(report, Report) and report.explosion is not None
    acceptable = []
    helps = []
    for unmet in report.surprises:
        is_told = is_told_by_run(report, unmet)
        is_compared = report.job.expectations or not unmet.property
        if is_compared and (compares_all or not is_told):
            yield Alert(unmet.describe(), "red")
        if may_be_misrecorded(report, unmet) or (unmet.is_cut_short and has_next_step):
            continue
        acceptable.append(unmet)
        advice = unmet.describe_acceptance()
        has_help = unmet.is_cut_short or unmet.advice or (advice and report.job.name)
        if has_help and advice not in helps:
            helps.append(advice)
            yield Alert(f"help: {advice}", "yellow")

    if any(unmet.kind is CaveatKind.DEAD_CODE for unmet in report.surprises):
        yield Alert(_DEAD_CODE_HELP, "yellow")
    unadvised = (unmet for unmet in acceptable if not unmet.advice)
    lines = "; ".join(unmet.accepted_by for unmet in unadvised if unmet.accepted_by)
    if lines and not report.job.name:
        yield Alert(f"help: to accept this, add `model main {{ {lines} }}`", "yellow")

    failing = {surprise.property for surprise in report.surprises}
    runless = (result for result in report.results if not is_counterexample(report.job, result))
    yield from dict.fromkeys(f"help: {r.hint}" for r in runless if r.hint and r.name in failing)


def explain_accepted_violations(report: Report | Simulation | Proof) -> Iterator[str]:
    """Say why a violation does not make the command fail."""
    job, failing = report.job, {surprise.property for surprise in report.surprises}
    unmentioned = {result.name for result in list_unmentioned(job, report.results)}
    for result in report.results if job.expectations or job.acceptances else ():
        if is_violation(job, result) and result.name not in failing:
            reason = "as expected"
            if result.name in unmentioned:
                reason = "but no `expect` line covers it"
            elif result.follows_from:
                reason = f"as expected if {result.follows_from} is"
            yield f"{result.name} is {result.word}, {reason}"


def summarise_expectations(surprises: Sequence[Surprise]) -> Cell:
    """Return the cell that says whether the verdicts are as expected."""
    if not surprises:
        return Cell("as expected", "holds")
    return Cell("not as expected", "unknown" if all(s.unknown for s in surprises) else "violated")
