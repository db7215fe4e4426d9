"""Whose write was read, where the value alone does not say it.

Several may have written the same to a key, or one what was there first. A history keeps a level if it
does for some choice of whose write each read saw. A choice is told by a history whose writes differ.
"""

from __future__ import annotations

import math
from collections import ChainMap
from collections.abc import Callable, Iterator
from itertools import product

from dsmc.base.frozen import Frozen, replace
from dsmc.histories.budget import Budget, Exhausted
from dsmc.histories.isolation import elements
from dsmc.histories.isolation.facts import Facts, Version, last_writes
from dsmc.histories.isolation.reading import read_history
from dsmc.histories.model import Access, Read, Status, Transaction, Transactions, Value, Write
from dsmc.histories.verdict import Holds, Undecided, Verdict, for_some

#: If there are more choices, only the likeliest one is tried.
MOST = 2_000

Place = tuple[int, int]
"""An access: the number of its transaction, and its place there."""


class Mark(Frozen):
    """What tells a write from others of the same value."""

    writer: int
    value: Value


def for_some_source(facts: Facts, decide: Callable[[Facts], Verdict], budget: Budget) -> Verdict:
    """The verdict on a history, which may not tell whose write was read."""
    try:
        return decide(facts) if facts.unclear is None else _tried(facts, decide, budget)
    except Exhausted as limit:
        return Undecided(str(limit))


def _tried(facts: Facts, decide: Callable[[Facts], Verdict], budget: Budget) -> Verdict:
    history = facts.history
    shared, twice = _shared(history), elements.alike(history)
    sources = {place: _sources(history, shared, place) for place in _reads(history, shared)}
    appended = list(elements.choices(history, twice, MOST + 1))

    def judged(chosen: tuple[tuple[int | None, ...], tuple[elements.Chosen, ...]]) -> Verdict:
        budget.spend()
        written, lists = chosen
        named = _told(history, shared, dict(zip(sources, written, strict=True)))
        told = read_history(elements.told(named, twice, dict(ChainMap(*map(dict, lists)))))
        return decide(told) if told.unclear is None else Undecided(told.unclear)

    verdicts = map(judged, product(product(*sources.values()), product(*appended)))
    if math.prod([*map(len, sources.values()), *map(len, appended)]) <= MOST:
        return for_some(verdicts)
    likeliest = next(verdicts)
    return likeliest if isinstance(likeliest, Holds) else Undecided(facts.unclear or "")


def _shared(history: Transactions) -> dict[Version, list[int]]:
    """The writes that a value does not tell apart, and who may have committed them."""
    found: dict[Version, list[int]] = {}
    for number, transaction in enumerate(history.transactions):
        if transaction.status is not Status.FAIL:
            for version in dict.fromkeys(_plain(transaction)):
                found.setdefault(version, []).append(number)
    return {v: by for v, by in found.items() if len(by) > 1 or v[1] == history.first}


def _plain(transaction: Transaction) -> Iterator[Version]:
    """The writes that are known by their values."""
    for access in transaction.accesses:
        if isinstance(access, Write) and access.write is None:
            yield access.key, access.value


def _reads(history: Transactions, shared: dict[Version, list[int]]) -> Iterator[Place]:
    """The reads that may have seen such a write of another, or one of their own."""
    for number, transaction in enumerate(history.transactions):
        for at, access in enumerate(transaction.accesses):
            match access:
                case Read(key, value, None) if (key, value) in shared:
                    yield number, at


def _sources(
    history: Transactions, shared: dict[Version, list[int]], place: Place
) -> list[int | None]:
    """Who may have written what was read, the likeliest first: the last one before it in the record.

    None is what was there first. Who overwrote the value itself counts only if there is nobody else.
    """
    number, at = place
    *before, read = history.transactions[number].accesses[: at + 1]
    assert isinstance(read, Read)
    own = [a.value for a in before if isinstance(a, Write) and a.key == read.key]
    if own[-1:] == [read.value]:
        return [number]
    writers = [n for n in shared[read.key, read.value] if n != number]
    left = [n for n in writers if last_writes(history.transactions[n])[read.key] == read.value]
    first = [None] if read.value == history.first else []
    if read.value in own and not left and not first:
        return [number]
    kept = left if left or first else writers
    earlier = [n for n in reversed(kept) if n < number]
    return [*earlier, *first, *(n for n in kept if n > number)] or [number]


def _told(
    history: Transactions, shared: dict[Version, list[int]], chosen: dict[Place, int | None]
) -> Transactions:
    """The history with what was written, and read, told apart."""

    def told(access: Access, place: Place) -> Access:
        match access:
            case Write(key, value, None) if (key, value) in shared:
                return Write(key, value, Mark(place[0], value))
            case Read(key, value) if place in chosen:
                source = chosen[place]
                return Read(key, None) if source is None else Read(key, value, Mark(source, value))
            case _:
                return access

    everything = [
        replace(t, accesses=tuple(told(a, (number, at)) for at, a in enumerate(t.accesses)))
        for number, t in enumerate(history.transactions)
    ]
    return replace(history, transactions=tuple(everything))
