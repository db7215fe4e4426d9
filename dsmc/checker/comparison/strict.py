"""Judges what only all models of a spec show together.

A property that is vacuous in every model is unknown, and a spec that no model checks is an error. A violation
that no model accounts for fails the run. So does code that runs in no model, unless `--no-strict` is given.
"""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.interpreter import raised_limits, reserve_stack
from dsmc.base.limits import enforce, stop_only_in_phases
from dsmc.base.source import Span
from dsmc.checker.cache.store import Cache
from dsmc.checker.comparison.uncovered import PropertyOutcome, list_outcomes, refuse_uncovered
from dsmc.checker.coverage.points import DeadCode, Sort
from dsmc.checker.doubts import apply_vacuity, has_empty_bound, list_vacuous_names
from dsmc.checker.expectations import (
    describe_non_vacuity,
    is_optional_scenario,
    is_saved_regression,
)
from dsmc.checker.inputs.endless_calls import infer_endless_calls
from dsmc.checker.inputs.other_models import find_other_model, list_model_folders, list_own_files
from dsmc.checker.options import Options, Report, apply_settings
from dsmc.checker.results import Result, Surprise, Vacuous
from dsmc.checker.review.dead_code import (
    CheckedModel,
    DeadCodeSearch,
    Place,
    find_accepted_code,
    find_dead_code,
    is_bug_model,
    list_deferred_acceptances,
    locate_running_code,
    recall_dead_code,
)
from dsmc.checker.review.loop import catch_failed_review, describe_missing_review
from dsmc.checker.verdicts import has_counterexample, relies_on_all_runs
from dsmc.engine.outcome import Statistics, Verdict
from dsmc.engine.stop import RESUMABLE, Cause, cause_of
from dsmc.frontend.compile import compile_job
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import AcceptVacuity
from dsmc.ir.system import NoError
from dsmc.smt.workspace import new_workspace

# ---------------------------------------------------------------- suite
# Judges what only all models of a spec show together: vacuous properties, uncovered violations and dead code.
#
# The handler of `SoldOut` may run only in the model with two orders, so no single model can be asked to
# run it. The unit is therefore a file. Its declarations are judged after the last model that uses it,
# directly or through an import, and that model reports the findings.
#
# A run that lacks a model, or changes its constants or faults, cannot judge. It makes the same search for
# dead code, within a budget, and only names what it finds.


class PropertyVacuity(NamedTuple):
    """Whether a property is vacuous in one model, and the reason for that or for the doubt."""

    name: str
    span: Span
    vacuous: Vacuous
    reason: str
    holds: bool
    #: See `Vacuity`.
    misses_goal: bool


class ModelSummary(NamedTuple):
    """What the review needs of a report. It is small, since it may come from another process."""

    statistics: Statistics
    properties: tuple[PropertyVacuity, ...]
    running: frozenset[Place]
    #: Whether it shows only counterexamples, which stay real however much code never runs.
    is_refuted: bool = False
    outcomes: tuple[PropertyOutcome, ...] = ()


class SuiteFindings(NamedTuple):
    """What to add to the report of a model."""

    caveats: tuple[Caveat, ...] = ()
    failures: tuple[Surprise, ...] = ()
    interrupted: bool = False
    unused: tuple[DeadCode, ...] = ()

    def add_to(self, report: Report) -> Report:
        """Return a report with the findings."""
        surprises = (*report.surprises, *self.failures)
        return replace(
            report,
            notes=(*report.notes, *self.caveats),
            surprises=surprises,
            interrupted=report.interrupted or self.interrupted,
            unused_handlers=self.unused,
        )


def summarise_model(report: Report) -> ModelSummary | None:
    """Return the summary of a report, or None if a limit, a bound or a violation has cut its check short."""
    is_cut_short = report.is_limited and any(unmet.unknown for unmet in report.surprises)
    if report.interrupted or report.has_ended_early or not report.is_compiled or is_cut_short:
        return None
    failing = {unmet.property for unmet in report.surprises if not unmet.unknown}
    if any(
        isinstance(result.prop, NoError) and result.name in failing for result in report.results
    ):
        return None  # the model fails anyway, and code may seem dead only because the error cuts runs off
    if has_empty_bound(report.warnings):
        return None  # all code would seem dead
    unmet = {surprise.expected for surprise in report.surprises}
    # `--vacuity error` has already made the model fail for the others.
    results = [r for r in report.results if describe_non_vacuity(r.name) not in unmet]
    properties = _list_vacuity(report.job, results)
    running = locate_running_code(report)
    is_refuted = has_counterexample(report.results) and not relies_on_all_runs(report.results)
    return ModelSummary(report.statistics, properties, running, is_refuted, list_outcomes(report))


