"""Suggest `--initial` if a history seems to start from another value than dsmc assumes.

A register starts as nil by default. If the tested store starts at 0, an early read of 0 looks like
a value that no client wrote. The history cannot tell that from a real bug, so the verdict stands.
"""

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
