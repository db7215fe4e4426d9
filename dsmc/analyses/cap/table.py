"""The result of `cap`, and the class that follows from it."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Sequence

from dsmc.analyses.cap.partitions import Faults, Partitions, Scope
from dsmc.analyses.families import Cell, is_vacuous
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Frozen
from dsmc.checker.api import Report, program_of
from dsmc.checker.results import Result, Vacuous
from dsmc.engine.outcome import Verdict
from dsmc.frontend.cap_requirements import Requirement
from dsmc.frontend.lower.requests import Inference
from dsmc.frontend.pitfalls import warn_of_guarantees
from dsmc.frontend.project import Job
from dsmc.histories.declarations import Subject
from dsmc.ir.history import Promise

_HOLDS, _VIOLATED, _UNKNOWN = Verdict.HOLDS, Verdict.VIOLATED, Verdict.UNKNOWN


class Class(enum.Enum):
    """Which of consistency and availability a design provides under a partition."""

    CP = "CP"
    AP = "AP"
    NEITHER = "neither"
    BOTH = "both"


class Finding(Frozen):
    """A result, which a check gives under each of the `faults`."""

    result: Result
    faults: tuple[Faults, ...]


class Row(Frozen):
    """The findings on one property."""

    requirement: Requirement
    baseline: Finding
    partitioned: Finding
    #: Under a partition without the spec's other faults, if those already cost this availability.
    alone: Finding | None = None

    @property
    def name(self) -> str:
        """The name of the property."""
        return self.requirement.name

    @property
    def availability(self) -> bool:
        """Whether it is one of availability rather than of consistency."""
        return self.requirement.is_availability

    @property
    def without(self) -> Result:
        """The result without a partition."""
        return self.baseline.result

    @property
    def during(self) -> Result:
        """The result with a partition."""
        return self.partitioned.result

    @property
    def kept(self) -> Verdict:
        """The effect of a partition, which is unknown if the property may be violated without one."""
        is_open = self.during.verdict is _VIOLATED and self.without.verdict is not _HOLDS
        return _UNKNOWN if is_open else self.during.verdict

    @property
    def evidence(self) -> Verdict:
        """The verdict on which the class may rest. One that is or may be vacuous is unknown."""
        result = (self.alone or self.partitioned).result
        return result.verdict if result.vacuous is Vacuous.NO else _UNKNOWN


class Kept(Frozen):
    """A guarantee that holds under each of the `faults`."""

    promise: Promise
    faults: tuple[Faults, ...]
    needs_coordination: bool = False


class Remainder(Frozen):
    """The strongest guarantees of a history that is not strongly consistent."""

    strongest: tuple[Kept, ...]
    undecided: tuple[Cell, ...]


class Table(Frozen):
    """The rows for one model. The last of the `reports` on them is that of a check with a partition."""

    job: Job
    rows: tuple[Row, ...]
    reports: tuple[Report, ...]
    partitions: Partitions
    remainders: tuple[Remainder, ...] = ()
    #: The variables through which nodes can communicate despite a partition.
    shared: tuple[str, ...] = ()
    interrupted: bool = False
    #: The broadcasts whose senders do not deliver their own messages.
    one_way: tuple[str, ...] = ()
    #: The statements that were taken as requests and as refusals.
    inferences: tuple[Inference, ...] = ()
    #: The broadcasts that may be `one_way`, so that it is unknown which rows decide the class.
    perhaps_one_way: tuple[str, ...] = ()

    @property
    def cap_class(self) -> Class | None:
        """The class, unless it would rest on an unknown, vacuous or missing result."""
        if self.partitions.scope is Scope.NONE or self.perhaps_one_way:
            return None
        return find_class(self.rows)

    @property
    def keeps(self) -> list[Kept]:
        """The strongest guarantees of a design that is not strongly consistent."""
        found = [kept for one in self.remainders for kept in one.strongest]
        for row in self.rows if self.cap_class is not Class.CP else ():
            if row.requirement.is_convergence and row.evidence is _HOLDS:
                assert row.requirement.promise is not None
                found.append(Kept(row.requirement.promise, row.partitioned.faults))
        return found

    def list_warnings(self) -> tuple[Diagnostic, ...]:
        """Return the warnings about the guarantees that hold, which the spec need not declare."""
        rows = (row for row in self.rows if row.during.verdict is _HOLDS)
        holding = [row.requirement.promise for row in rows if row.requirement.promise]
        holding += [kept.promise for kept in self.keeps]
        return tuple(warn_of_guarantees(program_of(self.job), holding, is_partitioned=True))

    @property
    def verdict(self) -> str:
        """What a partition costs the spec's own guarantees, as a fixed string for programs to compare."""
        rows = _select_own(self.rows)
        if names := [row.name for row in rows if row.without.verdict is _VIOLATED]:
            return f"{', '.join(names)}: broken without a partition already"
        consistent = _combine(row.kept for row in rows if not row.availability)
        available = _combine(row.kept for row in rows if row.availability)
        return _OUTCOMES.get((consistent, available), _OPEN).verdict

    @property
    def summary(self) -> str:
        """The outcome as a sentence."""
        decisive = [row for row in self.rows if row.requirement.is_decisive]
        match self.cap_class:
            case None:
                return _explain_missing_class(decisive, self.partitions.scope)
            case Class.AP:
                text = _summarise_ap(decisive)
            case Class.CP:
                text = _OUTCOMES[_HOLDS, _VIOLATED].summary
                if any(row.availability and _needs_no_partition(row) for row in decisive):
                    text += ", and even without one"
            case Class.NEITHER:
                text = _OUTCOMES[_VIOLATED, _VIOLATED].summary
            case Class.BOTH:
                text = _OUTCOMES[_HOLDS, _HOLDS].summary
        names = ", ".join(kept.promise.property for kept in self.keeps)
        return f"{text}; it keeps {names}" if names else text


