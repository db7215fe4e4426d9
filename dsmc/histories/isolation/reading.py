"""From a history to its facts: each read is looked at by itself.

What cannot be right in any order of the transactions is found here: reads of aborted (G1a) and of
intermediate writes (G1b), of what nobody wrote, of what was written later by oneself, and reads that
do not see one's own writes (the axiom INT of Cerone, Bernardi and Gotsman, CONCUR 2015).
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.isolation.chains import Numbering, appended_twice, find_chains
from dsmc.histories.isolation.facts import (
    INITIAL,
    Facts,
    Problem,
    Seen,
    Version,
    Writers,
    identity,
    included,
    versions_seen,
)
from dsmc.histories.model import (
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


def read_history(history: Transactions, *, dirty: bool = False) -> Facts:
    """The facts of a history. If `dirty`, what was read may have been written by who aborted."""
    facts = Facts(history)
    writers = Writers(history)
    numbers = included(history, writers)
    node_of = {number: facts.add(history.transactions[number]) for number in numbers}
    numbering = Numbering(facts, writers, node_of, dirty=dirty)
    for number in numbers:
        _note_writers(history.transactions[number], numbering, history.first)
    find_chains(facts, numbering)
    reader = _Reader(facts, writers, numbering)
    for node in node_of.values():
        reader.transaction(node)
    facts.problems.extend(appended_twice(facts, numbering))
    return facts


def surely_committed(facts: Facts) -> Facts:
    """The facts without those of unknown outcome: where aborted writes may be read, they may have aborted."""
    history = facts.history
    if all(one.status is Status.OK for one in history.transactions):
        return facts
    told = [
        replace(one, status=Status.FAIL) if one.status is Status.INFO else one
        for one in history.transactions
    ]
    return read_history(replace(history, transactions=tuple(told)), dirty=True)


def _note_writers(transaction: Transaction, numbering: Numbering, first: Value) -> None:
    """Unknown writers become nodes before versions are ordered."""
    for access in transaction.accesses:
        if isinstance(access, Read) and access.write is None and access.value == first:
            numbering.check_first((access.key, first))
        if isinstance(access, (Read, ReadWhere)):
            for version in versions_seen(access):
                numbering.of(version)


class _Reader:
    """Goes through the reads of transactions."""

    def __init__(self, facts: Facts, writers: Writers, numbering: Numbering) -> None:
        self._facts = facts
        self._writers = writers
        self._numbering = numbering

    def transaction(self, node: int) -> None:
        """Note what a transaction has seen of others."""
        transaction = self._facts.nodes[node]
        assert transaction is not None
        own: dict[Value, list[Value]] = {}
        for access in transaction.accesses:
            match access:
                case Write() | Append():
                    own.setdefault(access.key, []).append(identity(access))
                case Read():
                    self._register(node, access, own.get(access.key, ()))
                case ReadList():
                    self._list(node, access, tuple(own.get(access.key, ())))
                case ReadWhere(_, seen, _, passed):
                    self._facts.predicates.append((node, access))
                    for key, value in seen:
                        self._register(node, Read(key, value), own.get(key, ()))
                    for version in passed:
                        self._passed(node, version, own.get(version[0], ()))

    def _register(self, node: int, read: Read, own: Sequence[Value]) -> None:
        """Record a read. `own` has the reader's earlier writes of the key."""
        seen = identity(read)
        self._check_own(node, (read.key, seen), own)
        if seen not in own:
            self._external(node, read.key, None if seen is None else (read.key, seen))

    def _passed(self, node: int, version: Version, own: Sequence[Value]) -> None:
        """Whose version was passed over is looked at; it is not overwritten by whatever follows."""
        self._check_own(node, version, own)
        if version[1] is not None and version[1] not in own:
            self._source(node, version)

    def _list(self, node: int, read: ReadList, own: tuple[Value, ...]) -> None:
        """Record a read of a list, which observes every element. `own` has the reader's earlier appends."""
        key, others = read.key, read.values[: len(read.values) - len(own)]
        if read.values[len(others) :] != own:
            self._internal(node, key, words.value(read.values), words.value(own))
            others = tuple(value for value in read.values if value not in own)
        if not others:
            self._external(node, key, None)
            return
        for value in others[:-1]:
            self._check_element(node, (key, value), others)
        writer = self._source(node, (key, others[-1]))
        if writer != node:
            place = self._find_place(node, key, others)
            self._facts.reads[node].append(Seen(key, writer, place, others[-1], others[:-1]))
        else:  # the reader appends the last element later, but has still observed the others
            self._list(node, ReadList(key, others[:-1]), ())

    def _check_element(self, node: int, version: Version, values: tuple[Value, ...]) -> None:
        """Check an element before the last: it must be committed, and come with its writer's last append."""
        facts, key = self._facts, version[0]
        writer = facts.appender.get(version)
        if writer is None:
            writer = facts.appender[version] = self._numbering.of(version)
            if facts.nodes[writer] is None:
                self._unexplained(node, version)
        last = facts.writes[writer][key]
        if last != version[1] and writer != node and last not in values:
            name = facts.names[writer]
            why = f"but not {facts.shown(key, last)}, which {name} appended later"
            self._problem("G1b", node, version, why, name)

    def _find_place(self, node: int, key: Value, values: tuple[Value, ...]) -> int:
        """Return the place of a list in the version order: that of its last element that was not aborted."""
        for value in reversed(values):
            writer = self._numbering.of((key, value))
            if writer not in self._facts.aborted:
                return -1 if writer == node else self._facts.place.get((key, value), -1)
        return 0

    def _external(self, node: int, key: Value, version: Version | None) -> None:
        if version is None:
            self._facts.reads[node].append(Seen(key, INITIAL, 0, None))
            return
        writer = self._source(node, version)
        if writer != node:
            is_own = self._numbering.of(version) == node
            place = -1 if is_own else self._facts.place.get(version, -1)
            self._facts.reads[node].append(Seen(key, writer, place, version[1]))

    def _source(self, node: int, version: Version) -> int:
        """Who wrote what was seen. What is wrong with that is noted."""
        writer = self._numbering.of(version)
        if writer == node and self._writers.find_aborted(version):
            writer = self._numbering.find_unknown(version)  # the reader's own write comes later
        if writer == node:
            self._problem("future read", node, version, "before writing that value itself")
        else:
            self._check_source(node, writer, version)
        return writer

    def _check_source(self, node: int, writer: int, version: Version) -> None:
        by = self._facts.nodes[writer]
        if by is None:
            self._unexplained(node, version)
        elif self._facts.writes[writer].get(version[0]) != version[1]:
            self._problem(
                "G1b", node, version, f"an intermediate value that {by.id} later overwrote", by.id
            )

    def _unexplained(self, node: int, version: Version) -> None:
        aborted = self._writers.find_aborted(version)
        if aborted is not None:
            self._problem(
                "G1a",
                node,
                version,
                f"which the aborted transaction {aborted.id} wrote",
                aborted.id,
            )
        else:
            self._problem("garbage read", node, version, "which no transaction wrote")

    def _check_own(self, node: int, version: Version, own: Sequence[Value]) -> None:
        """Check that a read returns the reader's last write of the key, if there is one."""
        key, seen = version
        if own and own[-1] != seen:
            self._internal(node, key, self._facts.shown(key, seen), self._facts.shown(key, own[-1]))

    def _internal(self, node: int, key: Value, seen: str, expected: str) -> None:
        name = self._facts.names[node]
        text = f"{name} read {seen} from {words.key(key)} after writing {expected} to it"
        self._facts.problems.append(Problem("internal", text, (name,)))

    def _problem(self, anomaly: str, node: int, version: Version, why: str, *others: Value) -> None:
        name = self._facts.names[node]
        text = f"{name} read {self._facts.shown(*version)} from {words.key(version[0])}, {why}"
        self._facts.problems.append(Problem(anomaly, text, (name, *others)))


def repeats(facts: Facts) -> list[Problem]:
    """Transactions that read two versions of one key (non-repeatable reads)."""
    found = []
    for node, reads in enumerate(facts.reads):
        first: dict[Value, Seen] = {}
        for seen in reads:
            other = first.setdefault(seen.key, seen)
            if other != seen:
                found.append(_repeat(facts, facts.names[node], other, seen))
    return found


def _repeat(facts: Facts, name: Value, one: Seen, other: Seen) -> Problem:
    first, second = (
        words.value((*s.earlier, s.value)) if s.earlier else facts.shown(s.key, s.value)
        for s in (one, other)
    )
    text = (
        f"{name} read {first} and then {second} from {words.key(one.key)}, and had written neither"
    )
    return Problem("non-repeatable read", text, (name,))
