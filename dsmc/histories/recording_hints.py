"""Says if a violation may come from how a history was recorded, and not from the store."""

from __future__ import annotations

import json
import math
import shlex
from collections.abc import Iterator, Sequence

from dsmc.base.limits import polled
from dsmc.histories.fitting import parse_initial
from dsmc.histories.linearization.linearizable import by_object
from dsmc.histories.model import (
    Operation,
    Operations,
    Read,
    Status,
    Transactions,
    Truth,
    Value,
    Write,
)
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Violated

# ---------------------------------------------------------------- single lines
# Says how to record a line if a violation may come from the recorder, and not from the store.
#
# A client that gets a timeout does not know whether its write happened. If the recorder marks that write as
# failed, or leaves it out, a later read of its value looks like a bug. The verdict stands, since the file
# cannot tell these cases apart.

#: The operations whose result is the point of asking.
_QUERIES = ("read", "get", "contains", "dequeue", "cas")
#: The operations that store their argument.
_UPDATES = ("write", "put", "add", "enqueue")
_UNWRITTEN_VALUES = ("phantom value", "ThinAirRead", "unexpected element")


def advise_on_operations(history: Operations, verdict: Violated) -> Iterator[str]:
    """Yield a hint for each way in which the lines that a violation cites may be recorded wrongly."""
    cited_ids = {citation.id for citation in verdict.explanation.citations}
    cited = [operation for operation in history.operations if operation.id in cited_ids]
    queries = [op for op in cited if op.f in _QUERIES and op.status is Status.OK]

    if bare := next(filter(_lacks_result, queries), None):
        yield (
            f'Line {bare.span.line} has no "result", so it counts as returning nil. If it raised an'
            ' error, record it with the status "info". If it found nothing, write "result": null.'
        )

    breach = verdict.explanation.breach
    if failed := _find_failed_update(history.operations, queries):
        yield _advise_on_failure(failed.span.line)
    elif verdict.anomaly in _UNWRITTEN_VALUES or (breach and breach.name in _UNWRITTEN_VALUES):
        yield (
            "If the recorder leaves out the operations that raise an error, record them with the"
            ' status "info", because they may have taken effect.'
        )


def advise_on_transactions(history: Transactions, verdict: Violated) -> Iterator[str]:
    """Yield a hint if a transaction has read the write of one that failed."""
    if verdict.anomaly != "G1a":
        return
    failed_ids = {tx.id for tx in history.transactions if tx.status is Status.FAIL}
    for citation in verdict.explanation.citations:
        if citation.id in failed_ids:
            yield _advise_on_failure(citation.line)
            return


def _advise_on_failure(line: int) -> str:
    return (
        f'If the operation in line {line} timed out or lost its connection, give it the status "info".'
        ' Use "fail" only for an operation that certainly had no effect.'
    )


def _lacks_result(operation: Operation) -> bool:
    """Is it a line of JSON without that key? An operation does not tell this from a result of null."""
    try:
        row, _ = json.JSONDecoder().raw_decode(operation.span.source.text, operation.span.start)
    except ValueError:
        return False
    return isinstance(row, dict) and "invoked" in row and "result" not in row


def _find_failed_update(
    operations: Sequence[Operation], queries: Sequence[Operation]
) -> Operation | None:
    """Return a failed update whose value a query has returned, although no other update stores it."""
    possible = set()
    failed = []
    for operation in operations:
        for value in _list_stored_values(operation):
            if operation.status is Status.FAIL:
                failed.append((operation, value))
            else:
                possible.add((operation.object, value))

    for update, value in failed:
        if (update.object, value) in possible:
            continue
        if any(query.object == update.object and _shows(query, value) for query in queries):
            return update
    return None


def _list_stored_values(operation: Operation) -> list[Value]:
    match operation.f, operation.arg:
        case "cas", (_, new):
            return [new]
        case name, value if name in _UPDATES:
            return [value]
    return []


def _shows(query: Operation, value: Value) -> bool:
    if query.f == "contains":
        return query.arg == value and bool(query.result)
    if query.f == "cas":
        return bool(query.result) and isinstance(query.arg, tuple) and query.arg[0] == value
    if isinstance(query.result, tuple | frozenset) and value in query.result:
        return True
    return query.result == value


# ---------------------------------------------------------------- initial hint
# Suggest `--initial` if a history seems to start from another value than dsmc assumes.
#
# A register starts as nil by default. If the tested store starts at 0, an early read of 0 looks like
# a value that no client wrote. The history cannot tell that from a real bug, so the verdict stands.

_READS = ("read", "get")


def suggest_for_operations(history: Operations, spec: Specification) -> tuple[str, ...]:
    """Return a hint if the reads that precede all updates agree on an unexpected value."""
    values: set[Value] = set()
    for operations in by_object(history.operations).values():
        values.update(_list_early_values(operations))
    if spec.initial in values:
        return ()
    return _write_hint(values)


def suggest_for_transactions(history: Transactions) -> tuple[str, ...]:
    """Return a hint if the reads that no write explains agree on a value."""
    read: set[tuple[Value, Value]] = set()
    written: set[tuple[Value, Value]] = set()
    for transaction in polled(history.transactions):
        for access in transaction.accesses:
            if isinstance(access, Write):
                written.add((access.key, access.value))
            elif isinstance(access, Read) and transaction.status is Status.OK:
                read.add((access.key, access.value))
    return _write_hint({value for _, value in read - written})


def _list_early_values(operations: Sequence[Operation]) -> Iterator[Value]:
    """Yield the values that one object had before any update completed, and that none explains."""
    first_completion = first_change = math.inf
    first_write: dict[Value, float] = {}
    observations: list[tuple[Operation, Value]] = []

    for operation in polled(operations):
        if operation.f in _READS:
            observations.append((operation, operation.result))
            continue
        if operation.status is Status.OK:
            if operation.f == "cas" and not operation.result:
                continue  # it changed nothing, and does not say which value it found
            first_completion = min(first_completion, operation.deadline)
        match operation.f, operation.arg:
            case "cas", (expected, new):
                observations.append((operation, expected))
                first_write.setdefault(new, operation.invoked)
            case (("write" | "put"), new):
                first_write.setdefault(new, operation.invoked)
            case _:  # an update such as `add` may lead to any value
                first_change = min(first_change, operation.invoked)

    for operation, value in observations:
        is_early = operation.status is Status.OK and operation.invoked <= first_completion
        explained_from = min(first_change, first_write.get(value, math.inf))
        if is_early and operation.deadline < explained_from:
            yield value


def _write_hint(values: set[Value]) -> tuple[str, ...]:
    """All keys share one initial value, so several candidates give no hint."""
    match list(values):
        case [Truth() as truth]:
            text = json.dumps(truth.value)
        case [str(word)] if word.isalpha() and parse_initial(word) == word:
            text = word  # the formats of other checkers have no quotes
        case [int() | float() | str() as value]:
            text = json.dumps(value)  # EDN spells these values as JSON does
        case _:
            return ()
    return (f"If {text} is the initial value, add --initial {shlex.quote(text)}.",)
