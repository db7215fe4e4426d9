"""Checks smaller instances in the planned order, and explains unknown results by them."""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Collection, Container, Iterator
from contextlib import suppress

from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.known import KnownResults
from dsmc.checker.options import Growth, Options, Report, SmallerInstance
from dsmc.checker.results import LogEntry, Result
from dsmc.checker.smaller.confirming import ConfirmedRuns
from dsmc.checker.smaller.dimensions import Dimension, list_dimensions, lower_values
from dsmc.checker.smaller.order import Point, move, plan_trials
from dsmc.checker.smaller.sizes import Size, compare_sizes
from dsmc.checker.smaller.trial import Precedent, Trial
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import Cause, Stop, Stopped, catch_stop, cause_of, time_limit
from dsmc.frontend.project import Job, Overrides, apply_overrides
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir.system import NoError

#: An instance is due when the allowance covers the work of the last one, or this share of the work that
#: it may take. One that takes all of that shows that the requested check is far from its end.
_COVERED = 0.2
#: Below these, a lower bound on a growth factor says too little, and an exact factor is no growth.
_LEAST_BOUND, _LEAST_FACTOR = 2.0, 1.1
#: `seek` skips an instance with more choices in one step, because replaying its runs is no counted work.
_WIDEST_SOUGHT = 1 << 10
_OWN_ERROR = "it has a range error that the same steps do not show in the requested instance"


