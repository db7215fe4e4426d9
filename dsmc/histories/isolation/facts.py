"""What a history tells, with numbers for names: who wrote what was read, and in which order.

Node 0 is the initial state, which wrote every key before all else. Nodes of transactions follow:
those that committed, and those of unknown outcome whose writes were seen, as these must have
committed. One of unknown outcome that nobody saw may be left out: every level here that a history
has is had without it.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen
from dsmc.histories import words
from dsmc.histories.model import (
    Access,
    Append,
    Read,
    ReadList,
    ReadWhere,
    Status,
    Transaction,
    Transactions,
    Value,
    Write,
)

INITIAL = 0
Version = tuple[Value, Value]
"""A key and the identity of a write: its recorded identity, or else its value."""


class Problem(Frozen):
    """Something is wrong with one read by itself, whatever the order of the transactions."""

    anomaly: str
    sentence: str
    involved: tuple[Value, ...]


class Seen(Frozen):
    """A read of another's write: `writer` wrote it, at `place` in the known order of its key.

    `place` is -1 where the order of the key does not contain the write. For a list, `value` is the last
    element that the reader had not appended itself, and `earlier` has those before it.
    """

    key: Value
    writer: int
    place: int
    value: Value
    earlier: tuple[Value, ...] = ()


class Facts:
    """A history, indexed by the numbers of its nodes."""

    def __init__(self, history: Transactions) -> None:
        self.history = history
        self.names: list[Value] = ["the initial state"]
        self.nodes: list[Transaction | None] = [None]
        self.sessions: dict[Value, list[int]] = {}
        self.reads: list[list[Seen]] = [[]]
        #: The last value that a node wrote to each key.
        self.writes: list[dict[Value, Value]] = [{}]
        #: The nodes whose versions of a key are in a known order, oldest first.
        self.chain: dict[Value, list[int]] = {}
        #: The nodes that wrote a key, and of which it is only known that they follow the chain.
        self.loose: dict[Value, list[int]] = {}
        self.place: dict[Version, int] = {}
        #: The node that appended each element in `Seen.earlier`.
        self.appender: dict[Version, int] = {}
        #: The nodes that stand for an aborted write that was read. It is no version of its key.
        self.aborted: set[int] = set()
        self.predicates: list[tuple[int, ReadWhere]] = []
        self.problems: list[Problem] = []
        #: What the history leaves open about its reads, if anything.
        self.unclear: str | None = None

    def add(self, transaction: Transaction) -> int:
        """A new node."""
        self.names.append(transaction.id)
        self.nodes.append(transaction)
        self.reads.append([])
        self.writes.append(last_writes(transaction))
        self.sessions.setdefault(transaction.session, []).append(len(self.names) - 1)
        return len(self.names) - 1

    def has_ended(self, node: int) -> bool:
        """Did it end before its session went on? What is of unknown outcome may happen later."""
        transaction = self.nodes[node]
        return transaction is not None and transaction.status is Status.OK

    def add_unknown(self, key: Value, value: Value) -> int:
        """A node for whoever wrote a value that no included transaction wrote."""
        self.names.append(f"the unknown writer of {key} = {self.shown(key, value)}")
        self.nodes.append(None)
        self.reads.append([])
        self.writes.append({key: value})
        return len(self.names) - 1

    def shown(self, key: Value, version: Value) -> str:
        """What a version of a key is, in words; None is what was there first."""
        if version is None:
            return "nothing" if self.history.first is None else words.value(self.history.first)
        return words.value(self._values.get((key, version), version))

    @cached_property
    def _values(self) -> dict[Version, Value]:
        """What was written, where it is known by something else."""
        return {
            (access.key, access.write): access.value
            for transaction in self.history.transactions for access in transaction.accesses
            if isinstance(access, (Read, Write)) and access.write is not None
        }  # fmt: skip

    @property
    def ordered(self) -> bool:
        """Is the order of the versions of every key known?"""
        return all(len(nodes) < 2 for nodes in self.loose.values())

    @property
    def timed(self) -> bool:
        """Is it recorded when transactions began and ended, or are there no two that time could order?"""
        few = len(self.nodes) <= 2  # the first is the initial state
        return few or any(one.invoked is not None for one in self.history.transactions)

    def chain_of(self, key: Value) -> list[int]:
        """The known beginning of the order of a key's versions."""
        return self.chain.get(key) or [INITIAL]

    def is_version(self, seen: Seen) -> bool:
        """Return whether a read is of the final write of a transaction that did not abort."""
        is_final = self.writes[seen.writer].get(seen.key) == seen.value
        return is_final and seen.writer not in self.aborted

    def list_writers(self, seen: Seen) -> list[int]:
        """Return the writers that a read observed. For a list, those are the writers of all elements."""
        return [*(self.appender[seen.key, value] for value in seen.earlier), seen.writer]

    def overwriter(self, seen: Seen) -> int | None:
        """Who wrote the next version after the one seen, if that is known."""
        chain = self.chain_of(seen.key)
        known = 0 <= seen.place < len(chain) - 1
        return chain[seen.place + 1] if known else None


