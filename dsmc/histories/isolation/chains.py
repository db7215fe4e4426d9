"""The known beginning of the order of a key's versions.

A model records it. Of a key that only grows, the longest list that was read tells it: what stands
before was there before (Kingsbury and Alvaro, Elle, VLDB 2020). Of a key with one writer it is plain.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.base.caching import cached_property
from dsmc.histories import words
from dsmc.histories.isolation.facts import (
    INITIAL,
    Facts,
    Problem,
    Version,
    Writers,
    identity,
)
from dsmc.histories.model import Append, ReadList, Value, Write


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
