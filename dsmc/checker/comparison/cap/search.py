"""Checks the properties of a design without and during a partition.

Consistency is checked under partitions that heal, because a stale value may need the link to return
before anyone sees it. Availability is checked under partitions that last, because waiting for one to heal
is no response.

A partition only adds runs, since it never has to occur. So what holds with one also holds without, and
that search is left out. Only its vacuity may differ.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TypeAlias

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE
from dsmc.checker.comparison.cap.classes import Class, Classification, Finding, Row, find_class
from dsmc.checker.inputs.endless_calls import infer_endless_calls
from dsmc.checker.inputs.partitions import (
    NO_FAULTS,
    Faults,
    Partitions,
    PartitionScope,
    find_partitions,
)
from dsmc.checker.limited import report_unknown, run_limited
from dsmc.checker.nested import CheckContext
from dsmc.checker.options import Options, Report
from dsmc.checker.readings.rows import apply_readings
from dsmc.checker.results import Result, Vacuous
from dsmc.checker.review.table import review_vacuity
from dsmc.checker.run.runner import Runner
from dsmc.checker.verdicts import doubt_if_time_stops, find_named_result
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import INTERRUPTED
from dsmc.engine.time_left import OPEN_ENDED_FRACTION, TimeShares
from dsmc.frontend.cap_requirements import Requirement, list_requirements
from dsmc.frontend.compile import program_of
from dsmc.frontend.lower.servers import find_cap_topology
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import describe_clause, list_fault_clauses
from dsmc.frontend.syntax.ast import FaultClause
from dsmc.frontend.variants import JobVariant, Rewrite, derive
from dsmc.histories.declarations import Subject
from dsmc.ir.system import Temporal

VariantChecker: TypeAlias = Callable[[JobVariant, Options], Report]
#: Properties that share a search.
_Group: TypeAlias = tuple[Requirement, ...]

_NO_PROPERTY = Diagnostic(
    "D715",
    "the spec has no property to check under a partition",
    NOWHERE,
    "",
    "declare a `history` with `begin` and `end`, or properties: an `invariant` and a `leads to`",
)


class _OneWay(Frozen):
    """The broadcasts whose senders do not deliver their own messages, and those of which that is unknown."""

    certain: tuple[str, ...]
    possible: tuple[str, ...]


class ClassSearch:
    """Runs the checks of one model. They share the time limit, although their number is not known.

    `expect cap` passes the report of the model's `own_check`, and needs only the class. A row then
    repeats the finding with a partition in place of one without, unless that could change the class.
    """

    def __init__(
        self,
        job: Job,
        options: Options,
        check: VariantChecker,
        rewrite: Rewrite | None = None,
        own_check: Report | None = None,
    ) -> None:
        self._job = job
        self._own_check = own_check
        self._options = options
        self._check_variant = check
        self._rewrite = rewrite
        self._shares = TimeShares[tuple[_Group, Faults]](options.limits.seconds)
        self._jobs_by_faults: dict[str, Job] = {}
        self.reports: dict[tuple[_Group, str], Report] = {}
        self.is_interrupted = False

    def classify(self) -> Classification:
        """Check every property on which the class may depend.

        Raises `Mistakes`, and `KeyboardInterrupt` if no check with a partition has begun.
        """
        classification = self._classify_once()
        for timed_out in self._shares.list_retries():
            for (group, faults), seconds in self._shares.take_turns(timed_out):
                if not self.is_interrupted:
                    self._search_group(group, faults, seconds)
            if self.is_interrupted:
                break
            with suppress(KeyboardInterrupt):  # the earlier table stays
                classification = self._classify_once()
        return classification

    def _classify_once(self) -> Classification:
        """Build the table from the reports so far, and run the checks that it still lacks."""
        program = program_of(self._job)
        one_way = self._find_one_way(list_requirements(program))
        requirements = list_requirements(program, one_way.certain)
        if not requirements:
            raise Mistakes((_NO_PROPERTY,))

        topology = find_cap_topology(program, one_way.certain)
        topology.require_known_servers()
        partitions = find_partitions(self._job, program, topology)
        groups = _group_requirements(requirements)
        # First check without a partition. For guarantees of consistency that is put off, since it is
        # needless if they hold with one.
        for group in groups:
            if not (self._own_check or _are_consistency_guarantees(group)):
                self._check_group(group, Faults(partitions.others))
        if self.is_interrupted:
            raise KeyboardInterrupt(INTERRUPTED)

        rows = self._build_rows(groups, partitions)
        if partitions.scope is PartitionScope.SERVERS and find_class(rows) is Class.BOTH:
            # Splitting the servers costs nothing, so try partitions that also cut clients off.
            partitions = replace(partitions, scope=PartitionScope.CLIENTS)
            rows = self._build_rows(groups, partitions)
        rows.sort(key=lambda row: requirements.index(row.requirement))
        return Classification(tuple(rows), partitions, one_way.certain, one_way.possible)

    def check_without_faults(self, required: Requirement) -> Finding:
        """Check one property without a partition, and without the spec's other faults."""
        return self._check_property(required, (required,), NO_FAULTS)

    def derive_job(self, faults: Faults) -> Job:
        """Return the job with other faults. It is cached, so that its type check is too."""
        if faults.text not in self._jobs_by_faults:
            lines: list[FaultClause | str] = [*faults.others, *faults.partitions]
            self._jobs_by_faults[faults.text] = derive(self._job, faults=lines).job
        return self._jobs_by_faults[faults.text]

    def derive_search(self, rewrite: Rewrite) -> ClassSearch:
        """Return a search of a changed spec, which gets the time that is left."""
        options = self._limit_time(self._shares.seconds_left())
        return ClassSearch(self._job, options, self._check_variant, rewrite)

    def share_time(self) -> Options:
        """Return the options of a review or an explanation, which gets half of the remaining time."""
        return self._limit_time(self._shares.seconds_left(among=2))

    def _limit_time(self, seconds: float | None) -> Options:
        return replace(self._options, limits=self._options.limits.with_left(seconds))

    def _find_one_way(self, requirements: Sequence[Requirement]) -> _OneWay:
        """Find the broadcasts whose senders do not deliver their own messages, and so get no response.

        Their `available`, which `cap` adds to the spec, is violated or vacuous even without faults.
        """
        certain = []
        possible = []
        for required in requirements:
            is_added = required.is_availability and not required.is_declared
            if is_added and required.promise and required.subject is Subject.BROADCAST:
                result = self.check_without_faults(required).result
                if result.verdict is Verdict.VIOLATED or result.vacuous is Vacuous.YES:
                    certain.append(required.promise.history)
                elif result.verdict is Verdict.UNKNOWN or result.vacuous is Vacuous.UNKNOWN:
                    possible.append(required.promise.history)
        return _OneWay(tuple(certain), tuple(possible))

    def _build_rows(self, groups: Sequence[_Group], partitions: Partitions) -> list[Row]:
        rows = []
        for group in groups:
            rows += [self._build_row(required, group, partitions) for required in group]
        return rows

    def _build_row(self, required: Requirement, group: _Group, partitions: Partitions) -> Row:
        """Check a property with a partition and without, and if necessary with no fault but the partition."""
        partitioned = self._find_partitioned(required, group, partitions)
        verdict = partitioned.result.verdict
        decides_availability = required.is_availability and required.is_decisive
        loses_availability = decides_availability and verdict is Verdict.VIOLATED
        is_only_fault = not partitions.others
        settles_class = verdict is Verdict.HOLDS or (loses_availability and is_only_fault)
        if self._own_check and settles_class:
            # `expect cap` needs only the class, so the check without a partition is skipped.
            return Row(required, partitioned, partitioned)

        baseline = self._find_baseline(required, group, partitions)
        may_fail_anyway = baseline.result.verdict is not Verdict.HOLDS
        alone = None
        if may_fail_anyway and decides_availability and partitions.others:
            # The other faults may cost availability already. See whether the partition alone does.
            alone = self._find_partitioned(required, group, replace(partitions, others=()))
        return Row(required, baseline, partitioned, alone)

    def _find_baseline(
        self, required: Requirement, group: _Group, partitions: Partitions
    ) -> Finding:
        """Return the finding without a partition.

        Guarantees of consistency that hold under the widest partition also hold without it. They then need
        no search, only a review of whether they have become vacuous.
        """
        faults = Faults(partitions.others)
        if _are_consistency_guarantees(group):
            widest = self._check_group(group, partitions.build_widest(heals=True))
            results = [find_named_result(widest, member.name) for member in group]
            results = [doubt_if_time_stops(widest, result) for result in results]
            is_known = (group, faults.text) in self.reports or self.is_interrupted
            if all(map(_holds_without_caveat, results)) and not is_known:
                variant = self._derive_variant(group, faults)
                reviewed = _review_vacuity(variant, self.share_time(), widest)
                self._record(group, faults, reviewed)  # so the call below does not search
        return self._check_property(required, group, faults)

    def _find_partitioned(
        self, required: Requirement, group: _Group, partitions: Partitions
    ) -> Finding:
        """Return the finding under a partition: one that lasts for availability, or else one that heals."""
        if required.is_availability:
            return self._check_property(required, group, partitions.build_faults(heals=False))

        # Consistency should survive any partition, so the report says if cutting off clients costs it.
        widest = self._check_property(required, group, partitions.build_widest(heals=True))
        if widest.result.verdict is Verdict.HOLDS:
            return widest
        baseline = self._find_baseline(required, group, partitions)
        if widest.result.verdict is baseline.result.verdict:
            return widest  # the partition changes nothing, so neither would a narrower one
        return self._check_property(required, group, partitions.build_faults(heals=True))

    def _check_property(self, required: Requirement, group: _Group, faults: Faults) -> Finding:
        report = self._check_group(group, faults)
        result = apply_readings(self._job, report, find_named_result(report, required.name))
        readings = (r for r in report.readings if r.reading and required.name in r.reading.owners)
        return Finding(doubt_if_time_stops(report, result), (faults,), tuple(readings))

    def _check_group(self, group: _Group, faults: Faults) -> Report:
        """Return the report on some properties under some faults, which is computed once."""
        key = group, faults.text
        if key in self.reports:
            return self.reports[key]
        if self._own_check and _has_decided(self._own_check, group, faults):
            return self._own_check
        if self.is_interrupted:
            return report_unknown(self._job, self._options, INTERRUPTED)

        seconds = self._shares.allot((group, faults), OPEN_ENDED_FRACTION)
        return self._search_group(group, faults, seconds)

    def _search_group(self, group: _Group, faults: Faults, seconds: float | None) -> Report:
        report = self._check_variant(self._derive_variant(group, faults), self._limit_time(seconds))
        self._record(group, faults, report)
        if report.has_timed_out:
            self._shares.record_timeout((group, faults))
        return report

    def _record(self, group: _Group, faults: Faults, report: Report) -> None:
        self.reports[group, faults.text] = report
        self.is_interrupted = report.interrupted

    def _derive_variant(self, group: _Group, faults: Faults) -> JobVariant:
        """Return the spec with these faults and only these properties, adding those that it lacks."""
        undeclared = [required for required in group if not required.is_declared]
        return derive(
            self.derive_job(faults),
            properties=[required.name for required in group],
            guarantees=[required.promise for required in undeclared if required.promise],
            rewrite=self._rewrite,
        )


