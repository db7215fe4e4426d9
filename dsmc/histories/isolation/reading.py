"""From a history to its facts: each read is looked at by itself.

What cannot be right in any order of the transactions is found here: reads of aborted (G1a) and of
intermediate writes (G1b), of what nobody wrote, of what was written later by oneself, and reads that
do not see one's own writes (the axiom INT of Cerone, Bernardi and Gotsman, CONCUR 2015).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.base.caching import cached_property
from dsmc.base.frozen import replace
from dsmc.histories import words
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
            self._problem("garbage read", node, version, "which no transaction had written")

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


# ---------------------------------------------------------------- chains
# The known beginning of the order of a key's versions.
#
# A model records it. Of a key that only grows, the longest list that was read tells it: what stands
# before was there before (Kingsbury and Alvaro, Elle, VLDB 2020). Of a key with one writer it is plain.


class Numbering:
    """From versions to the nodes that wrote them."""

    def __init__(
        self, facts: Facts, writers: Writers, node_of: dict[int, int], *, dirty: bool
    ) -> None:
        self._facts = facts
        self._dirty = dirty
        self._writers = writers
        self._node_of = node_of
        self._unknown: dict[Version, int] = {}

    def of(self, version: Version) -> int:
        """The node that wrote a version; a new one where no included transaction did."""
        candidates = [self._node_of[n] for n in self._writers.of(version) if n in self._node_of]
        if len(candidates) > 1:
            self._note(version, candidates)
        return candidates[0] if candidates else self.find_unknown(version)

    def find_unknown(self, version: Version) -> int:
        """Return the node that stands for a writer that is not included."""
        if version not in self._unknown:
            self._unknown[version] = self._facts.add_unknown(*version)
            if self._writers.find_aborted(version):
                self._facts.aborted.add(self._unknown[version])
        return self._unknown[version]

    def check_first(self, version: Version) -> None:
        """Note it if somebody wrote what was there first: which of them was read is not known."""
        writers = self._writers.alive(version)
        if writers:
            by = self._facts.history.transactions[writers[0]].id
            shown, key = words.value(version[1]), version[0]
            both = f"{shown} was written to {key} by {by} and is also its initial value"
            self._facts.unclear = f"{both}, so the source of a read is ambiguous"

    def versions(self, key: Value, written: tuple[Value, ...]) -> tuple[Value, ...]:
        """Those of the writes that are versions: what was aborted is none."""
        aborted = self._aborted.get(key)
        if not aborted or aborted.isdisjoint(written):
            return written
        if self._dirty:
            self._note_retried(key, aborted.intersection(written))
        return tuple(one for one in written if one not in aborted or self._is_included((key, one)))

    @cached_property
    def _aborted(self) -> dict[Value, set[Value]]:
        """What those wrote to each key who are not included."""
        found: dict[Value, set[Value]] = {}
        for number, transaction in enumerate(self._facts.history.transactions):
            if number not in self._node_of:
                for access in transaction.accesses:
                    if isinstance(access, (Write, Append)):
                        found.setdefault(access.key, set()).add(identity(access))
        return found

    def _is_included(self, version: Version) -> bool:
        return any(number in self._node_of for number in self._writers.of(version))

    def _note_retried(self, key: Value, aborted: set[Value]) -> None:
        """Where aborted writes may be read, it matters who else wrote the same."""
        for value in aborted:
            if self._is_included((key, value)):
                both = (
                    f"{self._facts.shown(key, value)} was written to {key} by an aborted transaction"
                    " and again by another"
                )
                self._facts.unclear = f"{both}, so the source of a read is ambiguous"

    def _note(self, version: Version, nodes: Sequence[int]) -> None:
        both = " and again by ".join(str(self._facts.names[node]) for node in nodes[:2])
        key, value = version
        shown = self._facts.shown(key, value)
        self._facts.unclear = (
            f"{shown} was written to {key} by {both}, so the source of a read is ambiguous"
        )


def find_chains(facts: Facts, numbering: Numbering) -> None:
    """Fill in the chain, the place of its versions, and the loose writers of each key."""
    for key, versions in recorded(facts, numbering):
        _add_chain(facts, numbering, key, versions)
    for node, written in enumerate(facts.writes):
        for key, last in written.items():
            if (key, last) in facts.place or node in facts.aborted:
                continue
            if facts.chain_of(key)[-1] == node:  # only its earlier appends were read
                _append(facts, key, node, last)
            else:
                facts.loose.setdefault(key, []).append(node)
    for key, loose in list(facts.loose.items()):
        if len(loose) == 1:
            _append(facts, key, loose[0], facts.writes[loose[0]][key])
            facts.loose[key] = []


def recorded(facts: Facts, numbering: Numbering) -> Iterable[tuple[Value, tuple[Value, ...]]]:
    """The order of versions that the history tells, by key."""
    if facts.history.versions is None:
        return longest_lists(facts, numbering).items()
    return [(key, numbering.versions(key, written)) for key, written in facts.history.versions]


def _add_chain(facts: Facts, numbering: Numbering, key: Value, versions: Sequence[Value]) -> None:
    for version in versions:
        _append(facts, key, numbering.of((key, version)), version)


def _append(facts: Facts, key: Value, node: int, version: Value) -> None:
    """Add a version to a chain; one node's versions in a row are one."""
    chain = facts.chain.setdefault(key, [INITIAL])
    if chain[-1] != node:
        chain.append(node)
    facts.place[key, version] = len(chain) - 1


