"""What the formats of transactions on registers share."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.base.frozen import replace
from dsmc.base.limits import polled
from dsmc.histories import words
from dsmc.histories.formats.mistakes import refuse_all
from dsmc.histories.model import (
    NIL,
    Access,
    Append,
    Read,
    ReadList,
    Status,
    Transaction,
    Transactions,
    Value,
    Write,
)


def has_lists(history: Transactions) -> bool:
    """Return whether the keys of a history hold lists, rather than registers."""
    accesses = (access for transaction in history.transactions for access in transaction.accesses)
    return any(isinstance(access, (Append, ReadList)) for access in accesses)


def apply_initial(history: Transactions, initial: Value) -> Transactions:
    """Return a history as recorded, given that every key starts with `initial`. Raises `Mistakes`.

    Nil is then a value like any other, so a read of it needs a write unless it is the initial value.
    """
    if has_lists(history):
        if initial not in (None, ()):
            message = f"a list-append history cannot have the initial value {words.value(initial)}"
            refuse_all(message, "every list starts empty; remove --initial")
        return history

    def mark_nil(access: Access) -> Access:
        is_nil = isinstance(access, (Read, Write)) and access.value is None
        return replace(access, value=NIL) if is_nil else access

    marked = (_changed(t, [mark_nil(a) for a in t.accesses]) for t in history.transactions)
    return with_initial(marked, NIL if initial is None else initial)


def with_initial(transactions: Iterable[Transaction], initial: Value) -> Transactions:
    """Return the history in which reads of `initial` are of the initial state.

    A read stays as it is if it names a write, or if it names none and a transaction that may have
    committed wrote the same value. The checkers then try both sources.
    """
    everything = tuple(transactions)
    rewritten = {
        key
        for transaction in polled(everything)
        if transaction.status is not Status.FAIL
        for key, value in _written(transaction)
        if value == initial
    }
    write_ids = {a.write for t in everything for a in t.accesses if isinstance(a, Write)}

    def resolve(access: Access) -> Access:
        if not isinstance(access, Read) or access.value != initial:
            return access
        has_writer = access.key in rewritten if access.write is None else access.write in write_ids
        return access if has_writer else Read(access.key, None)

    changed = tuple(_changed(t, [resolve(a) for a in t.accesses]) for t in everything)
    return Transactions(changed, first=initial)


def without_initial(history: Transactions) -> Transactions:
    """Without a first transaction that writes the initial values of all keys, alone in its session.

    Reads of what it wrote are of the initial state, as nothing was before it.
    """
    if not history.transactions or not _is_initial(history.transactions):
        return history
    first, *others = history.transactions
    initial = set(_written(first))

    def shown(access: Access) -> Access:
        if isinstance(access, Read) and (access.key, access.value) in initial:
            return Read(access.key, None)
        return access

    return Transactions(tuple(_changed(t, [shown(a) for a in t.accesses]) for t in others))


def _is_initial(transactions: Sequence[Transaction]) -> bool:
    first, *others = transactions
    keys = {access.key for access in first.accesses if isinstance(access, Write)}
    return (
        bool(others)
        and first.status is Status.OK
        and len(keys) == len(first.accesses)
        and all(other.session != first.session for other in others)
        and all(
            access.key in keys
            for other in others
            for access in other.accesses
            if isinstance(access, (Read, Write))
        )
    )


def _written(transaction: Transaction) -> Iterable[tuple[Value, Value]]:
    return ((a.key, a.value) for a in transaction.accesses if isinstance(a, Write))


def _changed(transaction: Transaction, accesses: list[Access]) -> Transaction:
    return replace(transaction, accesses=tuple(accesses))
