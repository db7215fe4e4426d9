"""Classifies a design by whether it stays consistent or available under a partition.

Consistency is checked under partitions that heal, because a stale value may need the link to return
before anyone sees it. Availability is checked under partitions that last, because waiting for one to heal
is no response.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.analyses.cap.partitions import Faults, Partitions, Scope, find_partitions
from dsmc.analyses.cap.table import Class, Finding, Kept, Remainder, Row, Table, find_class
from dsmc.analyses.families import (
    Cell,
    Family,
    FamilyChecker,
    find_named_result,
    is_vacuous,
    list_families,
)
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE
from dsmc.checker.api import Options, Report, check_variant, program_of
from dsmc.checker.limited import report_unknown
from dsmc.checker.results import Vacuous
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import INTERRUPTED
from dsmc.engine.time_left import TimeLeft
from dsmc.frontend.cap_requirements import Requirement, list_requirements, needs_coordination
from dsmc.frontend.guarantees import find_history, find_subject, state_guarantee
from dsmc.frontend.lower.requests import list_inferences
from dsmc.frontend.lower.servers import find_cap_topology
from dsmc.frontend.project import Job
from dsmc.frontend.syntax.ast import FaultClause
from dsmc.frontend.variants import derive
from dsmc.histories.declarations import Subject, list_declarations
from dsmc.ir.history import History, Promise
from dsmc.ir.protocol import NetworkKind, Program
from dsmc.ir.system import Storage

__all__ = ["Class", "Row", "Table", "cap"]

_NO_PROPERTY = Diagnostic(
    "D715",
    "the spec has no property to check under a partition",
    NOWHERE,
    "",
    "declare a `history` with `begin` and `end`, or properties: an `invariant` and a `leads to`",
)
#: Without a time limit, the time for each guarantee that a design may keep. Their observers store every
#: operation, so the search need not end.
_REMAINDER_SECONDS = 10
_REGISTERS = ("register", "cas_register", "kv")


def cap(job: Job, options: Options, watch: Watcher | None = None) -> Table:
    """Return the table of a model. All searches share the time limit.

    Raises `Mistakes`, and `KeyboardInterrupt` if no check with a partition has begun.
    """
    checker = _Checker(job, options, watch)
    program = program_of(job)
    one_way = checker.list_one_way(list_requirements(program))
    requirements = list_requirements(program, one_way)
    if not requirements:
        raise Mistakes((_NO_PROPERTY,))
    partitions = find_partitions(job, program, find_cap_topology(program))
    groups = _group(requirements)
    for group in groups:
        checker.check(group, Faults(partitions.others))
    if checker.is_interrupted:
        raise KeyboardInterrupt(INTERRUPTED)
    rows = checker.build_rows(groups, partitions)
    if partitions.scope is Scope.SERVERS and find_class(rows) is Class.BOTH:
        partitions = replace(partitions, scope=Scope.CLIENTS)
        rows = checker.build_rows(groups, partitions)
    rows.sort(key=lambda row: requirements.index(row.requirement))
    remainders = []
    for row in rows:
        one = row.requirement
        if one.is_decisive and one.needs_coordination and row.evidence is Verdict.VIOLATED:
            assert one.promise is not None
            remainders.append(checker.find_remainder(program, one.promise, partitions))
    shared = [v.name for v in program.variables if not v.owner and v.storage is not Storage.GHOST]
    return Table(
        job,
        tuple(rows),
        tuple(checker.reports.values()),
        partitions,
        tuple(remainders),
        tuple(shared),
        checker.is_interrupted,
        one_way,
        list_inferences(program, (one.promise for one in requirements if one.promise)),
        perhaps_one_way=tuple(checker.perhaps_one_way),
    )


def _select_candidates(history: History, lost: str) -> Family:
    """Return the guarantees of a family that can be decided, and may hold although one is violated."""
    family = next(one for one in list_families(history) if lost in dict(one.members))
    excluded = {lost}
    if history.object not in _REGISTERS:
        declared = list_declarations(find_subject(history))
        excluded |= {one.title for one in declared if one.is_for_registers}
    members = [
        (t, weaker) for t, weaker in family.members if t not in excluded and lost not in weaker
    ]
    return replace(family, members=tuple(members))


_Group = tuple[Requirement, ...]


def _group(requirements: Sequence[Requirement]) -> list[_Group]:
    """Return the properties that can share a search. An added guarantee would add to the others' state."""
    groups: dict[tuple[bool, str], _Group] = {}
    for one in requirements:
        key = one.is_availability, "" if one.is_declared else one.name
        groups[key] = (*groups.get(key, ()), one)
    return list(groups.values())