def _list_vacuity(job: Job, results: Iterable[Result]) -> tuple[PropertyVacuity, ...]:
    """Return the vacuity of each decided result of a property that the spec itself states."""
    properties = []
    for result in results:
        if result.reading or result.verdict is Verdict.UNKNOWN or is_optional_scenario(job, result):
            continue
        reason = result.vacuity_doubt
        if result.vacuity and result.vacuity.whole:
            reason = ", ".join(result.vacuity.reasons)
        misses_goal = bool(result.vacuity and result.vacuity.whole and result.vacuity.misses_goal)
        # A violated reading shows that there are runs to judge. The bug itself may cause the vacuity.
        vacuous = Vacuous.NO if result.excuses and not misses_goal else result.vacuous
        holds = result.verdict is Verdict.HOLDS
        properties.append(
            PropertyVacuity(result.name, result.prop.span, vacuous, reason, holds, misses_goal)
        )
    return tuple(properties)


def judge_vacuity_alone(report: Report) -> SuiteFindings:
    """Return a failure for each vacuous property of a model, unless its spec has another model."""
    return _judge_alone(report.job, summarise_model(report))


def find_unexercised(job: Job, results: Iterable[Result]) -> set[str]:
    """Return the properties that are vacuous in all variants of a model that an analysis has checked.

    As in a check, another model of the spec or an `expect … vacuous` line clears a property.
    """
    no_search = Statistics(0, 0, 0, 0, 0, 0.0, complete=False)
    summary = ModelSummary(no_search, _list_vacuity(job, results), frozenset())
    failures = _judge_alone(job, summary).failures
    # The checks of an analysis do not follow up a mere suspicion of vacuity.
    return list_vacuous_names(failure for failure in failures if not failure.is_cut_short)


def _judge_alone(job: Job, summary: ModelSummary | None) -> SuiteFindings:
    review = SuiteReview([job], Options())
    review.record(0, summary, 0.0)
    return review.judge_vacuity(0)


