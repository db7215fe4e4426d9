"""All that can be asked of a recorded history, by every word for it."""

from __future__ import annotations

from enum import Enum

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import Frozen
from dsmc.histories.declarations import DECLARATIONS, Declaration, Family, Subject
from dsmc.histories.events.guarantees import GUARANTEES, Guarantee, list_recordable
from dsmc.histories.fitting import normalise
from dsmc.histories.formats.mistakes import UNKNOWN, refuse_all

ALL = "all"


class Kind(Enum):
    """What a guarantee is about."""

    OBJECTS = "consistency models for objects"
    WORKLOAD = "Jepsen workloads"
    LEVEL = "transaction isolation levels"
    ANOMALY = "absence of transaction anomalies"
    SAGA = "sagas"
    COMMIT = "atomic commit"
    BROADCAST = "broadcast"


class Known(Frozen):
    """A guarantee: its name, what it says, other words for it."""

    name: str
    kind: Kind
    meaning: str
    declaration: Declaration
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
        return Known(_NO + one.name, kind, meaning, one, (one.name, *one.synonyms))
    return Known(one.name, kind, meaning, one, one.synonyms)


_RECORDED = (Subject.OPERATIONS, Subject.TRANSACTIONS)
KNOWN = tuple(
    _describe(one) for one in DECLARATIONS if one.subject in _RECORDED and one.family in _KINDS
)


def _describe_for_events(declaration: Declaration) -> Known:
    name = Guarantee(declaration).name
    parts = [declaration.safety] if declaration.safety else []
    if declaration.progress:
        parts.append(f"With --complete: {declaration.progress}")
    meaning = f"{'. '.join(parts)} ({declaration.source})"
    if declaration.modifiers:
        meaning += (
            f". The name may end in {', '.join(f'_{word}' for word in declaration.modifiers)}"
        )
    return Known(name, Kind[declaration.subject.name], meaning, declaration)


KNOWN_OF_EVENTS = tuple(
    _describe_for_events(declared)
    for subject in GUARANTEES
    for declared in list_recordable(subject)
)


def is_of_events(word: str) -> bool:
    """Return whether a word names a guarantee of sagas, commits or broadcasts."""
    return any(normalise(word) in names for names in GUARANTEES.values())


def named(word: str) -> tuple[Known, ...]:
    """The guarantees that a word means; some are asked both of operations and of transactions.

    `Snapshot-Isolation` is `snapshot_isolation`, and `PL-2.99` is `pl_2_99`. What is the name of a
    workload means that. Raises `Mistakes`.
    """
    plain = normalise(word)
    found = tuple(one for one in KNOWN if plain in (one.name, *one.others))
    if is_of_events(word):
        help = "`dsmc manual histories events` shows how to record them"
        refuse_all(f"`{word}` applies to the events of sagas, commits or broadcasts", help)
    if not found:
        words = [name for one in (*KNOWN, *KNOWN_OF_EVENTS) for name in (one.name, *one.others)]
        help = did_you_mean(plain, words) or "`dsmc history guarantees` lists the names"
        refuse_all(f"unknown guarantee `{word}`", help, UNKNOWN)
    return tuple(one for one in found if one.kind is Kind.WORKLOAD) or found