def identity(access: Read | Write | Append) -> Value:
    """What tells a write from the others of its key."""
    written = None if isinstance(access, Append) else access.write
    return access.value if written is None else written


def last_writes(transaction: Transaction) -> dict[Value, Value]:
    """The identity of the last write to each key."""
    return {
        access.key: identity(access)
        for access in transaction.accesses
        if isinstance(access, (Write, Append))
    }


def versions_seen(access: Access) -> Iterator[Version]:
    """The writes that a read has seen."""
    match access:
        case Read() if access.value is not None or access.write is not None:
            yield access.key, identity(access)
        case ReadList(key, values):
            for value in values:
                yield key, value
        case ReadWhere(_, seen, _, passed):
            yield from (version for version in (*seen, *passed) if version[1] is not None)
        case _:
            return


class Writers:
    """Who wrote each version; several may have, where values are not unique."""

    def __init__(self, history: Transactions) -> None:
        self._writers: dict[Version, list[int]] = {}
        self._all = history.transactions
        for number, transaction in enumerate(self._all):
            for access in transaction.accesses:
                if isinstance(access, (Write, Append)):
                    self._note(access, number)

    def _note(self, access: Write | Append, number: int) -> None:
        """Who writes the same again changes nothing, but who appends it does."""
        known = self._writers.setdefault((access.key, identity(access)), [])
        if isinstance(access, Append) or number not in known[-1:]:
            known.append(number)

    def of(self, version: Version) -> list[int]:
        """The numbers of those that may have written a version.

        Aborted ones only where no other did: a read is explained by the others if it can be.
        """
        known = self._writers.get(version, [])
        return known if len(known) < 2 else self._alive(known) or known[:1]

    def alive(self, version: Version) -> list[int]:
        """The numbers of those of them that did not abort."""
        return self._alive(self.of(version))

    def find_aborted(self, version: Version) -> Transaction | None:
        """Return an aborted transaction that wrote a version, if there is one."""
        writers = (self._all[number] for number in self._writers.get(version, []))
        return next((one for one in writers if one.status is Status.FAIL), None)

    def _alive(self, numbers: list[int]) -> list[int]:
        return [n for n in numbers if self._all[n].status is not Status.FAIL]


def included(history: Transactions, writers: Writers) -> list[int]:
    """The transactions that committed, or must have, in the order of the record."""
    everything = history.transactions
    found = {n for n, t in enumerate(everything) if t.status is Status.OK}
    unread = list(found)
    while unread:
        for access in everything[unread.pop()].accesses:
            for version in versions_seen(access):
                for writer in writers.of(version):
                    if writer not in found and everything[writer].status is Status.INFO:
                        found.add(writer)
                        unread.append(writer)
    return sorted(found)