class SuiteReview:
    """The review of the `jobs` of one run. The files of the models that are `left_out` are not judged."""

    def __init__(
        self,
        jobs: Sequence[Job],
        options: Options,
        cache: Cache | None = None,
        left_out: Iterable[Job] = (),
    ) -> None:
        self.jobs = jobs
        self._options = options
        self._cache = cache
        self._summaries: dict[int, ModelSummary | None] = {}
        self._seconds: dict[int, float] = {}
        #: For each file, the positions of the models that use it.
        self._models_by_file: dict[str, list[int]] = defaultdict(list)
        for position, job in enumerate(jobs):
            for file in list_own_files(job):
                self._models_by_file[file].append(position)
        self._partly_run = {file for job in left_out for file in list_own_files(job)}

    def check_model(self, check: Callable[[Job], Report], position: int, job: Job) -> Report:
        """Run the check of a model, and return its report with the findings that are now due."""
        self.record(position, None, 0.0)  # in case the check raises
        began = time.perf_counter()
        report = check(job)
        with stop_only_in_phases():  # a limit that has ended the check must not cost its report
            self.record(position, summarise_model(report), time.perf_counter() - began)
            return apply_vacuity(self.conclude(position).add_to(report))

    def record(self, position: int, summary: ModelSummary | None, seconds: float) -> None:
        """Keep the result of the model at a position in `jobs`, and the time that it took."""
        self._summaries[position] = summary
        self._seconds[position] = seconds

    def list_missing(self, position: int) -> list[int]:
        """Return the models that `conclude` needs to judge the properties, and that are not yet recorded."""
        summary = self._summaries.get(position)
        if summary is None:
            return []
        are_exercised = all(
            prop.holds and prop.vacuous is Vacuous.NO for prop in summary.properties
        )
        if are_exercised and all(outcome.is_accounted_for for outcome in summary.outcomes):
            return []  # this model alone clears them
        users = self._list_models_using(self._list_finished_files(position))
        return [other for other in users if other not in self._summaries]

    def conclude(self, position: int) -> SuiteFindings:
        """Judge the files whose last model is at this position."""
        vacuity = self.judge_vacuity(position)
        code = self._review_code(position)
        caveats = (*vacuity.caveats, *code.caveats)
        failures = (*self._refuse_uncovered(position), *vacuity.failures, *code.failures)
        return code._replace(caveats=caveats, failures=failures)

    def judge_vacuity(self, position: int) -> SuiteFindings:
        """Return a failure for each property of the finished files that no model exercises."""
        caveats = []
        failures = []
        for failure in self._refuse_vacuous(self._list_summarised_files(position)):
            file = Place.from_span(failure.span).file
            if other := find_other_model(file, self._list_jobs(file)):
                caveats.append(_describe_unjudged(failure, other))
            else:
                failures.append(failure)
        return SuiteFindings(tuple(caveats), tuple(failures))

    def _refuse_uncovered(self, position: int) -> Iterator[Surprise]:
        """Yield a failure for each property of the finished files whose violation no model accounts for."""
        files = self._list_summarised_files(position)
        by_property: dict[tuple[Place, str], list[tuple[Job, PropertyOutcome]]] = defaultdict(list)
        for other in self._list_models_using(files):
            for outcome in self._get_summary(other).outcomes:
                if outcome.place.file in files:
                    by_property[outcome.place, outcome.name].append((self.jobs[other], outcome))

        for (place, _), outcomes in by_property.items():
            failure = refuse_uncovered(outcomes, self.jobs[position])
            if failure and self._has_declared_models(place.file):
                yield failure

    def _review_code(self, position: int) -> SuiteFindings:
        """Fail on code that runs in no model, and name in one note the code that this run cannot judge."""
        finished = self._list_finished_files(position)
        if not finished or not self._options.explores_states:
            return SuiteFindings()  # a check that searches no states says that it has skipped this

        judged = finished if self._options.fail_on_caveats else set()
        dead_code: list[DeadCode] = []
        unjudged: list[DeadCode] = []
        needless: list[Surprise] = []
        with catch_failed_review("the search for dead code") as caught, self._limit(finished):
            checked = set(filter(self._is_checked, finished))
            judged = set(filter(self._can_judge_code, checked))
            dead_code = self._search(find_dead_code, judged)
            needless += self._refuse_needless_unused(position)
            noted = {file for file in checked - judged if not self._is_refuted(file)}
            unjudged = self._search(find_dead_code, noted, has_budget=True)

        caveats = [describe_dead_code(dead) for dead in dead_code]
        failures = [*map(refuse_dead_code, dead_code), *needless]
        if unjudged:
            caveats.append(note_unused_code(unjudged))
        if caught.reason:
            caveats.append(describe_missing_review("dead code", caught.reason))
        if caught.reason and judged:
            failures.append(leave_unknown("all code runs", caught.reason, self.jobs[position].span))
        unused = (*dead_code, *unjudged)
        return SuiteFindings(tuple(caveats), tuple(failures), caught.is_interrupt, unused)

    def _limit(self, files: set[str]) -> AbstractContextManager[None]:
        """Apply the caller's limits, and those of all the models of some files together."""
        limits = self._options.limits
        if limits.seconds is None:
            return enforce(memory=limits.memory)
        return enforce(limits.seconds * len(self._list_models_using(files)), limits.memory)

    def _can_judge_code(self, file: str) -> bool:
        """Return whether this run is strict, and checks all properties in every model of a file."""
        if not self._options.fail_on_caveats or self._options.properties:
            return False
        return self._has_declared_models(file)

    def _has_declared_models(self, file: str) -> bool:
        """Return whether this run has every model of a file as it is declared.

        Otherwise another model, constant or fault might run the code that seems dead, or satisfy a property.
        """
        jobs = self._list_jobs(file)
        if any(job.is_overridden for job in jobs) or not self._is_complete(file):
            return False
        return not find_other_model(file, jobs, list_model_folders(jobs))

    def _is_refuted(self, file: str) -> bool:
        """Return whether no model of a file has a verdict that code which never runs could explain."""
        summaries = map(self._summaries.get, self._models_by_file[file])
        return all(summary and summary.is_refuted for summary in summaries)

    def _list_jobs(self, file: str) -> list[Job]:
        return [self.jobs[position] for position in self._models_by_file[file]]

    def _refuse_needless_unused(self, position: int) -> Iterator[Surprise]:
        """Yield a failure for each `expect … unused` line whose code does run in some model.

        A model's lines are judged once, at the `position` of the last model that shares a file with it.
        """
        for job in self.jobs:
            lines = list_deferred_acceptances(job)
            if not lines:
                continue
            files = list_own_files(job)
            last_position = self._list_models_using(files)[-1]
            if last_position != position or not all(map(self._can_judge_code, files)):
                continue

            unused = {dead.point.name for dead in self._search(find_accepted_code, files)}
            for line in lines:
                if line.name not in unused:
                    yield Surprise(f"{line.name} unused", "it runs in some model", span=line.span)

    def _list_finished_files(self, position: int) -> set[str]:
        """Return the files that the model at this position is the last to use."""
        return {
            file for file, positions in self._models_by_file.items() if positions[-1] == position
        }

    def _list_summarised_files(self, position: int) -> set[str]:
        """Return the finished files of which this process has the summary of every model."""
        files = set()
        for file in self._list_finished_files(position):
            is_recorded = self._summaries.keys() >= set(self._models_by_file[file])
            if is_recorded and self._is_complete(file):
                files.add(file)
        return files

    def _list_models_using(self, files: Iterable[str]) -> list[int]:
        """Return the positions in `jobs` of the models that use any of the files."""
        return sorted({position for file in files for position in self._models_by_file[file]})

    def _is_checked(self, file: str) -> bool:
        """Return whether no limit, error or violation has cut short the check of a model of a file."""
        for position in self._models_by_file[file]:
            if position not in self._summaries:  # another worker of pytest has it
                if not _compiles(self.jobs[position]):
                    return False
            elif self._summaries[position] is None:
                return False
        return True

    def _is_complete(self, file: str) -> bool:
        """Does the run have all models of a file that it knows of, and were they checked in full?"""
        if file in self._partly_run or not self._is_checked(file):
            return False
        # A saved regression was made from another model, which this run may lack.
        jobs = self._list_jobs(file)
        return any(
            not is_saved_regression(job) or os.path.realpath(job.path) == file for job in jobs
        )

    def _get_summary(self, position: int) -> ModelSummary:
        summary = self._summaries[position]
        assert summary is not None
        return summary

    def _refuse_vacuous(self, files: set[str]) -> Iterator[Surprise]:
        """Yield a failure for each property of the files that may be vacuous in every model.

        One model clears it, by exercising it or by accepting it with `expect … vacuous`.
        """
        by_property: dict[tuple[Place, str], list[tuple[Job, PropertyVacuity]]] = defaultdict(list)
        for position in self._list_models_using(files):
            for prop in self._get_summary(position).properties:
                place = Place.from_span(prop.span)
                if place.file in files:
                    by_property[place, prop.name].append((self.jobs[position], prop))

        for (place, name), found in by_property.items():
            suspects = [prop for _, prop in found if prop.vacuous is not Vacuous.NO]
            is_accepted = any(AcceptVacuity(name) in job.acceptances for job, _ in found)
            if suspects and not is_accepted and not self._is_exercised(place.file, found):
                yield _refuse_vacuity(suspects)

    def _is_exercised(self, file: str, found: Sequence[tuple[Job, PropertyVacuity]]) -> bool:
        """Return whether one of the models of a file shows that a property has something to judge.

        A design that never commits in one model must do so in another, while the property holds. A
        counterexample does not show that, and a model that switches a bug on is another design.
        """
        exercising = [(job, prop) for job, prop in found if prop.vacuous is Vacuous.NO]
        if not any(prop.misses_goal for _, prop in found):
            return bool(exercising)
        models = self._list_jobs(file)
        return any(prop.holds and not is_bug_model(job, models) for job, prop in exercising)

    @reserve_stack
    @raised_limits()
    @new_workspace()
    def _search(
        self, search: DeadCodeSearch, files: set[str], *, has_budget: bool = False
    ) -> list[DeadCode]:
        """Run a search for dead code on the models that use the files, or recall its cached result."""
        if not files:
            return []
        models = [self._prepare_model(position) for position in self._list_models_using(files)]
        if has_budget:
            models = [model.with_budget() for model in models]
        if self._cache:
            return recall_dead_code(self._cache, search, models, files)
        return search(models, files)

    def _prepare_model(self, position: int) -> CheckedModel:
        """Return a model with what its own check has found, and has left of its time limit."""
        job = infer_endless_calls(self.jobs[position])
        options = apply_settings(job, self._options)
        summary = self._summaries.get(position)
        if summary is None:  # another worker of pytest has checked it
            return CheckedModel(job, options, statistics=None)
        if (seconds := options.limits.seconds) is not None:
            left = max(seconds - self._seconds[position], 0.0)
            options = replace(options, limits=options.limits.with_left(left))
        return CheckedModel(job, options, summary.statistics, summary.running)