def find_class(rows: Sequence[Row]) -> Class | None:
    """Return the class of a design with these rows, if they determine it."""
    decisive = [row for row in rows if row.requirement.is_decisive]
    available = _combine(row.evidence for row in decisive if row.availability)
    consistency = [row for row in decisive if not row.availability]
    verdicts = [row.evidence for row in consistency]
    if available is _VIOLATED:
        verdicts = [_judge_with_stand_ins(row, rows) for row in consistency]
    consistent = _combine(verdicts)
    if available in (None, _UNKNOWN) or consistent in (None, _UNKNOWN):
        return None
    if available is _VIOLATED:
        return Class.CP if consistent is _HOLDS else Class.NEITHER
    if consistent is _VIOLATED or _are_replicas(decisive):
        return Class.AP

    # A partition may still cost progress that is not decisive, such as that of a declared guarantee.
    progress = [row for row in rows if row.availability and row.without.verdict is not _VIOLATED]
    kept = _combine(row.kept for row in progress)
    if kept is _UNKNOWN:
        return None
    return Class.CP if kept is _VIOLATED else Class.BOTH


def _judge_with_stand_ins(row: Row, rows: Sequence[Row]) -> Verdict:
    """Return whether a guarantee holds, or another strong one of the same history in its place."""
    verdicts = {row.evidence}
    for other in rows:
        is_of_same_history = _get_history(other) == _get_history(row)
        is_strong = other.requirement.needs_coordination and not is_vacuous(other.during)
        if is_of_same_history and is_strong:
            verdicts.add(other.evidence)
    if _HOLDS in verdicts:
        return _HOLDS
    return _UNKNOWN if _UNKNOWN in verdicts else _VIOLATED


def _get_history(row: Row) -> str:
    return row.requirement.promise.history if row.requirement.promise else ""