def longest_lists(facts: Facts, numbering: Numbering) -> dict[Value, tuple[Value, ...]]:
    """The longest list that was read of each key, without what is no version.

    One that is no beginning of it is a problem, and so is one that no transactions can have appended.
    """
    lists = [
        (node, read, numbering.versions(read.key, read.values)) for node, read in _lists(facts)
    ]
    longest: dict[Value, tuple[Value, ...]] = {}
    for _, read, versions in lists:
        if len(versions) > len(longest.get(read.key, ())):
            longest[read.key] = versions
    for node, read, versions in lists:
        if longest.get(read.key, ())[: len(versions)] != versions:
            facts.problems.append(_incompatible(facts, node, read, longest[read.key]))
    for key, versions in longest.items():
        facts.problems.extend(_misplaced(facts, numbering, key, versions))
    return longest


def _misplaced(
    facts: Facts, numbering: Numbering, key: Value, versions: tuple[Value, ...]
) -> Iterator[Problem]:
    """Elements that do not follow all that their transaction had appended before."""
    appended: dict[int, Iterator[Value]] = {}
    for version in versions:
        writer = numbering.of((key, version))
        by = facts.nodes[writer]
        if by is None:
            continue
        expected = next(appended.setdefault(writer, iter(appends_of(by.accesses, key))), version)
        if expected != version:
            text = f"{version} was read in {key} without {expected} before it, which {by.id} appended first"
            yield Problem("incompatible order", text, (by.id,))
            return


def _lists(facts: Facts) -> Iterator[tuple[int, ReadList]]:
    for number, transaction in enumerate(facts.nodes):
        if transaction is not None:
            for access in transaction.accesses:
                if isinstance(access, ReadList):
                    yield number, access


def _incompatible(facts: Facts, node: int, read: ReadList, longest: tuple[Value, ...]) -> Problem:
    name = facts.names[node]
    return Problem(
        "incompatible order",
        f"{name} read {list(read.values)} from {read.key}, which is not a prefix of"
        f" another read, {list(longest)}",
        (name,),
    )


def appended_twice(facts: Facts, numbering: Numbering) -> Iterator[Problem]:
    """Lists in which an element stands twice."""
    for node, read in _lists(facts):
        versions = numbering.versions(read.key, read.values)
        if len(set(versions)) < len(versions):
            name = facts.names[node]
            yield Problem(
                "duplicate elements",
                f"{name} read {list(read.values)} from {read.key}, which contains a duplicate element",
                (name,),
            )


def appends_of(accesses: Iterable[object], key: Value) -> tuple[Value, ...]:
    """What a transaction appended to a key so far."""
    return tuple(a.value for a in accesses if isinstance(a, Append) and a.key == key)
