"""The CAP classes, and how one follows from the verdicts without and during a partition."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Sequence

from dsmc.base.frozen import Frozen
from dsmc.checker.inputs.partitions import Faults, Partitions, PartitionScope
from dsmc.checker.options import FurtherReading
from dsmc.checker.results import Result, Vacuous
from dsmc.engine.outcome import WORST_FIRST, Verdict
from dsmc.frontend.cap_requirements import Requirement
from dsmc.histories.declarations import Subject
from dsmc.ir.history import Promise

_HOLDS = Verdict.HOLDS
_VIOLATED = Verdict.VIOLATED
_UNKNOWN = Verdict.UNKNOWN


class Class(enum.Enum):
    """Which of consistency and availability a design provides under a partition."""

    CP = "CP"
    AP = "AP"
    NEITHER = "neither"
    BOTH = "both"

    @property
    def is_consistent(self) -> bool:
        """Whether the design keeps consistency."""
        return self in (Class.CP, Class.BOTH)

    @property
    def is_available(self) -> bool:
        """Whether the design keeps availability."""
        return self in (Class.AP, Class.BOTH)


class Finding(Frozen):
    """A result, and the faults of the check that gave it."""

    result: Result
    faults: tuple[Faults, ...]
    #: The results of the property's readings in the same check.
    readings: tuple[Result, ...] = ()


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
    def history(self) -> str:
        """The history that the property is about, if it is a guarantee."""
        return self.requirement.promise.history if self.requirement.promise else ""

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
        """Whether the property survives a partition. A violation is unknown if it may occur without one."""
        may_fail_anyway = self.during.verdict is _VIOLATED and self.without.verdict is not _HOLDS
        return _UNKNOWN if may_fail_anyway else self.during.verdict

    @property
    def deciding(self) -> Finding:
        """The finding that counts for the class: with a partition as the only fault, if that was checked."""
        return self.alone or self.partitioned

    @property
    def evidence(self) -> Verdict:
        """The verdict on which the class may rest. One that is or may be vacuous is unknown."""
        result = self.deciding.result
        if result.verdict is _HOLDS and self._may_need_other_faults:
            return _UNKNOWN
        return result.verdict if result.vacuous is Vacuous.NO else _UNKNOWN

    @property
    def _may_need_other_faults(self) -> bool:
        """The other faults count for the class, unless they are known to cost the property by themselves."""
        return self.without.verdict is _UNKNOWN and self.during.verdict is not _HOLDS


class Classification(Frozen):
    """The findings on all properties of a design."""

    rows: tuple[Row, ...]
    partitions: Partitions
    #: The broadcasts whose senders do not deliver their own messages.
    one_way: tuple[str, ...]
    #: The broadcasts that may be `one_way`, so that it is unknown which rows decide the class.
    perhaps_one_way: tuple[str, ...]

    @property
    def cap_class(self) -> Class | None:
        """The class, unless it would rest on an unknown, vacuous or missing result."""
        if self.partitions.scope is PartitionScope.NONE or self.perhaps_one_way:
            return None
        return find_class(self.rows)

    def list_holding(self) -> list[Promise]:
        """Return the guarantees that hold during a partition."""
        rows = [row for row in self.rows if row.during.verdict is _HOLDS]
        return [row.requirement.promise for row in rows if row.requirement.promise]

    def list_readings(self) -> list[FurtherReading]:
        """Return the results of the readings during a partition, for the properties that hold there."""
        found: dict[str, FurtherReading] = {}
        for row in self.rows:
            faults = f'--faults "{row.partitioned.faults[0].text}"'
            for result in row.partitioned.readings if row.during.verdict is _HOLDS else ():
                found.setdefault(result.name, FurtherReading(faults, result))
        return list(found.values())

    def describe_one_way(self) -> list[str]:
        """Return a note for each broadcast whose defining guarantees were left out."""
        return [
            f"senders do not deliver their own messages in {name}, so only its declared guarantees count"
            for name in self.one_way
        ]

    def list_doubts(self) -> list[str]:
        """Return each question that a check left open, with the reason if it is known."""
        doubts = []
        for row in self.rows:
            for result in (row.deciding.result, row.during, row.without):
                if result.verdict is _UNKNOWN:
                    doubts.append(f"{row.name}: {result.note}")
                elif result.vacuous is Vacuous.UNKNOWN:
                    doubts.append(f"{row.name} may hold vacuously: {result.vacuity_doubt}")
        for name in self.perhaps_one_way:
            doubts.append(f"senders may not deliver their own messages in {name}")
        return list(dict.fromkeys(doubts))


def find_class(rows: Sequence[Row]) -> Class | None:
    """Return the class of a design with these rows, if they determine it."""
    decisive = [row for row in rows if row.requirement.is_decisive]
    available = combine_verdicts(row.evidence for row in decisive if row.availability)
    consistency = [row for row in decisive if not row.availability]
    verdicts = [row.evidence for row in consistency]
    if available is _VIOLATED:
        # A design that gives up availability is CP with any guarantee that needs coordination.
        verdicts = [_judge_with_substitutes(row, rows) for row in consistency]
    consistent = combine_verdicts(verdicts)
    if available in (None, _UNKNOWN) or consistent in (None, _UNKNOWN):
        return None
    if available is _VIOLATED:
        return Class.CP if consistent is _HOLDS else Class.NEITHER
    if consistent is _VIOLATED or _are_replicas(decisive):
        return Class.AP

    # A partition may still cost progress that is not decisive, such as that of a declared guarantee.
    progress = [row for row in rows if row.availability and row.without.verdict is not _VIOLATED]
    kept = combine_verdicts(row.kept for row in progress)
    if kept is _UNKNOWN:
        return None
    return Class.CP if kept is _VIOLATED else Class.BOTH


def _judge_with_substitutes(row: Row, rows: Sequence[Row]) -> Verdict:
    """Return the best verdict of a guarantee and of the others on its history that need coordination.

    Example: a history that violates `linearizable` but keeps `sequential` still counts as consistent.
    """
    verdicts = {row.evidence}
    for other in rows:
        is_of_same_history = other.history == row.history
        is_strong = other.requirement.needs_coordination and other.during.vacuous is not Vacuous.YES
        if is_of_same_history and is_strong:
            verdicts.add(other.evidence)
    if _HOLDS in verdicts:
        return _HOLDS
    return _UNKNOWN if _UNKNOWN in verdicts else _VIOLATED


def _are_replicas(rows: Iterable[Row]) -> bool:
    """Return whether some row is about a history of replicas.

    If those stay available, they differ during a partition, so the class is AP even if nothing is violated.
    """
    return any(row.requirement.subject is Subject.REPLICAS for row in rows)


def combine_verdicts(verdicts: Iterable[Verdict]) -> Verdict | None:
    """Return the verdict on a conjunction, or None if it is empty."""
    return min(verdicts, key=WORST_FIRST.index, default=None)
