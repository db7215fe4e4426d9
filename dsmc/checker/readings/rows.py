"""Relates the results of readings to those of the properties that have brought them along."""

from __future__ import annotations

from collections.abc import Container

from dsmc.base.frozen import replace
from dsmc.checker.expectations import is_accepted
from dsmc.checker.options import Report
from dsmc.checker.results import Excuse, Result
from dsmc.checker.verdicts import add_details, add_vacuity, find_named_result, rename_result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.frontend.readings import StatedReading
from dsmc.ir.history import STUCK


def set_readings_aside(report: Report, names: Container[str]) -> Report:
    """Take the shared readings out of the results of a report, and keep the decided ones for later."""
    own = tuple(result for result in report.results if result.name not in names)
    shared = (result for result in report.results if result.name in names)
    decided = tuple(result for result in shared if result.verdict is not Verdict.UNKNOWN)
    return replace(report, results=own, shared_results=decided)


def list_failed_readings(report: Report) -> list[Result]:
    """Return the results of the readings that are violated or unknown. Only those get a row."""
    return [result for result in report.readings if result.verdict is not Verdict.HOLDS]


def add_rows(report: Report) -> Report:
    """Put the readings that do not hold among the results.

    This comes last, because the reviews and explanations expect each result to be about `Report.system`.
    """
    return replace(report, results=(*report.results, *list_failed_readings(report)))


def list_all_results(report: Report) -> tuple[Result, ...]:
    """Return the results of a finished report, and those of the readings that hold, which have no row."""
    holding = (result for result in report.readings if result.verdict is Verdict.HOLDS)
    return (*report.results, *holding)


def add_excuses(report: Report) -> Report:
    """Record in the result of each property which of its readings do not hold."""
    results = {result.name: result for result in report.results}
    for failed in list_failed_readings(report):
        stated = failed.reading
        assert stated is not None
        owner = results[stated.subject]
        if failed.is_unchecked:
            continue
        if failed.verdict is Verdict.UNKNOWN:
            doubt = f"its extra property {failed.name} is unknown: {failed.note}"
            results[owner.name] = replace(owner, excuse_doubt=owner.excuse_doubt or doubt)
        else:
            run = stated.reading.describe_run(failed.describe_violation())
            excuse = Excuse(run, stated.statement, stated.word)
            results[owner.name] = replace(owner, excuses=(*owner.excuses, excuse))
    return add_details(report, tuple(results.values()))


def find_reading_result(report: Report, stated: StatedReading) -> Result:
    """Return the result of a reading, for a table that needs one in every report.

    If it was not checked, it has that of the weaker form which does not hold. Without one, the model lacks
    its premise, such as a restart, and it means the same as its guarantee.
    """
    decided = {result.name: result for result in report.readings}
    if stated.name in decided:
        return decided[stated.name]
    known = {*decided, *(result.name for result in report.results)}
    names = [name for name in stated.requires if name in known] or [stated.subject]
    results = [decided.get(name) or find_named_result(report, name) for name in names]
    cause = next((result for result in results if result.verdict is not Verdict.HOLDS), results[0])
    (cause,) = add_vacuity([replace(cause, excuses=(), excuse_doubt="")], {cause.name: None})
    return replace(rename_result(cause, stated.name), reading=stated, follows_from=cause.name)


def is_own_failure(result: Result) -> bool:
    """Return whether a result of `find_reading_result` deserves a row."""
    return result.verdict is not Verdict.HOLDS and not result.follows_from


def apply_readings(job: Job, report: Report, result: Result) -> Result:
    """Return the result by which an analysis ranks a design: a property's own, or that of a failed reading.

    A design is not available, or reliable, if it gets stuck or waits for a partition to heal. The other
    readings are guarantees in their own right, so they leave the rank as it is.
    """
    if result.verdict is not Verdict.HOLDS:
        return result
    for failed in list_failed_readings(report):
        stated = failed.reading
        assert stated is not None
        is_own = result.name in stated.requires and not is_accepted(job, stated)
        if is_own and is_part_of_rank(stated):
            note = "; ".join(filter(None, (f"by its extra property {failed.name}", failed.note)))
            return replace(rename_result(failed, result.name), note=note)
    return result


def is_part_of_rank(stated: StatedReading) -> bool:
    """Return whether `apply_readings` counts a reading."""
    is_of_availability = stated.promise is not None and stated.promise.guarantee == "available"
    return stated.word == STUCK or is_of_availability
