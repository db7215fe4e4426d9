"""All that can be asked of a recorded history, by every word for it."""

from __future__ import annotations

from enum import Enum

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import Frozen
from dsmc.histories.declarations import DECLARATIONS, Declaration, Family, Subject
from dsmc.histories.fitting import normalise
from dsmc.histories.formats.mistakes import UNKNOWN, refuse_all

ALL = "all"


class Kind(Enum):
    """What a guarantee is about."""

    OBJECTS = "consistency models for objects"
    WORKLOAD = "Jepsen workloads"
    LEVEL = "transaction isolation levels"
    ANOMALY = "absence of transaction anomalies"


class Known(Frozen):
    """A guarantee: its name, what it says, other words for it."""

    name: str
    kind: Kind
    meaning: str
    others: tuple[str, ...] = ()

    @property
    def of_transactions(self) -> bool:
        """Is it asked of transactions?"""
        return self.kind in (Kind.LEVEL, Kind.ANOMALY)

    @property
    def anomaly(self) -> str:
        """The anomaly that it forbids by name."""
        return self.name.removeprefix(_NO)


_NO = "no_"
_KINDS = {
    Family.CONSISTENCY: Kind.OBJECTS,
    Family.CONVERGENCE: Kind.OBJECTS,
    Family.WORKLOAD: Kind.WORKLOAD,
    Family.ISOLATION: Kind.LEVEL,
    Family.ANOMALY: Kind.ANOMALY,
}


def _describe(one: Declaration) -> Known:
    kind, meaning = _KINDS[one.family], f"{one.meaning} ({one.source})"
    if kind is Kind.ANOMALY:
        return Known(_NO + one.name, kind, meaning, (one.name, *one.synonyms))
    return Known(one.name, kind, meaning, one.synonyms)


_RECORDED = (Subject.OPERATIONS, Subject.TRANSACTIONS)
KNOWN = tuple(
    _describe(one) for one in DECLARATIONS if one.subject in _RECORDED and one.family in _KINDS
)


def named(word: str) -> tuple[Known, ...]:
    """The guarantees that a word means; some are asked both of operations and of transactions.

    `Snapshot-Isolation` is `snapshot_isolation`, and `PL-2.99` is `pl_2_99`. What is the name of a
    workload means that. Raises `Mistakes`.
    """
    plain = normalise(word)
    found = tuple(one for one in KNOWN if plain in (one.name, *one.others))
    if not found:
        words = [name for one in KNOWN for name in (one.name, *one.others)]
        help = did_you_mean(plain, words) or "`dsmc history guarantees` lists the names"
        refuse_all(f"unknown guarantee `{word}`", help, UNKNOWN)
    return tuple(one for one in found if one.kind is Kind.WORKLOAD) or found