def _are_consistency_guarantees(group: _Group) -> bool:
    return all(required.promise and not required.is_availability for required in group)


def _holds_without_caveat(result: Result) -> bool:
    """Return whether a property holds with all its readings, is known not to be vacuous, and is not temporal.

    A temporal one has antecedents, and only its own search shows whether fewer faults still reach them.
    """
    is_temporal = isinstance(result.prop, Temporal)
    return result.verdict is Verdict.HOLDS and not result.is_qualified and not is_temporal


def _review_vacuity(variant: JobVariant, options: Options, wider: Report) -> Report:
    """Return the report on a variant without searching it, given that its guarantees hold with more faults.

    The verdicts are taken from `wider`, the report with those faults. Only vacuity is checked again.
    """

    def review() -> Report:
        job = infer_endless_calls(variant.job)
        program = replace(variant, job=job).program
        check = CheckContext(job, options, Runner(options.limits), program=program)
        return review_vacuity(check, replace(wider, job=job, attempts=(), warnings=()))

    return run_limited(
        review,
        options.limits,
        lambda stop, seconds: report_unknown(variant.job, options, stop, seconds=seconds),
    )


def _has_decided(report: Report, group: _Group, faults: Faults) -> bool:
    """Return whether a model's own check has had these faults, and has decided these properties."""
    declared = map(describe_clause, list_fault_clauses(report.job))
    if sorted(declared) != sorted(faults.lines):
        return False
    decided = {result.name for result in report.results if result.verdict is not Verdict.UNKNOWN}
    return all(required.is_declared and required.name in decided for required in group)


def _group_requirements(requirements: Sequence[Requirement]) -> list[_Group]:
    """Group the properties that can share a search: the declared ones of availability, and of consistency.

    A guarantee that the spec does not declare is searched alone, since it would enlarge the others' states.
    """
    groups: dict[tuple[bool, str], _Group] = {}
    for required in requirements:
        key = required.is_availability, "" if required.is_declared else required.name
        groups[key] = (*groups.get(key, ()), required)
    return list(groups.values())
