"""Our own format: one operation per line, as a JSON object (docs/histories.md).

Its times are any numbers; only their order counts.
"""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from math import isfinite
from operator import itemgetter
from typing import Any

from dsmc.base.limits import polled
from dsmc.base.source import Source
from dsmc.histories import words
from dsmc.histories.formats import jsons
from dsmc.histories.formats.edn import Map
from dsmc.histories.formats.jepsen import WITH_ARGUMENT
from dsmc.histories.formats.mistakes import refuse, span_line
from dsmc.histories.formats.skipped import Skip, discard
from dsmc.histories.model import PENDING, Operation, Operations, Status, Value

_KEYS = frozenset({"session", "object", "f", "arg", "result", "status", "invoked", "returned"})
_NEEDED = ("session", "f", "invoked")
_UNRETURNED = 'the "result" of an operation without "returned", whose outcome counts as unknown'
#: What else may be told of an operation: it says nothing about how it came out.
ANNOTATIONS = frozenset({
    "comment", "duration", "error", "host", "id", "index", "latency", "node", "thread", "time", "trace",
})  # fmt: skip


def operations(source: Source, skip: Skip = discard) -> Operations:
    """The operations of a text, in the order of their invocations. Raises `Mistakes`."""
    rows = [_checked(source, row) for row in polled(jsons.read(source))]
    for row in rows:
        if row.get("result") is not None and row.get("returned") is None and "status" not in row:
            skip(source, row.at, _UNRETURNED)
    rows.sort(key=itemgetter("invoked"))
    times = {
        row[key]
        for row in polled(rows)
        for key in ("invoked", "returned")
        if row.get(key) is not None
    }
    ranks = {time: rank for rank, time in enumerate(polled(sorted(times)))}
    return Operations(
        tuple(
            _operation(id, row, ranks).at(span_line(source, row.at)) for id, row in enumerate(rows)
        )
    )


def _checked(source: Source, row: Any) -> Map:
    """A row that has what an operation needs."""
    at = getattr(row, "at", 0)
    if not isinstance(row, Map):
        refuse(
            source, at, "expected an operation", 'a line is `{"session": …, "f": …, "invoked": …}`'
        )
    for key in _NEEDED:
        if key not in row:
            help = (
                f"each line needs {_quoted(_NEEDED)}, unless all are events of sagas, commits or"
                " broadcasts (`dsmc manual histories events`)"
            )
            refuse(source, at, f'the operation has no "{key}"', help)
    for key in sorted(row.keys() - _KEYS - ANNOTATIONS):
        help = f"the keys are {_quoted(sorted(_KEYS))}, plus the annotations {_quoted(sorted(ANNOTATIONS))}"
        refuse(source, at, f'unknown key "{key}"', help)
    if row.get("error") is not None and "status" not in row:
        refuse(
            source,
            at,
            'an operation with an "error" has no "status"',
            'use "fail" if it had no effect, or "info" if the outcome is unknown',
        )
    timed = _restore_digits(source, row)
    _check_times(source, at, timed)
    if not isinstance(row["f"], str):
        refuse(source, at, '"f" must be a string', 'it names a function of the object, like "read"')
    if row["f"] in WITH_ARGUMENT and "arg" not in row and _status(row) != "fail":
        refuse(source, at, f'this `{row["f"]}` has no "arg"', 'write "arg": null for a null value')
    if _status(row) not in [status.value for status in Status]:
        refuse(source, at, f"unknown status {row['status']!r}", "use ok, fail or info")
    return timed


def _restore_digits(source: Source, row: Map) -> Map:
    """Return the row with its fractional times read exactly.

    A float cannot tell apart the nanoseconds of a Unix time, so two operations would seem to overlap.
    """
    times = {key: row.get(key) for key in ("invoked", "returned")}
    rounded = [key for key, time in times.items() if isinstance(time, float) and isfinite(time)]
    if not rounded:
        return row
    exact = jsons.read_exactly(source, row.at)
    restored = Map(row | {key: exact[key] for key in rounded})
    restored.at = row.at
    return restored


def _check_times(source: Source, at: int, row: Mapping[str, Any]) -> None:
    begin, end = row["invoked"], row.get("returned")
    for time in (begin,) if end is None else (begin, end):
        if not isinstance(time, int | Decimal):
            refuse(source, at, f"{words.value(time)} is not a valid time", "times are numbers")
    if end is not None and end < begin:
        refuse(source, at, "the operation returns before it is invoked", "are the times swapped?")
    if end is None and _status(row) == "ok":
        refuse(
            source,
            at,
            'the operation is ok, but has no "returned"',
            'use the status "info" for an operation that never returned',
        )


def _status(row: Mapping[str, Any]) -> Any:
    """What has returned is ok, what has not is info, unless it is said."""
    return row.get("status", "info" if row.get("returned") is None else "ok")


def _quoted(names: Any) -> str:
    return ", ".join(f'"{name}"' for name in names)


def _operation(id: int, row: Mapping[str, Any], ranks: Mapping[Any, int]) -> Operation:
    status = Status(_status(row))
    end = None if row.get("returned") is None else ranks[row["returned"]]
    returned, abandoned = (None, end) if status is Status.INFO else (end, None)
    return Operation(
        id, row["session"], row.get("object"), row["f"], row.get("arg"),
        _result(row) if status is Status.OK else PENDING, status,
        ranks[row["invoked"]], returned, abandoned=abandoned,
    )  # fmt: skip


def _result(row: Mapping[str, Any]) -> Value:
    """What came back; a set is written as a list."""
    result: Value = row.get("result")
    return result
