"""Our own format: one operation per line, as a JSON object (docs/histories.md).

Its times are any numbers, or dates; only their order counts.
"""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from math import isfinite
from operator import itemgetter
from typing import Any

from dsmc.base.limits import polled
from dsmc.base.line_errors import LineError
from dsmc.base.source import Source
from dsmc.histories import words
from dsmc.histories.formats import jsons
from dsmc.histories.formats.edn import Map
from dsmc.histories.formats.fields import Ids, parse_date
from dsmc.histories.formats.jepsen import NUMERAL, WITH_ARGUMENT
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
    clock = _Clock(source)
    rows = [_checked(source, row, clock) for row in polled(jsons.read(source))]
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
    sessions = Ids()
    objects = Ids()
    found = []
    for id, row in enumerate(polled(rows)):
        session = sessions.read(row["session"])
        key = objects.read(row.get("object"))
        found.append(_operation(id, session, key, row, ranks).at(span_line(source, row.at)))
    return Operations(tuple(found))


def _checked(source: Source, row: Any, clock: _Clock) -> Map:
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
    timed = clock.read_times(row)
    _check_times(source, at, timed)
    if not isinstance(row["f"], str):
        refuse(source, at, '"f" must be a string', 'it names a function of the object, like "read"')
    if row["f"] in WITH_ARGUMENT and "arg" not in row and _status(row) != "fail":
        refuse(source, at, f'this `{row["f"]}` has no "arg"', 'write "arg": null for a null value')
    if _status(row) not in [status.value for status in Status]:
        refuse(source, at, f"unknown status {row['status']!r}", "use ok, fail or info")
    return timed


class _Clock:
    """Reads the times of one file, which are all numbers or all dates, since a number may have any unit."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._has_dates: bool | None = None

    def read_times(self, row: Map) -> Map:
        """Return the row with exact numbers as its times. Raises `Mistakes`."""
        keys = ("invoked",) if row.get("returned") is None else ("invoked", "returned")
        timed = Map(row | {key: self._read(row, key) for key in keys})
        timed.at = row.at
        return timed

    def _read(self, row: Map, key: str) -> int | Decimal:
        time = row[key]
        is_date = isinstance(time, str) and not NUMERAL.fullmatch(time.strip())
        if self._has_dates is None:
            self._has_dates = is_date
        exact = self._convert(row, key, is_date=is_date)
        if is_date != self._has_dates:
            message = f"the time {words.value(time)} cannot be compared with the first one"
            refuse(self._source, row.at, message, "write all times as numbers, or all as dates")
        return exact

    def _convert(self, row: Map, key: str, *, is_date: bool) -> int | Decimal:
        time = row[key]
        if is_date:
            try:
                return parse_date(time)
            except LineError as error:
                refuse(self._source, row.at, error.message, error.help)
        if isinstance(time, int):
            return time
        if isinstance(time, str):
            return Decimal(time)
        if not isinstance(time, float) or not isfinite(time):
            message = f"{words.value(time)} is not a valid time"
            refuse(self._source, row.at, message, "times are numbers or dates")
        # A float ties Unix times that are nanoseconds apart, so two operations would seem to overlap.
        exact: Decimal = jsons.read_exactly(self._source, row.at)[key]
        return exact


def _check_times(source: Source, at: int, row: Mapping[str, Any]) -> None:
    begin, end = row["invoked"], row.get("returned")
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


def _operation(
    id: int, session: Value, object: Value, row: Mapping[str, Any], ranks: Mapping[Any, int]
) -> Operation:
    status = Status(_status(row))
    end = None if row.get("returned") is None else ranks[row["returned"]]
    returned, abandoned = (None, end) if status is Status.INFO else (end, None)
    return Operation(
        id, session, object, row["f"], row.get("arg"),
        _result(row) if status is Status.OK else PENDING, status,
        ranks[row["invoked"]], returned, abandoned=abandoned,
    )  # fmt: skip


def _result(row: Mapping[str, Any]) -> Value:
    """What came back; a set is written as a list."""
    result: Value = row.get("result")
    return result