def _are_replicas(rows: Iterable[Row]) -> bool:
    """Replicas that accept updates on both sides of a partition differ while it lasts."""
    return any(row.requirement.subject is Subject.REPLICAS for row in rows)


def _needs_no_partition(row: Row) -> bool:
    return row.without.verdict is _VIOLATED and row.alone is None


def _combine(verdicts: Iterable[Verdict]) -> Verdict | None:
    """Return the verdict on a conjunction, or None if it is empty."""
    present = set(verdicts)
    return next((one for one in (_VIOLATED, _UNKNOWN, _HOLDS) if one in present), None)


def _select_own(rows: Sequence[Row]) -> list[Row]:
    """Return the rows of the spec's guarantees, and the decisive ones of a kind of which it has none."""
    own = [row for row in rows if row.requirement.promise and row.requirement.is_declared]
    covered = {(_get_history(row), row.availability) for row in own}
    for row in rows:
        if row.requirement.is_decisive and (_get_history(row), row.availability) not in covered:
            own.append(row)
    return own


# ---------------------------------------------------------------- wording


class _Outcome(Frozen):
    summary: str
    #: The value in `dsmc-cap-1`, which must not change.
    verdict: str


#: By the verdicts on consistency and on availability.
_OUTCOMES: dict[tuple[Verdict | None, Verdict | None], _Outcome] = {
    (_HOLDS, _HOLDS): _Outcome(
        "consistency and availability both hold under a partition",
        "a partition takes nothing from it",
    ),
    (_HOLDS, _VIOLATED): _Outcome(
        "CP: availability is lost under a partition",
        "CP: availability gives way to a partition",
    ),
    (_VIOLATED, _HOLDS): _Outcome(
        "AP: consistency is lost under a partition",
        "AP: consistency gives way to a partition",
    ),
    (_VIOLATED, _VIOLATED): _Outcome(
        "neither consistent nor available under a partition",
        "neither is kept under a partition",
    ),
    (_HOLDS, None): _Outcome(
        "consistency holds under a partition; availability was not checked",
        "consistency is kept under a partition; nothing was asked of availability",
    ),
    (_VIOLATED, None): _Outcome(
        "consistency is lost under a partition; availability was not checked",
        "consistency gives way to a partition; nothing was asked of availability",
    ),
    (None, _HOLDS): _Outcome(
        "availability holds under a partition; consistency was not checked",
        "availability is kept under a partition; nothing was asked of consistency",
    ),
    (None, _VIOLATED): _Outcome(
        "availability is lost under a partition; consistency was not checked",
        "availability gives way to a partition; nothing was asked of consistency",
    ),
}
_OPEN = _Outcome("the effect of a partition is unknown", "which of the two gives way is not known")


def _summarise_ap(rows: Sequence[Row]) -> str:
    lost = [row for row in rows if row.evidence is _VIOLATED]
    if not lost:
        return "AP: available under a partition, and the replicas converge after it heals"
    if names := [row.name for row in lost if _needs_no_partition(row)]:
        return f"AP: available under a partition, but violates {', '.join(names)} even without one"
    return _OUTCOMES[_VIOLATED, _HOLDS].summary


def _explain_missing_class(rows: Sequence[Row], scope: Scope) -> str:
    if names := [row.name for row in rows if is_vacuous(row.during)]:
        return f"no class: the result of {' and '.join(names)} is vacuous"
    if names := [row.name for row in rows if row.during.vacuous is Vacuous.UNKNOWN]:
        return f"no class: it is unknown whether the result of {' and '.join(names)} is vacuous"
    if scope is Scope.NONE:
        return "no class: there are no nodes that a partition could separate"
    consistent = _combine(row.evidence for row in rows if not row.availability)
    available = _combine(row.evidence for row in rows if row.availability)
    if consistent is not None and available is not None:
        return _OPEN.summary
    return _OUTCOMES.get((consistent, available), _OPEN).summary