class _Checker:
    """Runs the checks of one model. Each gets half of the remaining time, as their number is not known."""

    def __init__(self, job: Job, options: Options, watch: Watcher | None) -> None:
        self._job, self._options, self._watch = job, options, watch
        self._seconds_left = TimeLeft(options.limits.seconds)
        self._jobs: dict[str, Job] = {}
        self.reports: dict[tuple[_Group, str], Report] = {}
        self.is_interrupted = False
        #: The broadcasts for which a limit kept `list_one_way` from an answer.
        self.perhaps_one_way: list[str] = []

    def list_one_way(self, requirements: Iterable[Requirement]) -> tuple[str, ...]:
        """Return the broadcasts whose senders do not deliver their own messages even without faults."""
        found = []
        for one in requirements:
            is_added = one.is_availability and not one.is_declared
            if is_added and one.promise and one.subject is Subject.BROADCAST:
                result = self._find(one, (one,), [Faults(())]).result
                if result.verdict is Verdict.VIOLATED or is_vacuous(result):
                    found.append(one.promise.history)
                elif result.verdict is Verdict.UNKNOWN or result.vacuous is Vacuous.UNKNOWN:
                    self.perhaps_one_way.append(one.promise.history)
        return tuple(found)

    def build_rows(self, groups: Sequence[_Group], partitions: Partitions) -> list[Row]:
        """Return the findings with and without partitions."""
        rows = []
        for group in groups:
            for one in group:
                baseline = self._find(one, group, [Faults(partitions.others)])
                alone = None
                may_be_lost = baseline.result.verdict is not Verdict.HOLDS
                if may_be_lost and one.is_availability and one.is_decisive and partitions.others:
                    alone = self._find_partitioned(one, group, replace(partitions, others=()))
                rows.append(
                    Row(one, baseline, self._find_partitioned(one, group, partitions), alone)
                )
        return rows

    def _find_partitioned(self, one: Requirement, group: _Group, partitions: Partitions) -> Finding:
        """One search of all splits settles consistency, unless it finds a violation that needs one."""
        heals = not one.is_availability
        if heals:
            widest = self._find(one, group, [partitions.build_widest(heals=True)])
            baseline = self._find(one, group, [Faults(partitions.others)])
            if widest.result.verdict in (Verdict.HOLDS, baseline.result.verdict):
                return widest
        return self._find(one, group, partitions.list_faults(heals=heals))

    def _find(self, one: Requirement, group: _Group, each: Iterable[Faults]) -> Finding:
        """Return the first violation or, failing that, an unknown result or the proof under all faults."""
        holding: list[Finding] = []
        unknown = None
        for faults in each:
            found = Finding(find_named_result(self.check(group, faults), one.name), (faults,))
            if found.result.verdict is Verdict.VIOLATED:
                return found
            if found.result.verdict is Verdict.HOLDS:
                holding.append(found)
                continue
            unknown = unknown or found
            if self.is_interrupted or self._seconds_left() == 0:
                break
        if unknown:
            return unknown
        # One set of faults under which the property is not vacuous is enough.
        best_first = (Vacuous.NO, Vacuous.UNKNOWN, Vacuous.YES)
        result = min(holding, key=lambda found: best_first.index(found.result.vacuous)).result
        return Finding(result, tuple(found.faults[0] for found in holding))

    def check(self, group: _Group, faults: Faults) -> Report:
        """Return the report on some properties under some faults, which is computed once."""
        key = group, faults.text
        if key in self.reports:
            return self.reports[key]
        if self.is_interrupted:
            return report_unknown(self._job, self._options, INTERRUPTED)
        added = [one.promise for one in group if one.promise and not one.is_declared]
        names = [one.name for one in group]
        variant = derive(self._derive_job(faults), properties=names, guarantees=added)
        report = self.reports[key] = check_variant(variant, self._share_time(), self._watch)
        self.is_interrupted = report.interrupted
        return report

    def find_remainder(self, program: Program, lost: Promise, partitions: Partitions) -> Remainder:
        """Return the strongest guarantees that a history keeps of the family of one that it loses."""
        faults = Faults(partitions.others)
        if any(one.delay or one.network is NetworkKind.SYNCHRONOUS for one in program.messages):
            faults = partitions.build_widest(heals=True)  # otherwise it is no more than a delay
        history = find_history(program, lost)
        family = _select_candidates(history, lost.guarantee)
        cells = self._check_family(self._derive_job(faults), history, family)
        holding = tuple(c for c in cells if c.verdict is Verdict.HOLDS and not c.is_vacuous)
        strongest = []
        for title in family.find_strongest(holding):
            promise = state_guarantee(program, history, title)
            strongest.append(Kept(promise, (faults,), needs_coordination(program, promise)))
        undecided = [cell for cell in cells if cell.verdict is Verdict.UNKNOWN]
        return Remainder(tuple(strongest), tuple(undecided))

    def _check_family(self, job: Job, history: History, family: Family) -> tuple[Cell, ...]:
        """The first search that reaches a limit is the last, because the others store as much."""
        stopped = INTERRUPTED if self.is_interrupted else ""

        def check(title: str, _: int) -> Cell:
            nonlocal stopped
            if stopped:
                return Cell(title, Verdict.UNKNOWN, note=stopped)
            options = replace(self._share_time(), minimise=False)
            if options.limits.seconds is None:
                limits = replace(options.limits, seconds=_REMAINDER_SECONDS)
                options = replace(options, limits=limits)
            checker = FamilyChecker(job, options, self._watch)
            cell = checker.check(history, title, 1)
            assert checker.report is not None
            self.is_interrupted = checker.report.interrupted
            if cell.vacuity_doubt:
                stopped = cell.vacuity_doubt
                return Cell(title, Verdict.UNKNOWN, note=stopped)
            stopped = checker.report.statistics.stopped if cell.verdict is Verdict.UNKNOWN else ""
            return cell

        return family.decide(check)

    def _derive_job(self, faults: Faults) -> Job:
        if faults.text not in self._jobs:
            lines: list[FaultClause | str] = [*faults.others, *faults.partitions]
            self._jobs[faults.text] = derive(self._job, faults=lines).job
        return self._jobs[faults.text]

    def _share_time(self) -> Options:
        return replace(self._options, limits=self._options.limits.with_left(self._seconds_left(2)))