class Trials:
    """The smaller instances of one check."""

    def __init__(
        self,
        job: Job,
        options: Options,
        known: KnownResults,
        watch: Watcher | None,
        announce: Callable[[SmallerInstance], None],
    ) -> None:
        self._job, self._options, self._watch, self._announce = job, options, watch, announce
        self._known = known
        self.confirmed = ConfirmedRuns(job, options, known)
        self._sizes: dict[tuple[Point, float], Size | None] = {}
        self._instances: dict[Point, SmallerInstance] = {}
        self._precedents: dict[Point, Precedent] = {}
        self._log: list[LogEntry] = []
        self._is_valid = functools.cache(self._typecheck)
        #: The work of all instances and of the last, and the allowance at which the next is due.
        self.spent = self._last = self._due = 0.0
        #: The properties for which `seek` needs runs.
        self._sought: Collection[str] = ()
        #: Whether the check has ended, so that the time of the instances is not the user's limit.
        self.has_own_time = False

    def proceed(
        self, allowance: float, seconds_left: Callable[[], float | None], *, needs_one: bool = False
    ) -> str:
        """Check the next instances while the allowance lasts. Return the limit or Ctrl-C that stopped it.

        With `needs_one`, go on beyond the allowance until an instance is decided.
        """

        def is_due() -> bool:
            is_needed = needs_one and not any(one.is_decided for one in self._instances.values())
            is_wanted = is_needed or self._due <= allowance
            return is_wanted and seconds_left() != 0 and not self._has_found_enough()

        if not is_due():
            return ""
        try:
            with catch_stop() as caught:
                thresholds = [n for n, one in enumerate(self._dimensions) if one.is_threshold]
                faults = [n for n, one in enumerate(self._dimensions) if one.fault]
                plan = plan_trials(self._top, self._is_valid, thresholds, faults)
                trial = next(plan)
                while True:
                    if trial in self._sizes:
                        trial = plan.send(self._sizes[trial])
                        continue
                    self._due = self.spent + min(self._last, _COVERED * trial[1])
                    if not is_due():
                        break
                    self._check(*trial, seconds_left())
        except StopIteration:
            self._due = math.inf
        if cause_of(caught.reason) not in (None, Cause.INTERRUPTED, Cause.TIME_LIMIT):
            self._due = max(self._due, 2 * allowance)  # the paused search may need the memory
        return caught.reason

    def seek(
        self, names: Collection[str], allowance: float, seconds_left: Callable[[], float | None]
    ) -> str:
        """Like `proceed`, but only until the named properties have runs in the requested instance."""
        self._sought = names
        return self.proceed(self.spent + allowance, seconds_left)

    def _has_found_enough(self) -> bool:
        found = [name in self.confirmed for name in self._sought]
        return any(found) and (self._options.first or all(found))

    @overtime()
    def explain(self, report: Report) -> Report:
        """Add the attempts, and if a property is unknown, the instances and the values to lower."""
        requested = Size(report.attempts)
        report = replace(report, attempts=(*report.attempts, *self._log))
        unknown = (r for r in report.results if r.verdict is Verdict.UNKNOWN)
        names = {r.name for r in unknown if cause_of(r.note) is not Cause.FIRST_FOUND}
        if not names:
            return report
        measured = sorted(self._compare_neighbours(requested), key=lambda one: -one.factor)
        largest = {one.name: one for one in reversed(measured)}
        growth = (g for g in measured if largest[g.name] is g and g.factor >= _LEAST_FACTOR)
        rest = (d for d in self._dimensions if not (d.name in largest or d.is_threshold or d.fault))
        decided = {r.name for r in report.results if r.verdict is not Verdict.UNKNOWN}
        return replace(
            report,
            smaller=tuple(_omit(one, decided) for one in self._select(names)),
            growth=tuple(growth),
            unmeasured=tuple(dimension.name for dimension in rest),
        )

    @cached_property
    def _dimensions(self) -> list[Dimension]:
        return list_dimensions(self._job)

    @property
    def _top(self) -> Point:
        return tuple(len(dimension.values) - 1 for dimension in self._dimensions)

    def _write(self, point: Point) -> Overrides:
        positions = zip(self._dimensions, point, self._top, strict=True)
        return lower_values(self._job, [(d, d.values[n]) for d, n, top in positions if n < top])

    def _typecheck(self, point: Point) -> bool:
        with suppress(Mistakes):
            job = apply_overrides(self._job, self._write(point))
            return check_spec(job.files, job.instance).program is not None
        return False

    def _check(self, point: Point, work: float, seconds: float | None) -> None:
        """Check an instance, and record its size. Raises `Stopped` if the time runs out."""
        options = replace(self._options, limits=self._options.limits.with_left(seconds))
        below = [one for p, one in self._precedents.items() if _is_within(p, point)]
        try:
            precedent = below[-1] if below else Precedent()
            trial = Trial(self._job, self._write(point), options, self._watch, precedent)
            if self._sought and trial.width > _WIDEST_SOUGHT:
                self._sizes[point, work] = Size(())
                return
            found, size = trial.run(work)
        except Mistakes:
            self._sizes[point, work] = None
            return
        if trial.precedent:
            self._precedents[point] = trial.precedent
        self._last = trial.work
        self.spent += self._last
        is_late = any(cause_of(result.note) is Cause.TIME_LIMIT for result in found.results)
        found = _hide_time_limit(found) if self.has_own_time else found
        if error := self._find_own_error(found):
            found = _retract(found, error)
            # The error cut its runs short, so the instance measures nothing.
            size = size._replace(attempts=())
        s = found.statistics
        self._log.append(LogEntry("smaller", found.flags, "smaller instance", s.seconds, s))
        shown = _omit(found, self._known.decided)
        if shown.results and self._is_news(point, shown):
            self._announce(shown)
        self._instances[point] = found
        self.confirmed.add(found)
        if is_late:
            raise Stopped(time_limit(options.limits.all_seconds))
        self._sizes[point, work] = size

    def _find_own_error(self, found: SmallerInstance) -> Result | None:
        """Return the range error of an instance, unless the requested one has it too.

        Lowering a constant can narrow a type, or take away an amount that the code subtracts.
        """
        violated = (result for result in found.results if result.verdict is Verdict.VIOLATED)
        error = next((result for result in violated if isinstance(result.prop, NoError)), None)
        return None if error is None or self.confirmed.has_error(error.trace) else error

    def _is_news(self, point: Point, found: SmallerInstance) -> bool:
        violated = {r.name for earlier in self._instances.values() for r in earlier.violations}
        is_largest = found.is_decided and not self._is_exceeded(point)
        return is_largest or any(result.name not in violated for result in found.violations)

    def _is_exceeded(self, point: Point) -> bool:
        """Return whether a larger instance is decided."""
        decided = (p for p, one in self._instances.items() if one.is_decided and p != point)
        return any(_is_within(point, other) for other in decided)

    def _select(self, unknown: set[str]) -> tuple[SmallerInstance, ...]:
        """Return the largest decided instances, and one that violates each unknown property, if any."""
        instances = self._instances
        largest = [p for p, one in instances.items() if one.is_decided and not self._is_exceeded(p)]
        largest.sort(key=sum, reverse=True)
        last = {r.name: p for p in (*instances, *largest) for r in instances[p].violations}
        violating = (point for name, point in last.items() if name in unknown)
        return tuple(instances[point] for point in dict.fromkeys((*largest, *violating)))

    def _compare_neighbours(self, requested: Size) -> Iterator[Growth]:
        """Yield the factors between instances that differ by one step."""
        sizes = {point: size for (point, _), size in self._sizes.items() if size}
        for point, small in sizes.items():
            for n, dimension in enumerate(self._dimensions):
                above = move(point, n, point[n] + 1)
                large = requested if above == self._top else sizes.get(above)
                factor = large and compare_sizes(small, large)
                if factor and (factor.is_exact or factor.value >= _LEAST_BOUND):
                    low, high = dimension.values[point[n] : point[n] + 2]
                    yield Growth(
                        dimension.name, low, high, factor.value, factor.is_exact, dimension.fault
                    )


def _hide_time_limit(found: SmallerInstance) -> SmallerInstance:
    """Say that the plan has ended the check of an instance, in place of a limit that nobody set."""

    def reword(stop: str) -> str:
        return Stop(Cause.ABANDONED) if cause_of(stop) is Cause.TIME_LIMIT else stop

    results = tuple(replace(result, note=reword(result.note)) for result in found.results)
    statistics = replace(found.statistics, stopped=reword(found.statistics.stopped))
    return SmallerInstance(found.flags, found.job, results, statistics)


def _retract(found: SmallerInstance, error: Result) -> SmallerInstance:
    """Return the instance as an undecided one, without the trace of its range error."""
    unknown = Result(error.prop, Verdict.UNKNOWN, note=_OWN_ERROR)
    results = tuple(unknown if result is error else result for result in found.results)
    return SmallerInstance(found.flags, found.job, results, found.statistics)


def _is_within(point: Point, other: Point) -> bool:
    """Return whether no value of an instance is larger than in another."""
    return all(map(int.__le__, point, other))


def _omit(found: SmallerInstance, decided: Container[str]) -> SmallerInstance:
    """Drop the results of the properties that are decided in the requested instance."""
    kept = tuple(r for r in found.results if r.name not in decided)
    return SmallerInstance(found.flags, found.job, kept, found.statistics)
