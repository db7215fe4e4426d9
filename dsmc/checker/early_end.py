"""Ends a check soon after an unexpected violation, and says in its report what was left out.

An expected violation ends nothing, so a check that passes has always decided the spec's own properties.
"""

from __future__ import annotations

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.frozen import replace
from dsmc.base.plurals import many
from dsmc.checker.countdown import Countdown
from dsmc.checker.expectations import find_expected_class, is_certain_failure, list_pins
from dsmc.checker.known import KnownResults
from dsmc.checker.ledger import is_witness
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Result
from dsmc.checker.verdicts import end_at_violation, has_counterexample, relies_on_all_runs
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.ir.system import Assertion, NoDeadlock


def may_end_early(options: Options) -> bool:
    """Return whether the options leave it to the check how much it does after a violation."""
    asks_for_more = (
        options.keep_going
        or options.to_the_end
        or options.coverage
        or options.explain_fully
        or options.explain_pruning
        or options.counterexamples > 1
    )
    return options.explores_states and not asks_for_more


def notice_failure(job: Job, options: Options, known: KnownResults, countdown: Countdown) -> None:
    """Begin the countdown if a known result fails the check, and end it if nothing is left to wait for."""
    results = known.decided.values()
    if not any(has_counterexample([one]) and is_certain_failure(job, one) for one in results):
        return
    countdown.begin()
    # The readings of a violated guarantee say nothing more, but would keep its search going.
    is_all_violated = not (known.list_undecided() or relies_on_all_runs(results))
    if options.first or (is_all_violated and known.shared_readings):
        countdown.end()


def mark_unchecked(report: Report) -> Report:
    """Return the report of a check that a violation has ended, with one note on all that it has left out."""
    assert not all(unmet.unknown for unmet in report.surprises), "only a failed check may end early"
    report = end_at_violation(report)
    results = report.results
    unchecked = {result.name for result in (*results, *report.omitted) if result.is_unchecked}
    surprises = tuple(unmet for unmet in report.surprises if unmet.property not in unchecked)
    report = replace(report, surprises=surprises)

    subjects = _name_unchecked(report)
    if list_pins(report.job) or find_expected_class(report.job):
        subjects.append("the expectations about other faults")
    if any(r.verdict is Verdict.HOLDS and _may_be_vacuous(r) for r in results):
        subjects.append("vacuity")
    if not subjects:
        return report
    text = f"not checked after the violation: {', '.join(subjects)}; `--keep-going` goes on"
    return replace(report, notes=(*report.notes, Caveat(CaveatKind.SKIPPED_REVIEW, text)))


def _may_be_vacuous(result: Result) -> bool:
    return not isinstance(result.prop, Assertion | NoDeadlock) and not is_witness(result.prop)


def _name_unchecked(report: Report) -> list[str]:
    """Return the properties that were not checked, as the spec names them. Assertions are only counted."""
    unchecked = [result for result in report.results if result.is_unchecked]
    unchecked_names = {result.name for result in unchecked}
    guarantees = {
        name: observer.promise.property
        for observer in report.system.observers
        for name in observer.properties
    }

    names = []
    assertions = 0
    for result in unchecked:
        guarantee = guarantees.get(result.name, result.name)
        if isinstance(result.prop, Assertion):
            assertions += 1
        elif result.reading:
            subject = result.reading.subject
            excused_run = result.reading.reading.describe_run()
            names.append(f"whether {guarantees.get(subject, subject)} excuses {excused_run}")
        elif guarantee in unchecked_names:
            names.append(guarantee)
        else:
            names.append(f"a part of {guarantee}")
    if assertions:
        names.append(many(assertions, "assertion"))
    return list(dict.fromkeys(names))
