"""Compares the readings of a check with its model, and finds the accepting lines that are no longer true."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.frozen import replace
from dsmc.checker.expectations import demand_holding, is_accepted, is_named, unexpected
from dsmc.checker.options import FurtherReading, Options, Report
from dsmc.checker.results import Surprise, Vacuous
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.readings import StatedReading, find_all_readings
from dsmc.frontend.typecheck.models import AcceptExcuse, AcceptVacuity


def compare_readings(report: Report) -> Report:
    """Add a failure for each reading that does not hold, unless the model expects or accepts that.

    This includes the readings under the faults of a `tolerates` or `expect cap` line.
    """
    job = report.job
    results = (*report.results, *report.readings)
    unmet = unexpected(job, report.readings, results)

    reported = {surprise.property for surprise in unmet}
    further = (known for known in report.further_readings if known.result.name not in reported)
    unmet += demand_readings(job, further)
    return replace(report, surprises=(*report.surprises, *unmet))


def demand_readings(job: Job, readings: Iterable[FurtherReading]) -> Iterator[Surprise]:
    """Yield one failure for each reading that does not hold under other faults, unless a line covers it."""
    reported = set()
    for faults, result in readings:
        assert result.reading is not None
        is_covered = is_accepted(job, result.reading) or is_named(job, result.name)
        if result.verdict is Verdict.HOLDS or is_covered or result.name in reported:
            continue
        reported.add(result.name)
        failure = demand_holding(job, result)
        expected = f"{failure.expected} with {faults}"
        yield replace(failure, expected=expected, counterexamples=(result,), faults=faults)


def compare_acceptances(report: Report, options: Options) -> Report:
    """Add a failure for each `expect … vacuous` or `expect … excuses` line that is no longer true.

    Such a line would hide the next regression.
    """
    if not (report.is_compiled and options.explores_states) or report.interrupted:
        return report
    if report.has_ended_early:
        return report
    unmet = list(report.surprises)
    holding = {result.name: result for result in report.results if result.verdict is Verdict.HOLDS}
    for line in report.job.acceptances:
        result = holding.get(line.name)
        if isinstance(line, AcceptVacuity) and result and result.vacuous is Vacuous.NO:
            unmet.append(Surprise(f"{line.name} vacuous", "it holds non-vacuously", span=line.span))
        elif isinstance(line, AcceptExcuse) and not options.first:
            unmet += _refuse_needless_excuse(report, line, holds=result is not None)
    return replace(report, surprises=tuple(unmet))


def _refuse_needless_excuse(
    report: Report, line: AcceptExcuse, *, holds: bool
) -> Iterator[Surprise]:
    """Yield a failure if the property of a line `holds`, and nothing violates the accepted reading."""
    violated: dict[str, StatedReading] = {}
    is_checked = holds
    for result in (*report.readings, *(further.result for further in report.further_readings)):
        stated = result.reading
        assert stated is not None
        if line.name not in stated.owners:
            continue
        if result.verdict is Verdict.UNKNOWN:
            return
        is_checked = True
        if result.verdict is Verdict.VIOLATED:
            violated[stated.word] = stated
    if not is_checked or line.excuse in violated:
        return
    for stated in find_all_readings(unchosen(report.job)) if violated else ():
        if stated.word == line.excuse and any(weaker.word in violated for weaker in stated.weaker):
            return  # the run of a weaker reading stands for this one too

    unaccepted = [word for word, stated in violated.items() if not is_accepted(report.job, stated)]
    lines = " and ".join(f"`expect {line.name} excuses {word}`" for word in unaccepted)
    edit = f"to accept that, replace the line by {lines}" if lines else "delete the line"
    found = f"it excuses {', '.join(violated) or 'no run'}; {edit}"
    yield Surprise(f"{line.name} excuses {line.excuse}", found, span=line.span)
