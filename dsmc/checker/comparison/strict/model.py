"""The failures of a strict check that one model shows by itself."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.caveats import CaveatKind
from dsmc.base.frozen import replace
from dsmc.checker.expectations import (
    demand_holding,
    is_excused_unknown,
    list_accepted_excuses,
    should_hold,
)
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Result, Surprise, Vacuous
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import AcceptExcuse, AcceptVacuity


def add_strict_failures(report: Report, options: Options) -> Report:
    """Add failures to a model's report for its needless acceptances, such as an untrue `expect P vacuous`.

    Under `--strict`, each property that should hold also fails if it does not, or if it excuses runs that
    no `expect` line accepts.
    """
    if not report.is_compiled:
        return report
    unmet = list(report.surprises)
    if options.explores_states and not report.interrupted:
        unmet += _refuse_needless_acceptances(report, options)

    if options.fail_on_caveats:
        failing = {surprise.property for surprise in report.surprises}
        for result in report.results:
            if result.name in failing or not should_hold(report.job, result, report.results):
                continue
            if result.verdict is Verdict.HOLDS:
                unmet += refuse_excuses(report, result)
            elif not _has_other_cause(report.job, result):
                unmet.append(demand_holding(result))
    if report.interrupted or report.has_lost_node:  # a higher limit would not help
        unmet = [replace(surprise, is_interrupted=surprise.is_cut_short) for surprise in unmet]
    return replace(report, surprises=tuple(unmet))


def refuse_excuses(report: Report, result: Result) -> Iterator[Surprise]:
    """Yield a failure for each way in which a property holds only by disregarding runs (an *excuse*).

    Those that an `expect … excuses` line accepts are skipped. An excuse is found by checking a stricter
    reading of the property, so an undecided reading or a missing review gives an unknown failure.
    """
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
                excuse=excuse,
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
    return is_excused_unknown(job, result) or cause_of(result.note) is Cause.FIRST_FOUND


def _refuse_needless_acceptances(report: Report, options: Options) -> Iterator[Surprise]:
    """Yield a failure for each `expect … vacuous` or `expect … excuses` line that is no longer true.

    Such a line would hide the next regression.
    """
    holding = {result.name: result for result in report.results if result.verdict is Verdict.HOLDS}
    for line in report.job.acceptances:
        result = holding.get(line.name)
        if isinstance(line, AcceptVacuity) and result and result.vacuous is Vacuous.NO:
            yield Surprise(f"{line.name} vacuous", "it holds non-vacuously", span=line.span)
        elif isinstance(line, AcceptExcuse) and (result or options.fail_on_caveats):
            yield from _refuse_needless_excuse(report, line)


def _refuse_needless_excuse(report: Report, line: AcceptExcuse) -> Iterator[Surprise]:
    """Yield a failure if a property lacks an accepted excuse, with the model's faults and the tolerated."""
    results = [
        result
        for result in (*report.results, *report.tolerated_results)
        if result.name == line.name and result.verdict is Verdict.HOLDS
    ]
    names = dict.fromkeys(excuse.name for result in results for excuse in result.excuses)
    may_have_more = report.missing_reviews or any(result.undecided_readings for result in results)
    # Released models had to accept D807 of `convergent` even where a search now refutes it.
    may_be_refuted = line.excuse == "D807"
    if results and line.excuse not in names and not (may_have_more or may_be_refuted):
        found = f"it excuses {', '.join(names) or 'no run'}; {_suggest_edit(report, line, names)}"
        yield Surprise(f"{line.name} excuses {line.excuse}", found, span=line.span)


def _suggest_edit(report: Report, line: AcceptExcuse, excuses: Iterable[str]) -> str:
    """Say what to do with a line that accepts none of the `excuses` of its property."""
    accepted = list_accepted_excuses(report.job, line.name)
    lines = [f"`expect {line.name} excuses {name}`" for name in excuses if name not in accepted]
    if not lines:
        return "delete the line"
    return f"to accept that, replace the line by {' and '.join(lines)}"
