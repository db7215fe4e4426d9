"""Seeks the runs that a property excuses with the faults that it tolerates.

Example: with `expect fifo_order tolerates { duplicate at most 1 }`, in a model that can also reorder, the
model's own check finds the guarantee violated, and so seeks no excuse. But the line claims as much as a model
with only that fault and `expect fifo_order holds`, which fails `--strict` if it delivers a message twice.
So that model is checked and reviewed too.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.checker.comparison.strict.model import refuse_excuses
from dsmc.checker.comparison.tolerance.lattice import Lattice, Point, is_within
from dsmc.checker.comparison.tolerance.search import Checker
from dsmc.checker.coverage.survey import Survey
from dsmc.checker.expectations import list_accepted_excuses
from dsmc.checker.guarantee_parts import list_guarantee_parts, map_covered_parts
from dsmc.checker.nested import CheckContext
from dsmc.checker.nested.purposes import CheckPurpose
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Surprise
from dsmc.checker.review.loop import run_reviews
from dsmc.checker.review.table import EXCUSE_REVIEWS
from dsmc.checker.run.runner import Runner
from dsmc.checker.verdicts import find_named_result
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import RESUMABLE, cause_of
from dsmc.engine.time_left import TimeLeft
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectProperty
from dsmc.frontend.variants import derive
from dsmc.ir.system import Invariant


class ToleratedReview:
    """Reviews the properties of a model with each of the largest budgets that they tolerate.

    `pinned` has the budgets of each `tolerates` line that is met, by the name of its property.
    """

    def __init__(
        self,
        lattice: Lattice,
        pinned: Mapping[str, Sequence[Point]],
        options: Options,
        check: Checker,
        watch: Watcher | None,
    ) -> None:
        self._lattice = lattice
        self._pinned = pinned
        self._options = options
        self._check = check
        self._watch = watch
        self._seconds_left = TimeLeft(options.limits.seconds)

    def add_to(self, report: Report) -> Report:
        """Return the model's report with the reviewed results and, under `--strict`, their failures."""
        failures: dict[tuple[str, str], Surprise] = {}
        warnings: list[Diagnostic] = []
        for point, names in self._list_budgets(report).items():
            if report.interrupted:
                break
            claimed = [name for name in names if self._is_claimed(report.job, name, point)]
            reviewed = self._review(report.job, point, names, claimed)
            holding = [
                result
                for result in reviewed.results
                if result.name in claimed and result.verdict is Verdict.HOLDS
            ]
            report = replace(
                report,
                tolerated_results=(*report.tolerated_results, *holding),
                interrupted=reviewed.interrupted,
            )
            if self._options.fail_on_caveats:
                for failure in _list_failures(reviewed, claimed, self._lattice.describe(point)):
                    failures.setdefault((failure.property, failure.accepted_by), failure)
                warnings += reviewed.warnings

        cited = {failure.excuse.warning for failure in failures.values() if failure.excuse}
        return replace(
            report,
            surprises=(*report.surprises, *failures.values()),
            warnings=(*report.warnings, *(w for w in warnings if w.code in cited)),
        )

    def _list_budgets(self, report: Report) -> dict[Point, list[str]]:
        """Return the properties to check with each budget. The model's own check covers the largest."""
        budgets: dict[Point, list[str]] = {}
        for name, points in self._pinned.items():
            if _is_plain_invariant(report, name):
                continue
            names = _list_with_other_part(report.job, name)
            if not (self._options.fail_on_caveats or _has_acceptance_to_judge(report, names)):
                continue
            for point in points:
                if point != self._lattice.top:
                    budgets[point] = list(dict.fromkeys([*budgets.get(point, ()), *names]))
        return budgets

    def _is_claimed(self, job: Job, name: str, point: Point) -> bool:
        """Return whether a property should hold with a budget. A part should, unless a line gives it up."""
        name = map_covered_parts(job).get(name, name)
        if name in self._pinned:
            return any(is_within(point, largest) for largest in self._pinned[name])
        lines = (line for line in job.expectations if isinstance(line, ExpectProperty))
        return all(line.outcome == "holds" for line in lines if line.name == name)

    def _review(self, job: Job, point: Point, names: list[str], claimed: list[str]) -> Report:
        """Check and review the model that has only this budget, and expects the `claimed` to hold."""
        variant = derive(job, faults=self._lattice.list_clauses(point), properties=names)
        # The reviews read from these lines which properties must be searched in full.
        lines = tuple(
            ExpectProperty(name, "holds" if name in claimed else "violated", None) for name in names
        )
        model = replace(variant.job, expectations=lines, acceptances=job.acceptances)

        purpose = CheckPurpose.EXPECTED_TOLERANCE
        report = self._check(replace(variant, job=model), self._allot(names), self._watch, purpose)

        options = self._allot(names)
        runner = Runner(options.limits, self._watch)
        context = CheckContext(report.job, options, runner, survey=Survey())
        return run_reviews(EXCUSE_REVIEWS, context, report)

    def _allot(self, names: list[str]) -> Options:
        """Return the options for these properties, with the time that is left."""
        limits = self._options.limits.with_left(self._seconds_left())
        return replace(self._options, properties=tuple(names), limits=limits)


def _is_plain_invariant(report: Report, name: str) -> bool:
    """Return whether a property is an invariant that no guarantee has made. Those have no excuses."""
    promises = unchosen(report.job).promises
    if any(name in promise.list_names() for promise in promises):
        return False
    return isinstance(find_named_result(report, name).prop, Invariant)


def _list_with_other_part(job: Job, name: str) -> list[str]:
    """Return a property, or both properties of its guarantee, whose excuses are sought together."""
    for part in list_guarantee_parts(job):
        if name in (part.guarantee, part.name):
            return [part.guarantee, part.name]
    return [name]


def _has_acceptance_to_judge(report: Report, names: list[str]) -> bool:
    """Return whether the model's own check would judge an `expect … excuses` line for these properties.

    It does so even without `--strict`, and must not refuse a line that is true with the tolerated faults.
    """
    return any(
        result.verdict is Verdict.HOLDS and list_accepted_excuses(report.job, result.name)
        for result in report.results
        if result.name in names
    )


def _list_failures(reviewed: Report, claimed: list[str], faults: str) -> Iterator[Surprise]:
    """Yield a failure for each excuse that no line accepts, and for each review that could not begin."""
    for name in claimed:
        result = find_named_result(reviewed, name)
        expected = f"{name} excuses no run with {faults}"
        if result.verdict is Verdict.HOLDS:
            for failure in refuse_excuses(reviewed, result):
                yield replace(failure, expected=expected, tolerated_faults=faults)
        elif result.verdict is Verdict.UNKNOWN:
            is_limited = cause_of(result.note) in RESUMABLE
            found = f"unknown ({result.note})"
            yield Surprise(
                expected,
                found,
                name,
                unknown=True,
                is_cut_short=is_limited,
                tolerated_faults=faults,
            )
