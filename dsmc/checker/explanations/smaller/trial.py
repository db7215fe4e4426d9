"""Checks one smaller instance, with a counted amount of work."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.base.phases import phase
from dsmc.base.work import measure_work
from dsmc.checker.details.configuration import format_flags
from dsmc.checker.explanations.smaller.instances import label_traces
from dsmc.checker.explanations.smaller.sizes import Size
from dsmc.checker.findings import skip_search
from dsmc.checker.known import KnownResults
from dsmc.checker.nested import CheckContext, run_nested
from dsmc.checker.nested.purposes import CheckPolicy, CheckPurpose
from dsmc.checker.options import Options, Report, Shortcut, SmallerInstance
from dsmc.checker.results import Result
from dsmc.checker.review.table import review_vacuity
from dsmc.checker.run.context import RunState
from dsmc.checker.run.costs import estimate_overhead
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.engine.outcome import Statistics
from dsmc.engine.progress import Progress
from dsmc.engine.stop import Cause, cause_of
from dsmc.frontend.project import Job, Overrides
from dsmc.frontend.variants import derive
from dsmc.ir.system import NoError
from dsmc.ir.width import count_widest_fold, most_choices
from dsmc.smt.workspace import new_workspace

#: After these stops, an instance may still be decided when it is tried again.
_TEMPORARY = {Cause.ABANDONED, Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY}
#: An instance is cheap if its transitions took at most this share of the work that it may take.
_CHEAP = 0.1


class Precedent(NamedTuple):
    """How an instance was decided. The check of a larger one skips the attempts that failed on it."""

    statistics: Statistics | None = None
    shortcut: Shortcut | None = None


class Trial:
    """The check of one instance, on behalf of that of the `requested` one. Raises `Mistakes`."""

    def __init__(
        self,
        job: Job,
        overrides: Overrides,
        options: Options,
        requested: RunState,
        precedent: Precedent = Precedent(),  # noqa: B008
    ) -> None:
        stated = tuple(
            setting
            for setting in overrides.constants
            if setting.partition("=")[0] not in job.inferred
        )
        self._flags = format_flags(Overrides(stated, overrides.faults))
        self._requested = requested
        faults = None if overrides.faults is None else [overrides.faults]
        selected = options.properties or None
        smaller = derive(job, constants=overrides.constants, faults=faults, properties=selected)
        self._variant = ProgramVariant.compile(smaller, review_vacuity)
        self._variant = self._variant._replace(shortcut=precedent.shortcut)
        self.traits = self._variant.traits
        #: The most choices of one step, times the most values that a quantifier goes through for each.
        self.width = most_choices(self._variant.system) * count_widest_fold(self._variant.system)
        self._runner = Runner(options.limits, self._show)
        self._parent = CheckContext(job, options, self._runner, statistics=precedent.statistics)
        #: How this instance was decided, once it is.
        self.precedent: Precedent | None = None
        self._search_work = 0.0
        self._budget = 0.0
        self._meter_at_start = measure_work()

    @property
    def work(self) -> float:
        """The work so far."""
        overhead = estimate_overhead(self._variant.system, self._runner.log)
        return self._search_work + overhead + measure_work() - self._meter_at_start

    @phase("checking a smaller instance")
    @new_workspace()  # the solver's answers to the requested check must not depend on this one
    def run(
        self, work: float, on_violation: Callable[[SmallerInstance], None] = lambda _: None
    ) -> tuple[SmallerInstance, Size]:
        """Check the instance until its work runs out. Ctrl-C raises `KeyboardInterrupt`."""

        def pass_on(result: Result) -> None:
            results = (label_traces(result, self._flags),)
            uncounted = skip_search().statistics
            instance = SmallerInstance(self._flags, self._variant.job, results, uncounted)
            if instance.violations and not isinstance(result.prop, NoError):
                on_violation(instance)
                if self._requested.countdown.has_begun:  # its run has failed that check
                    self._runner.abandon()

        self._budget = work
        began = time.perf_counter()
        parent = replace(self._parent, known=KnownResults(pass_on, lambda _: None))
        report = run_nested(parent, self, CheckPurpose.SMALLER)
        self._parent.runner.raise_if_stopped()

        stopped = self._runner.stopped or report.statistics.stopped
        statistics = report.statistics
        if not statistics.states:  # the check ended after a shortcut, before its own search
            searches = (entry.statistics for entry in self._runner.log if entry.statistics)
            statistics = max(searches, key=lambda search: search.states, default=statistics)
        statistics = replace(statistics, seconds=time.perf_counter() - began, stopped=stopped)

        results = tuple(label_traces(result, self._flags) for result in report.results)
        causes = {cause_of(result.note) for result in results} - {None, Cause.FIRST_FOUND}
        is_cheap = not causes and self._search_work <= _CHEAP * work
        size = Size(
            self._runner.log,
            is_finished=not causes,
            needs_work=bool(causes & _TEMPORARY),
            is_cheap=is_cheap,
        )
        self.precedent = None if causes else Precedent(report.statistics, report.shortcut)
        return SmallerInstance(self._flags, report.job, results, statistics), size

    def decide(self, check: CheckContext, policy: CheckPolicy) -> Report:
        """See `NestedVariant`."""
        self._runner = check.runner
        self._runner.on_work = self._count_work
        return self._variant.decide(check, policy)

    def _count_work(self, work: float) -> None:
        self._search_work += work
        if self.work > self._budget:
            self._runner.abandon()

    def _show(self, now: Progress) -> None:
        if watch := self._requested.watch:
            watch(replace(now, note=f"smaller instance: {self._flags}"))