@reserve_stack
@raised_limits()
def _compiles(job: Job) -> bool:
    try:
        compile_job(job)
    except Mistakes:
        return False
    return True


def _refuse_vacuity(results: Sequence[PropertyVacuity]) -> Surprise:
    """Return the failure for a property that no model is known to exercise."""
    doubtful = [result for result in results if result.vacuous is Vacuous.UNKNOWN]
    prop = (doubtful or results)[0]
    found = "that is unknown" if doubtful else "it is vacuous in every model"
    return Surprise(
        f"{describe_non_vacuity(prop.name)} in some model",
        f"{found}: {prop.reason}" if prop.reason else found,
        prop.name,
        unknown=True,
        accepted_by="" if doubtful else f"expect {prop.name} vacuous",
        kind=CaveatKind.VACUITY,
        span=prop.span,
        is_cut_short=bool(doubtful),
        is_interrupted=cause_of(prop.reason) is Cause.INTERRUPTED,
    )


def _describe_unjudged(failure: Surprise, other: Job) -> Caveat:
    """Return the caveat that replaces a failure which `other`, a model outside this run, might refute."""
    text = (
        f"not judged: whether {failure.expected}; no model of this run shows that,"
        f" but it leaves out {other.path.as_posix()}::{other.name}"
    )
    return Caveat(CaveatKind.INCOMPLETE_REVIEW, text, span=failure.span)


