"""Jepsen's events: invocations and what came back, paired by process into calls.

A process asks one thing at a time: only so is it known which invocation is answered.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from decimal import Decimal
from math import inf, isnan
from typing import Any, NoReturn

from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import polled
from dsmc.base.line_errors import LineError
from dsmc.base.source import Source
from dsmc.base.timestamps import parse_nanoseconds
from dsmc.histories import words
from dsmc.histories.formats.fields import Ids
from dsmc.histories.formats.mistakes import refuse
from dsmc.histories.formats.skipped import Skip, discard
from dsmc.histories.kinds import NUMBER
from dsmc.histories.model import Status

_TYPES = ("invoke", "ok", "fail", "info")
#: The functions that update an object with their argument, and all that need an argument.
UPDATES = frozenset({"write", "cas", "put", "append", "add", "remove", "enqueue"})
WITH_ARGUMENT = UPDATES | {"contains", "txn"}
_MAY_HAVE_EFFECT = UPDATES | {"txn", "dequeue", "drain", "acquire", "release", ""}
NEMESIS = "nemesis"
"""The process that makes the faults: it is no client."""
NUMERAL = re.compile(r"[-+]?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]{1,3})?")


class Event(Frozen):
    """One row of a history. `fields` has all that it says; `at` is where it stands in the text."""

    process: Hashable
    type: str
    f: str
    value: Any
    fields: Mapping[str, Any]
    at: int


class Call(Frozen):
    """An invocation with its completion, and at which positions of the history they are.

    A history may give completions alone; such a call has no known begin.
    """

    invocation: Event | None
    completion: Event | None
    invoked: int | None
    returned: int | None
    #: The position of an :info completion.
    abandoned: int | None = None

    @property
    def event(self) -> Event:
        """What says which operation it is."""
        event = self.invocation or self.completion
        assert event is not None
        return event

    @property
    def key(self) -> Hashable:
        """The :key of either event."""
        keys = (event.fields.get("key") for event in (self.invocation, self.completion) if event)
        return next((key for key in keys if key is not None), None)

    @property
    def status(self) -> Status:
        """How it ended; without an end nobody knows."""
        return Status.INFO if self.completion is None else Status(self.completion.type)


def events(source: Source, rows: Iterable[Any], skip: Skip = discard) -> tuple[Event, ...]:
    """The events of clients. They have the keys of Jepsen.

    What the nemesis did is no client's. Rows that do not say whose they are, are those of one process.
    """
    processes = Ids()
    found = [_event(source, row, processes) for row in _flat(rows)]
    if not found:
        refuse(source, 0, "the history contains no events", _SHAPE)
    for event in polled(found):
        if event.process == NEMESIS:
            skip(source, event.at, "nemesis event")
    return tuple(event for event in found if event.process != NEMESIS)


_SHAPE = "an event is a map with :type (:invoke, :ok, :fail or :info), :f and :value"


def _event(source: Source, row: Any, processes: Ids) -> Event:
    at = getattr(row, "at", 0)
    if not isinstance(row, Mapping) or row.get("type") not in _TYPES:
        refuse(source, at, "expected a history event", _SHAPE)
    process = processes.read(row.get("client") if row.get("process") is None else row["process"])
    return Event(process, str(row["type"]), str(row.get("f") or ""), row.get("value"), row, at)


def _flat(rows: Iterable[Any]) -> Iterable[Any]:
    """The rows, which may stand in a collection, or in the map of the whole test under :history."""
    for row in rows:
        if isinstance(row, Mapping) and "type" not in row:
            row = row.get("history", row)
        if isinstance(row, tuple | list):
            yield from row
        else:
            yield row


# ---------------------------------------------------------------- calls


def calls(source: Source, history: Iterable[Event], skip: Skip = discard) -> tuple[Call, ...]:
    """The calls in the order of their invocations. Raises `Mistakes`."""
    found: list[Call] = []
    open_calls: dict[Hashable, int] = {}  # process -> which of those found is open
    for position, event in enumerate(polled(history)):
        number = open_calls.pop(event.process, None)
        if event.type == "invoke":
            if number is not None:
                _refuse_second(source, found[number].event, event)
            open_calls[event.process] = len(found)
            found.append(Call(event, None, position, None))
        elif number is not None:
            found[number] = _completed(source, found[number], event, position)
        elif event.type != "info":
            found.append(Call(None, event, None, position))
        elif event.f in _MAY_HAVE_EFFECT and (event.f or event.value is not None):
            found.append(Call(None, event, None, None))
        else:
            skip(source, event.at, ":info event that completes no operation")
    return tuple(found)


def _completed(source: Source, call: Call, event: Event, position: int) -> Call:
    """A call that came back; one that may happen at any later time has no end."""
    asked = call.event.f
    if asked and event.f and event.f != asked:
        reject_mismatch(source, event, ":f", asked, event.f)
    keys = call.key, event.fields.get("key")
    if None not in keys and keys[0] != keys[1]:
        reject_mismatch(source, event, ":key", *keys)
    if event.type == "info":
        return Call(call.invocation, event, call.invoked, returned=None, abandoned=position)
    return Call(call.invocation, event, call.invoked, returned=position)


def _refuse_second(source: Source, first: Event, second: Event) -> NoReturn:
    """Which of two open calls is answered, would be a guess."""
    new = f"`{second.f}`" if second.f else "an operation"
    if first.process is None:
        message = f"{new} is invoked while {f'`{first.f}`' if first.f else 'another'} is pending"
        refuse(source, second.at, message, "identify each event's client with :process or :client")
    pending = f"`{first.f}`" if first.f else "previous operation"
    message = f"process {words.value(first.process)} invokes {new} while its {pending} is pending"
    help = "a process runs one operation at a time; complete a timed-out operation with :info"
    refuse(source, second.at, message, help)


def reject_mismatch(
    source: Source, completion: Event, field: str, invoked: Any, completed: Any
) -> NoReturn:
    """Reject a completion that contradicts its invocation."""
    message = f"the completion has {field} {words.value(completed)},"
    message += f" but its invocation has {words.value(invoked)}"
    refuse(
        source, completion.at, message, "a completion must match the last invocation of its process"
    )


def require_value(source: Source, event: Event) -> None:
    """Reject an event without :value. A missing value is not the same as nil."""
    if "value" not in event.fields:
        help = (
            "is the line truncated, or the field misnamed? Write nil (JSON: null) for a null value"
        )
        refuse(source, event.at, f"this `{event.f or event.type}` event has no :value", help)


# ---------------------------------------------------------------- event order


def restore_times(
    source: Source,
    history: Iterable[Event],
    read_exactly: Callable[[Source, int], Mapping[str, Any]],
) -> list[Event]:
    """Return the events with all digits of their times.

    A float ties Unix times that are nanoseconds apart, so their lines would seem to be in order.
    """

    def restore(event: Event) -> Event:
        if not isinstance(event.fields.get("time"), float):
            return event
        time = read_exactly(source, event.at)["time"]
        return replace(event, fields={**event.fields, "time": time})

    return [restore(event) for event in polled(history)]


def find_orders(source: Source, history: Sequence[Event]) -> dict[str, Sequence[Event]]:
    """The distinct orders of the events by :time, :index and line.

    If :time and :index agree with each other, the order of the lines does not count.
    """
    by_time, by_index = _sort_by(source, history, "time"), _sort_by(source, history, "index")
    if by_time and by_time == by_index:
        return {":time": by_time}
    orders: dict[str, Sequence[Event]] = {}
    for name, order in ((":time", by_time), (":index", by_index), ("line", list(history))):
        if order is not None and order not in orders.values():
            orders[name] = order
    return orders


def _sort_by(source: Source, history: Sequence[Event], field: str) -> list[Event] | None:
    """A stable sort by a field, or None if no event has it.

    An event without the field stays after the previous line and the previous event of its process.
    """
    stamps = [read_stamp(source, event.at, event.fields, field) for event in polled(history)]
    if all(stamp is None for stamp in stamps):
        return None
    last: dict[Hashable, tuple[float, str]] = {}
    keys: list[float] = []
    for event, stamp in zip(polled(history), stamps, strict=True):
        before, kind = last.get(event.process, (-inf, ""))
        key = max([before, *keys[-1:]]) if stamp is None else stamp
        if key < before and kind == "invoke":
            message = f"this event's :{field} is earlier than that of its invocation"
            refuse(source, event.at, message, f"correct :{field}, or remove it from all events")
        last[event.process] = key, "" if stamp is None else event.type
        keys.append(key)
    return [history[place] for place in sorted(range(len(keys)), key=keys.__getitem__)]


def read_stamp(source: Source, at: int, row: Mapping[str, Any], field: str) -> Any:
    """Return the :time or :index of a row as an exact number, or None if it has none. Raises `Mistakes`.

    A value that cannot be read is an error, because the order of the lines might hide a violation.
    """
    value = row.get(field)
    is_nan = isinstance(value, float) and isnan(value)
    if value is None or isinstance(value, Decimal) or (NUMBER.has(value) and not is_nan):
        return value

    text = str(value)
    if NUMERAL.fullmatch(text.strip()):
        return Decimal(text)  # only the order matters, so no unit is guessed
    try:
        nanoseconds = parse_nanoseconds(text)
    except LineError:
        help = "write a number, or a time with its offset, such as `2025-03-04T05:06:09.25+01:00`"
        refuse(source, at, f"cannot read the :{field} {words.value(value)}", help)
    return Decimal(nanoseconds).scaleb(-9)
