"""`expect cap AP`: compares the class of a design with the one that its model states.

A class makes two claims: whether a partition costs consistency, and whether it costs availability. If
the model is wrong that one is kept, a run shows it. If it is wrong that one is lost, there is no run to
show, so the report names the property that was not violated.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.checker.comparison.cap.classes import Class, Classification, Row
from dsmc.checker.comparison.cap.search import ClassSearch, VariantChecker
from dsmc.checker.expectations import find_expected_class
from dsmc.checker.inputs.partitions import Faults, PartitionScope
from dsmc.checker.limited import enforce_limits
from dsmc.checker.options import Options, Report
from dsmc.checker.results import LogEntry, Surprise
from dsmc.checker.review.hazards.added_guarantees import doubt_added_guarantees
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import catch_stop
from dsmc.frontend.compile import program_of
from dsmc.frontend.pitfalls import warn_of_guarantees
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectClass
from dsmc.frontend.variants import derive
from dsmc.ir.history import Promise
from dsmc.ir.system import Assertion

_LOG_LABEL = "cap"


def check_expected_class(report: Report, options: Options, check: VariantChecker) -> Report:
    """Add the outcome of its model's `expect cap` to the report of a check. Raises `Mistakes`."""
    expected = find_expected_class(report.job)
    assert expected is not None
    if options.properties:
        note = f"not used: `expect {expected.text}`, because only some properties were selected"
        return replace(report, notes=(*report.notes, note))

    began = time.perf_counter()
    search = ClassSearch(report.job, options, check, own_check=report)
    with catch_stop() as caught:
        if report.interrupted:
            raise KeyboardInterrupt
        with enforce_limits(options.limits):
            found = search.classify()
            doubts = list(doubt_consistency(report.job, found))
    if caught.reason:
        undecided = Surprise(expected.text, f"unknown ({caught.reason})", unknown=True)
        surprises = (*report.surprises, undecided)
        return replace(report, surprises=surprises, interrupted=caught.is_interrupt)

    seconds = time.perf_counter() - began
    entry = LogEntry(
        _LOG_LABEL, "the CAP class", _LOG_LABEL, seconds, prepared=f"{len(search.reports)} checks"
    )
    # These warnings, such as that of a failed audit, qualify the class.
    warnings = [warning for nested in search.reports.values() for warning in nested.warnings]
    warnings += doubts
    warnings += warn_of_guarantees(program_of(report.job), found.list_holding())
    report = replace(
        report,
        attempts=(*report.attempts, entry),
        warnings=(*report.warnings, *warnings),
        notes=(*report.notes, *found.describe_one_way(), *_describe_assertions(report, search)),
        further_readings=(*report.further_readings, *found.list_readings()),
        interrupted=search.is_interrupted,
    )
    if unmet := compare_class(expected, found):
        return replace(report, surprises=(*report.surprises, unmet))
    return replace(report, notes=(*report.notes, f"the CAP class is {expected.name}, as expected"))


def doubt_consistency(job: Job, found: Classification) -> Iterator[Diagnostic]:
    """Yield the pitfalls on which a guarantee of consistency relies that the spec does not state itself."""
    for row in found.rows:
        promise = row.requirement.promise
        is_added = not (row.requirement.is_declared or row.availability)
        if promise and is_added and row.during.verdict is Verdict.HOLDS:
            yield from doubt_under_faults(job, promise, row.partitioned.faults)


def doubt_under_faults(job: Job, promise: Promise, tried: Iterable[Faults]) -> Iterator[Diagnostic]:
    """Yield the pitfalls on which a guarantee relies, given that it holds with each of some faults."""
    for faults in tried:
        faulty = derive(job, faults=[*faults.others, *faults.partitions]).job
        yield from doubt_added_guarantees(faulty, [promise])


def _describe_assertions(own_check: Report, search: ClassSearch) -> list[str]:
    """Return a note for each assertion that fails only in the checks for the class."""
    known = {result.name for result in own_check.results if result.verdict is Verdict.VIOLATED}
    notes: dict[str, str] = {}
    for (_, faults), nested in search.reports.items():
        for result in nested.results:
            has_failed = isinstance(result.prop, Assertion) and result.verdict is Verdict.VIOLATED
            if has_failed and result.name not in known:
                notes.setdefault(result.name, f'{result.name} is violated with --faults "{faults}"')
    return list(notes.values())


def is_class_decided(report: Report, expected: ExpectClass) -> bool:
    """Return whether a check has found out if its model's `expect cap` is met."""
    has_classified = any(entry.reason == _LOG_LABEL for entry in report.attempts)
    if not has_classified:
        return False
    return not any(unmet.unknown and unmet.expected == expected.text for unmet in report.surprises)


def compare_class(expected: ExpectClass, found: Classification) -> Surprise | None:
    """Return how a design differs from its expected class, or None if it has that class."""
    wanted = Class(expected.name)
    actual = found.cap_class
    if actual is wanted:
        return None
    if actual is None:
        if doubts := found.list_doubts():
            return Surprise(expected.text, f"unknown ({doubts[0]})", unknown=True)
        return Surprise(expected.text, f"no class, because {_explain_missing_class(found)}")

    evidence: list[Row] = []
    if wanted.is_consistent != actual.is_consistent:
        consistency = [row for row in found.rows if not row.availability]
        evidence += _select_evidence(consistency, is_kept=actual.is_consistent)
    if wanted.is_available != actual.is_available:
        availability = [row for row in found.rows if row.availability]
        evidence += _select_evidence(availability, is_kept=actual.is_available)

    # Only available replicas lose consistency without violating a property.
    reasons = (
        ", and ".join(map(_describe_evidence, evidence)) or "the replicas differ during a partition"
    )
    runs = tuple(row.deciding.result for row in evidence if row.evidence is Verdict.VIOLATED)
    return Surprise(expected.text, f"{actual.value}, because {reasons}", counterexamples=runs)


def _select_evidence(rows: list[Row], *, is_kept: bool) -> list[Row]:
    """Return those rows of consistency, or of availability, that show that it is kept or lost."""
    verdict = Verdict.HOLDS if is_kept else Verdict.VIOLATED
    matching = [row for row in rows if row.evidence is verdict]
    decisive = [row for row in matching if row.requirement.is_decisive]
    return decisive or matching


def _describe_evidence(row: Row) -> str:
    """Say whether a row's property is violated, with the `--faults` option that repeats its check."""
    option = f'--faults "{row.deciding.faults[0].text}"'
    if row.evidence is Verdict.VIOLATED:
        return f"{row.name} is violated with {option}"
    return f"no run violates {row.name} with {option}"


def _explain_missing_class(found: Classification) -> str:
    """Say why a design has no class, although every check has finished."""
    decisive = [row for row in found.rows if row.requirement.is_decisive]
    for row in decisive:
        vacuity = row.deciding.result.vacuity
        if vacuity and vacuity.whole:
            return f"{row.name} holds, {vacuity.text}"
    if found.partitions.scope is PartitionScope.NONE:
        return "there are no nodes that a partition could separate"
    missing = "consistency" if any(row.availability for row in decisive) else "availability"
    return f"the spec has no property of {missing}"