# ---------------------------------------------------------------- unused code
# Words the code that never ran: as a failure for each piece, or as one note if the run cannot judge it.

_ONLY_WITH_BUG = "only in models that switch a bug on"


def refuse_dead_code(dead: DeadCode) -> Surprise:
    """Return the failure for code that no model is known to run without a bug."""
    point = dead.point
    if dead.doubt:
        return leave_unknown(f"{point.cite()} runs", dead.doubt, point.span)

    if point.sort is Sort.MESSAGE:
        expected = f"{point.cite()} is received"
        found = "no model has a handler or `receive` for it"
    else:
        expected = f"{point.cite()} runs"
        found = f"it runs {_ONLY_WITH_BUG}" if dead.needs_bug else "it never runs"
    line = f"expect {point.name} unused"
    return Surprise(expected, found, accepted_by=line, kind=CaveatKind.DEAD_CODE, span=point.span)


def leave_unknown(expected: str, stop: str, span: Span) -> Surprise:
    """Return the failure for a question about dead code that a limit or an error has left open."""
    return Surprise(
        expected,
        f"that is unknown: {stop}",
        unknown=True,
        kind=CaveatKind.INCOMPLETE_REVIEW,
        span=span,
        is_cut_short=cause_of(stop) in RESUMABLE,
        is_interrupted=cause_of(stop) is Cause.INTERRUPTED,
    )


def describe_dead_code(dead: DeadCode) -> Caveat:
    """Return the caveat that goes with the failure for a piece of code."""
    point = dead.point
    if dead.doubt:
        text = f"it is unknown whether {point.cite()} runs in any model: {dead.doubt}"
        return Caveat(CaveatKind.INCOMPLETE_REVIEW, text, span=point.span)
    verb = "is received" if point.sort is Sort.MESSAGE else "runs"
    where = _ONLY_WITH_BUG if dead.needs_bug else "in no model"
    return Caveat(CaveatKind.DEAD_CODE, f"{point.cite()} {verb} {where}", span=point.span)


def note_unused_code(found: Sequence[DeadCode]) -> Caveat:
    """Return one note that names all the code which the models of this run were not seen to run."""
    groups: dict[str, list[str]] = {}
    for dead in found:
        groups.setdefault(_choose_heading(dead), []).append(dead.point.cite())
    text = "; ".join(f"{heading}: {', '.join(cited)}" for heading, cited in groups.items())

    is_undecided = all(dead.doubt for dead in found)
    kind = CaveatKind.INCOMPLETE_REVIEW if is_undecided else CaveatKind.DEAD_CODE
    return Caveat(kind, text, span=found[0].point.span)


def _choose_heading(dead: DeadCode) -> str:
    if dead.doubt:
        return f"not seen to run before the search stopped ({dead.doubt})"
    if dead.point.sort is Sort.MESSAGE:
        return "never received"
    return f"ran {_ONLY_WITH_BUG}" if dead.needs_bug else "never ran"
