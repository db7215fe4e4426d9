"""The reading of every property that is judged at rest, which judges the runs that never come to rest.

Such a run violates the reading if it is stuck, as it would violate `never stuck`. It also does if the
condition keeps turning false, as when two controllers overwrite each other forever.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.checker.coverage.antecedents import has_premise
from dsmc.checker.expectations import is_accepted
from dsmc.checker.nested import CheckContext
from dsmc.checker.options import Report
from dsmc.checker.plan import schedule
from dsmc.checker.results import Result
from dsmc.checker.review.restating import never_rests, replace_vacuity, restate
from dsmc.checker.strategies.explicit import list_holding
from dsmc.checker.strategies.stuck.search import StuckAnswer, StuckQuestion, find_stuck_states
from dsmc.checker.verdicts import build_results, find_named_result, judge_unsettled
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import RESUMABLE, Cause, cause_of
from dsmc.frontend.guarantees import list_properties
from dsmc.frontend.readings import StatedReading
from dsmc.frontend.variants import JobVariant
from dsmc.ir.history import ProgressForm, Promise

#: A sentence names this many of the steps that repeat.
_STEPS_SHOWN = 3


class _Answer(NamedTuple):
    """The answer for one property. With all defaults, its work always comes to rest."""

    #: The result, if it is violated or unknown.
    failure: Result | None = None
    #: Whether some run stays busy forever.
    is_endless: bool = False


class StuckReadings(NamedTuple):
    """What one search for stuck states has found."""

    #: The report, with what follows for its own results.
    report: Report
    #: A result for each reading.
    results: list[Result]
    #: Those of the further guarantees that are proved never to be stuck.
    never_stuck: set[str]


def decide_stuck_states(
    check: CheckContext,
    variant: JobVariant,
    report: Report,
    readings: Sequence[StatedReading],
    further: Sequence[Promise],
) -> StuckReadings:
    """Decide the readings about stuck states. Raises `Mistakes`.

    The same search tries to prove that some `further` guarantees, which hold at rest, are never stuck.
    """
    variant = replace(variant, properties=tuple(stated.subject for stated in readings))
    parts = {list_properties(variant.program, promise)[-1]: promise.property for promise in further}
    answers = {
        proved.subject: _Answer(is_endless=proved.is_endless) for proved in report.proved_readings
    }
    unproved = [stated for stated in readings if stated.subject not in answers]
    if unproved or further:
        names = (*(stated.subject for stated in unproved), *parts)
        is_optional = not further and all(is_accepted(report.job, stated) for stated in unproved)
        work = schedule.ACCEPTED_STUCK_WORK if is_optional else math.inf
        answers |= _search(check, report, _ask(variant, report, names, further, work))

    results = []
    retrying = []
    for stated in readings:
        name = stated.subject
        at_rest = find_named_result(report, name)
        failure, is_endless = answers[name]
        if failure and failure.verdict is Verdict.VIOLATED and failure.steps is None:
            failure = replace(failure, hint=f"if it need not stay true, write `{stated.statement}`")
        if failure is None and (is_endless or never_rests(at_rest)):
            retrying.append(name)
        is_decided = failure is None or failure.verdict is Verdict.VIOLATED
        if is_decided and not report.has_ended_early:
            report = _revise_vacuity(check, variant, report, at_rest)
        results.append(failure or find_named_result(report, name))
    if retrying:
        text = f"{', '.join(retrying)}: never stuck; retries are assumed to succeed in the end"
        report = replace(report, notes=(*report.notes, Caveat(CaveatKind.ASSUMPTION, text)))
    never_stuck = {whole for part, whole in parts.items() if answers[part].failure is None}
    return StuckReadings(report, results, never_stuck)


def _ask(
    variant: JobVariant,
    report: Report,
    names: tuple[str, ...],
    further: Sequence[Promise],
    work: float,
) -> StuckQuestion:
    """Return the question about some properties of a variant, or of `further` guarantees."""
    to_prove = (
        replace(promise, progress=ProgressForm.NEVER_STUCK_IF_JUDGED) for promise in further
    )
    searched = JobVariant(variant.job, names, (*variant.guarantees, *to_prove), variant.rewrite)
    # Lowering the variant is worth its cost only if that changes what the states record.
    system = searched.system if report.system.observers else report.system
    growing = report.shortcut.unbounded if report.shortcut else frozenset()
    return StuckQuestion(searched.program, system, names, report.statistics, growing, work)


def _search(check: CheckContext, report: Report, question: StuckQuestion) -> dict[str, _Answer]:
    further = {result.name: result for result in report.shared_results}
    answers = {}
    for name, answer in find_stuck_states(check, question, list_holding).items():
        if name in further:  # unless it is proved, it gets a search of its own
            failure = None if answer.proof else Result(further[name].prop, Verdict.UNKNOWN)
        else:
            failure = _judge(check, find_named_result(report, name), answer)
        answers[name] = _Answer(failure, answer.is_endless)
    return answers


def _judge(check: CheckContext, at_rest: Result, answer: StuckAnswer) -> Result | None:
    """Return the result of the reading of a property that holds `at_rest`, unless that holds too."""
    if found := answer.counterexample:
        evidence = found.collect_evidence(check.options)
        (violation,) = build_results(evidence.conclude([found.number]), evidence)
        return violation
    if answer.doubt:
        if answer.failing_loop and cause_of(answer.doubt) is not Cause.FIRST_FOUND:
            check.runner.add_warning(_warn_of_loop(at_rest, answer))
        return Result(at_rest.prop, Verdict.UNKNOWN, note=answer.doubt)
    if answer.unsettled_loop:
        note = (
            f"the condition keeps turning false while a run repeats {_list(answer.unsettled_loop)}"
        )
        return judge_unsettled(at_rest.prop, note)
    return None


def _warn_of_loop(at_rest: Result, answer: StuckAnswer) -> Diagnostic:
    """Point to the loop that keeps a reading unknown."""
    message = f"`{at_rest.name}` does not judge a run that never comes to rest"
    label = f"the run repeats {_list(answer.failing_loop)}, and may be stuck: {answer.doubt}"
    is_limited = cause_of(answer.doubt) in RESUMABLE
    advice = "raise the limit, or bound what repeats" if is_limited else "bound what repeats"
    return Diagnostic("D830", message, at_rest.prop.span, label, advice)


def _list(titles: Sequence[str]) -> str:
    """Join the first few distinct titles of steps, as in "`a`, `b`, `c` and 2 more"."""
    distinct = list(dict.fromkeys(titles))
    text = ", ".join(f"`{title}`" for title in distinct[:_STEPS_SHOWN])
    if len(distinct) > _STEPS_SHOWN:
        text += f" and {len(distinct) - _STEPS_SHOWN} more"
    return text


def _revise_vacuity(
    check: CheckContext, variant: JobVariant, report: Report, at_rest: Result
) -> Report:
    """Correct the vacuity of a property, now that the runs which never come to rest are judged too."""
    is_guarantee = any(at_rest.name in promise.list_names() for promise in variant.program.promises)
    if at_rest.vacuity_doubt and not (is_guarantee or has_premise(at_rest.prop)):
        # The only doubt was whether some run comes to rest.
        return replace_vacuity(report, [replace(at_rest, vacuity_doubt="")])
    if never_rests(at_rest):
        return restate(check, variant, report, at_rest)
    return report
