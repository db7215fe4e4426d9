"""The failures of a strict check that one model shows by itself."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.caveats import CaveatKind
from dsmc.base.frozen import replace
from dsmc.checker.expectations import list_accepted_excuses, should_hold
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Result, Surprise, Vacuous, name_verdict
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import RESUMABLE, Cause, cause_of
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import AcceptExcuse, AcceptVacuity, ExpectProperty


def add_strict_failures(report: Report, options: Options) -> Report:
    """Add the acceptances that are not true of a model, and in a strict check what it does not accept."""
    if not report.is_compiled:
        return report
    unmet = list(report.surprises)
    if options.explores_states and not report.interrupted:
        unmet += _compare_acceptances(report)

    if options.fail_on_caveats:
        failing = {surprise.property for surprise in report.surprises}
        for result in report.results:
            if result.name in failing or not should_hold(report.job, result, report.results):
                continue
            if result.verdict is Verdict.HOLDS:
                unmet += _judge_excuses(report, result)
            elif not _has_other_cause(report.job, result):
                unmet.append(_demand_holding(result))
    return replace(report, surprises=tuple(unmet))


def _judge_excuses(report: Report, result: Result) -> Iterator[Surprise]:
    accepted = list_accepted_excuses(report.job, result.name)
    expected = f"{result.name} excuses no run"
    for excuse in result.excuses:
        if excuse.name not in accepted:
            yield Surprise(
                expected,
                f"it {excuse.describe()}",
                result.name,
                counterexamples=(excuse.counterexample,) if excuse.counterexample else (),
                accepted_by=f"expect {result.name} excuses {excuse.name}",
                kind=CaveatKind.EXCUSE,
            )
    for name, doubt in result.undecided_readings:
        if name not in accepted:
            is_limited = name in result.limited_readings
            yield Surprise(
                expected,
                doubt,
                result.name,
                unknown=True,
                accepted_by="" if is_limited else f"expect {result.name} excuses {name}",
                kind=CaveatKind.INCOMPLETE_REVIEW,
                is_cut_short=is_limited,
            )
    for caveat in report.missing_reviews:
        yield Surprise(expected, str(caveat), result.name, unknown=True, kind=caveat.kind)


def _has_other_cause(job: Job, result: Result) -> bool:
    """Does a property fail only because another one does, or stay open because the user chose that?"""
    if result.verdict is Verdict.VIOLATED:
        return bool(result.follows_from)
    words = [expected.word for expected in job.expectations if isinstance(expected, ExpectProperty)]
    return "unknown" in words or cause_of(result.note) is Cause.FIRST_FOUND


def _demand_holding(result: Result) -> Surprise:
    expected = f"{result.name} {name_verdict(result.prop, Verdict.HOLDS)}"
    is_unknown = result.verdict is Verdict.UNKNOWN
    if is_unknown and cause_of(result.note) in RESUMABLE:
        return Surprise(expected, result.word, result.name, unknown=True, is_cut_short=True)
    return Surprise(
        expected,
        result.word,
        result.name,
        unknown=is_unknown,
        accepted_by=f"expect {result.name} {name_verdict(result.prop, result.verdict)}",
    )


def _compare_acceptances(report: Report) -> Iterator[Surprise]:
    """An acceptance that is no longer needed would hide the next regression, so it fails."""
    holding = {result.name: result for result in report.results if result.verdict is Verdict.HOLDS}
    for line in report.job.acceptances:
        result = holding.get(line.name)
        if result is None:
            continue
        if isinstance(line, AcceptVacuity) and result.vacuous is Vacuous.NO:
            yield Surprise(f"{line.name} vacuous", "it holds non-vacuously", span=line.span)
        elif isinstance(line, AcceptExcuse):
            names = [excuse.name for excuse in result.excuses]
            may_have_more = result.undecided_readings or report.missing_reviews
            if line.excuse not in names and not may_have_more:
                found = f"it excuses {', '.join(names) or 'no run'}"
                yield Surprise(f"{line.name} excuses {line.excuse}", found, span=line.span)
