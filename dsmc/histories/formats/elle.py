"""Transactions as Jepsen and Elle record them: each value is a list of `[f key value]`.

`:append` and reads of lists are of lists, `:w` and other reads of registers. Of a transaction that
is not `ok`, only the writes count: what it read is not known.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any

from dsmc.base.limits import polled
from dsmc.base.source import Source
from dsmc.histories.formats.fields import Ids
from dsmc.histories.formats.jepsen import Call, Event, reject_mismatch, require_value
from dsmc.histories.formats.mistakes import refuse, span_line
from dsmc.histories.model import (
    Access,
    Append,
    Read,
    ReadList,
    Status,
    Transaction,
    Transactions,
    Write,
)

READS, WRITES = frozenset({"r", "read"}), frozenset({"w", "write"})
OWN = frozenset({"r", "w", "append"})  # Elle's; those of Knossos are the other ones
WORDS = READS | WRITES | OWN
_SHAPE = "a transaction's :value is a list of [:r key value], [:w key value] or [:append key value]"

Rows = tuple[tuple[Any, Any, Any], ...]


def transactions(source: Source, calls: Iterable[Call]) -> Transactions:
    """The history of a text whose calls were paired. Raises `Mistakes`."""
    everything = list(calls)
    reader = _Reader(source, _has_lists(everything))
    return Transactions(tuple(map(reader.transaction, everything, range(len(everything)))))


def are_transactions(calls: Iterable[Call]) -> bool:
    """Are the values lists of reads and writes, in the words of Elle?"""
    values = [call.event.value or (call.completion or call.event).value for call in calls]
    return any(values) and all(not value or is_transaction(value, OWN) for value in polled(values))


def is_transaction(value: Any, words: Collection[str] = WORDS) -> bool:
    """Whether a value is a list of accesses. A read may omit its value."""
    return isinstance(value, tuple) and all(
        isinstance(one, tuple)
        and (len(one) == 3 or (len(one) == 2 and one[0] in READS))
        and one[0] in words
        for one in value
    )


def merge_accesses(source: Source, call: Call, invoked: Any, completed: Any, keys: Ids) -> Rows:
    """The `(f, key, value)` rows of a call from its two values, which must agree."""
    requested = _parse_rows(source, call.event, invoked, keys)
    completion = call.completion
    if completion is None or (call.status is not Status.OK and not is_transaction(completed)):
        return requested
    returned = _parse_rows(source, completion, completed, keys)
    if call.status is Status.OK and any(
        row[0] in READS and (completed is None or len(row) < 3) for row in completed or requested
    ):
        refuse(
            source, completion.at, "this committed transaction has a read without a result", _SHAPE
        )
    if completed is None:
        return requested
    is_partial = call.status is not Status.OK and len(returned) < len(requested)
    expected = requested[: len(returned)] if is_partial else requested
    if invoked is not None and not _match(expected, returned):
        reject_mismatch(source, completion, ":value", invoked, completed)
    return requested if is_partial else returned


def _parse_rows(source: Source, event: Event, value: Any, keys: Ids) -> Rows:
    if value is not None and not is_transaction(value):
        refuse(source, event.at, "expected a transaction: a list of accesses", _SHAPE)
    rows = []
    for function, key, *rest in value or ():
        argument = rest[0] if rest else None
        rows.append((function, keys.read(key), argument))
    return tuple(rows)


def _match(requested: Rows, returned: Rows) -> bool:
    """The same accesses, apart from the results of reads and values that were left open."""
    return len(requested) == len(returned) and all(
        (f, key) == row[:2] and (f in READS or value in (None, row[2]))
        for (f, key, value), row in zip(requested, returned, strict=True)
    )


def _has_lists(calls: Iterable[Call]) -> bool:
    """Are there appends, or else, where nothing is written, reads of lists?"""
    events = (event for call in polled(calls) for event in (call.invocation, call.completion))
    values = (event.value for event in events if event is not None and is_transaction(event.value))
    kinds = {
        (one[0], isinstance(one[2], tuple)) for value in values for one in value if len(one) == 3
    }
    words = {word for word, _ in kinds}
    return "append" in words or (not words & WRITES and any(is_list for _, is_list in kinds))


class _Reader:
    def __init__(self, source: Source, lists: bool) -> None:
        self._source = source
        self._lists = lists
        self._keys = Ids()

    def transaction(self, call: Call, number: int) -> Transaction:
        event = call.completion or call.event
        rows = merge_accesses(self._source, call, call.event.value, event.value, self._keys)
        if not rows and event.value != () and call.status is not Status.FAIL:
            if call.event.f not in ("txn", ""):
                refuse(
                    self._source, call.event.at, f"`{call.event.f}` is not a transaction", _SHAPE
                )
            require_value(self._source, call.event)
        scope = self._keys.read(call.key)
        accesses = [
            self._access(event.at, f, key if scope is None else (scope, key), value)
            for f, key, value in rows
            if call.status is Status.OK or f not in READS
        ]
        times = call.invoked, call.returned
        made = Transaction(f"T{number + 1}", event.process, tuple(accesses), call.status, *times)
        return made.at(span_line(self._source, event.at))

    def _access(self, at: int, f: str, key: Any, value: Any) -> Access:
        if f == "append":
            return Append(key, value)
        if f in WRITES:
            return Write(key, value)
        if not self._lists:
            return Read(key, value)
        if not isinstance(value, tuple | None):
            refuse(
                self._source, at, "expected this read to return a list",
                "a history cannot mix registers and lists",
            )  # fmt: skip
        return ReadList(key, value or ())
