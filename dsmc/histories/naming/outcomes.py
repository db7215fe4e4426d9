"""Names a violation of atomicity or durability, including one that takes several recoveries to see.

The observers forget the transactions, so this module reads the whole history. It collects the evidence
that each transaction counts and that it does not, and looks for a transaction that has both.

Example: T writes x and y. One shard recovers with its x, and another without its y: a *split outcome*.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.declarations.transactions import NO_LOST_EFFECT, SERIALIZABLE_EFFECTS
from dsmc.histories.model import Status, Value
from dsmc.histories.naming import Breach
from dsmc.histories.naming.recording_order import is_recovered_in_another_order
from dsmc.histories.naming.recovery import (
    RecordedWrite,
    Recovery,
    describe_write,
    find_missing_writes,
    name_atomicity_breach,
    name_durability_breach,
)

_STATUSES = {"commit": Status.OK, "abort": Status.FAIL}


class RecordedEvent(NamedTuple):
    """An event of a transaction, or a recovery."""

    method: str
    #: The node of the client or of the store. Empty for the rows at rest.
    node: str
    transaction: str = ""
    #: The row that is read or written, all recovered rows, or the keys that `ready` names.
    rows: Mapping[Value, Value] = {}


class _Sighting(NamedTuple):
    """A recovery that has or lacks a write."""

    recovery: Recovery
    write: RecordedWrite

    def describe(self) -> str:
        return self.recovery.describe(self.write.key)

    @property
    def cited(self) -> tuple[int, int]:
        return self.write.position, self.recovery.position


def name_breach(
    guarantee: str,
    events: Sequence[RecordedEvent],
    initial_value: Value,
    *,
    needs_ready: bool = False,
) -> Breach:
    """Return how the last event of a history violates a guarantee. The breach cites positions of events."""
    evidence = _Evidence(events, initial_value)
    if guarantee == SERIALIZABLE_EFFECTS:
        return evidence.name_unfinished_effect("unserializable effect")
    if guarantee == NO_LOST_EFFECT:
        return evidence.name_unfinished_effect("lost update")
    if guarantee == "atomicity":
        breaches = evidence.list_atomicity_breaches()
        if needs_ready:
            breaches = chain(breaches, evidence.list_incomplete())
    else:
        breaches = evidence.list_durability_breaches()
    # If values recur, no single transaction need be to blame.
    clause = "no choice of one outcome for each transaction explains the whole run"
    return next(breaches, Breach("conflicting outcomes", clause, is_specific=False))


def name_stale_mirror(
    guarantee: str, events: Sequence[RecordedEvent], initial_value: Value, mirror: str
) -> Breach:
    """Return what was wrong with the last recovery of a mirror that has not caught up at rest."""
    last = max(
        position
        for position, event in enumerate(events)
        if event.method == "recover" and event.node == mirror
    )
    breach = name_breach(guarantee, events[: last + 1], initial_value)
    return replace(breach, clause=f"{breach.clause}; {mirror} never catches up")


def depends_on_order(events: Sequence[RecordedEvent], initial_value: Value) -> bool:
    """Return whether the last event is a recovery that only the recorded order of the writes rules out."""
    *before, last = events
    if last.method != "recover":
        return False
    recovery = Recovery(last.node, last.rows, _list_writes(before), initial_value, len(before))
    if recovery.is_explained() and not recovery.lacks_commit():
        return False
    commits = {
        event.transaction: place for place, event in enumerate(before) if event.method == "commit"
    }
    return is_recovered_in_another_order(recovery, commits)


class _Evidence:
    """What the recoveries of a history say about its transactions."""

    def __init__(self, events: Sequence[RecordedEvent], initial_value: Value) -> None:
        self._events = events
        self._last = events[-1]
        self._recoveries = [
            Recovery(event.node, event.rows, _list_writes(events[:place]), initial_value, place)
            for place, event in enumerate(events)
            if event.method == "recover"
        ]
        #: The recovery that violates the guarantee, unless another kind of event does.
        self._culprit = self._recoveries[-1] if self._last.method == "recover" else None

        self._shown: list[_Sighting] = []
        self._lacked: list[_Sighting] = []
        for recovery in reversed(self._recoveries):
            missing = find_missing_writes(recovery).values()
            self._shown += [_Sighting(recovery, write) for write in recovery.list_shown()]
            self._lacked += [_Sighting(recovery, write) for write in missing]

    def list_atomicity_breaches(self) -> Iterator[Breach]:
        """Yield the ways in which the last event contradicts the earlier ones, the plainest first."""
        if self._culprit is None:
            yield from self._list_late_events()
            yield from self._list_lost_sources("revived transaction")
            return
        if not self._culprit.is_explained():
            yield name_atomicity_breach(self._culprit)

        for shown, lacked in self._list_conflicts():
            stores = {shown.recovery.node, lacked.recovery.node}
            # The rows at rest speak for all stores, so they replace an earlier recovery of the same key.
            is_superseded = "" in stores and shown.write.key in lacked.recovery.rows
            if len(stores) > 1 and not is_superseded:
                yield _describe_conflict("split outcome", shown, lacked)
            elif shown.recovery is self._culprit:
                yield _describe_conflict("revived transaction", shown, lacked)

    def list_incomplete(self) -> Iterator[Breach]:
        """Yield the transactions that take effect without `ready`, or without a write that it names."""
        if self._culprit is None:
            name = self._last.transaction
            if self._last.method == "commit" and (gap := self._describe_gap(name)):
                yield Breach("half transaction", f"{name} committed, but {gap}")
            return

        for shown in self._shown:
            gap = self._describe_gap(shown.write.transaction)
            if gap and shown.recovery is self._culprit:
                clause = f"{_introduce(shown.write)}, and {shown.describe()}, but {gap}"
                yield Breach("half transaction", clause, shown.cited)
        unfinished = [write for write in self._culprit.writes if write.status is Status.INFO]
        for name in dict.fromkeys(write.transaction for write in unfinished):
            if gap := self._describe_gap(name):
                for place, source in self._list_reads(name):
                    reader = self._events[place].transaction
                    clause = f"{_introduce(source)}, which {reader} read, but {gap}"
                    yield Breach("half transaction", clause, (source.position, place))

    def _describe_gap(self, name: str) -> str:
        """Say why a transaction is incomplete, or return an empty string."""
        own = [event for event in self._events if event.transaction == name]
        written = {key for event in own if event.method == "write" for key in event.rows}
        ready = [event for event in own if event.method == "ready"]
        if not ready:
            return f"{name} had not recorded `ready`"
        missing = [key for event in ready for key in event.rows if key not in written]
        return (
            f"{name} had not written {words.key(missing[0])}, which its `ready` names"
            if missing
            else ""
        )

    def list_durability_breaches(self) -> Iterator[Breach]:
        """Yield the transactions that had to count and are missing, the plainest first."""
        if self._culprit is not None and self._culprit.lacks_commit():
            yield name_durability_breach(self._culprit)

        for lacked in self._lacked:
            if lacked.write.transaction == self._last.transaction:
                clause = f"{_introduce(lacked.write)}, and committed after {lacked.describe()}"
                yield Breach("lost commit", clause, lacked.cited)
        for shown, lacked in self._list_conflicts():
            if lacked.recovery is self._culprit:
                yield _describe_conflict("vanished transaction", shown, lacked)
        yield from self._list_lost_sources("lost dependency")

    def name_unfinished_effect(self, name: str) -> Breach:
        """Return a write that the last recovery has, although its transaction has not committed."""
        problem = "no serial order explains the reads and the rows"
        for shown in self._shown:
            if shown.recovery is self._culprit and shown.write.status is Status.INFO:
                clause = f"{_introduce(shown.write)} without a commit, and {shown.describe()}"
                return Breach(name, f"{clause}, but {problem}", shown.cited)
        return Breach(name, problem)

    def _list_conflicts(self) -> Iterator[tuple[_Sighting, _Sighting]]:
        """Yield the pairs in which the last recovery and an earlier one disagree about a transaction."""
        for shown in self._shown:
            for lacked in self._lacked:
                is_same = shown.write.transaction == lacked.write.transaction
                returns = shown.recovery is self._culprit and self._is_final(lacked)
                if is_same and (returns or lacked.recovery is self._culprit):
                    yield shown, lacked

    def _is_final(self, lacked: _Sighting) -> bool:
        """Return whether a recovery that lacks a write cannot just have preceded a late request."""
        is_own = self._events[lacked.write.position].node == lacked.recovery.node
        return is_own or lacked.write.status is Status.OK

    def _list_late_events(self) -> Iterator[Breach]:
        """Yield a breach if a transaction aborts or goes on writing after a recovery has shown it."""
        for shown in self._shown:
            if shown.write.transaction != self._last.transaction:
                continue
            if self._last.method == "abort":
                clause = f"{_introduce(shown.write)}, and aborted after {shown.describe()}"
                yield Breach("aborted write", clause, shown.cited)
            elif self._last.method == "write":
                late = describe_write(_list_writes(self._events)[-1])
                clause = f"{_introduce(shown.write)}, and {late} only after {shown.describe()}"
                yield Breach("torn transaction", clause, shown.cited)

    def _list_lost_sources(self, name: str) -> Iterator[Breach]:
        """Yield a breach for each transaction that counts, and has read from one that a recovery lacks."""
        committed = {event.transaction for event in self._events if event.method == "commit"}
        shown = {sighting.write.transaction for sighting in self._shown}
        for lacked in self._lacked:
            if lacked.recovery is not self._culprit and not self._is_final(lacked):
                continue
            for place, source in self._list_reads(lacked.write.transaction):
                reader = self._events[place].transaction
                if reader in committed or reader in shown:
                    outcome = "committed" if reader in committed else "took effect"
                    clause = (
                        f"{_introduce(source, lacked.write)}, and {reader} read"
                        f" {words.key(source.key)} = {words.value(source.value)} and {outcome},"
                        f" but {lacked.describe()}"
                    )
                    yield Breach(name, clause, (source.position, place, *lacked.cited))

    def _list_reads(self, writer: str) -> Iterator[tuple[int, RecordedWrite]]:
        """Yield the position of each read by others of a value that a transaction wrote, and that write."""
        for place, event in enumerate(self._events):
            if event.method in ("read", "read_where") and event.transaction != writer:
                for write in _list_writes(self._events[:place]):
                    if write.transaction == writer and event.rows == {write.key: write.value}:
                        yield place, write


def _list_writes(events: Sequence[RecordedEvent]) -> list[RecordedWrite]:
    ends = (event for event in events if event.method in _STATUSES)
    statuses = {event.transaction: _STATUSES[event.method] for event in ends}
    writes = []
    for position, event in enumerate(events):
        if event.method == "write":
            ((key, value),) = event.rows.items()
            status = statuses.get(event.transaction, Status.INFO)
            writes.append(RecordedWrite(position, event.transaction, status, key, value))
    return writes


def _introduce(*writes: RecordedWrite) -> str:
    assignments = dict.fromkeys(map(describe_write, writes))
    return f"{writes[0].transaction} wrote {' and '.join(assignments)}"


def _describe_conflict(name: str, shown: _Sighting, lacked: _Sighting) -> Breach:
    first, second = sorted((shown, lacked), key=lambda sighting: sighting.recovery.position)
    clause = (
        f"{_introduce(first.write, second.write)}, and {first.describe()},"
        f" but then {second.describe()}"
    )
    return Breach(name, clause, (*first.cited, *second.cited))
