"""Reads the events of sagas, commits and broadcasts from JSON Lines (docs/histories.md).

    {"session": "payments", "object": "order-17", "f": "step", "arg": "charge", "time": 12.5}

A file may have millions of lines, so each becomes a small `Event` at once, and names are shared.
"""

from __future__ import annotations

import json
import math
import re
import sys
from typing import Any, NoReturn

from dsmc.base.diagnostics import Diagnostic, Mistakes, did_you_mean
from dsmc.base.escaping import show_controls
from dsmc.base.line_errors import BAD_TIME, LineError, quote
from dsmc.base.source import Source
from dsmc.base.timestamps import count_nanoseconds, find_divisor
from dsmc.histories.declarations import Subject
from dsmc.histories.events.model import FAILURES, METHODS, NOUNS, Event, Events
from dsmc.histories.formats import jsons
from dsmc.histories.formats.edn import DEEPEST, Map
from dsmc.histories.formats.fields import Ids, parse_date
from dsmc.histories.formats.json_lines import ANNOTATIONS
from dsmc.histories.formats.mistakes import UNFIT, UNREADABLE, refuse, span_line
from dsmc.histories.model import Name, Truth, Value

_SUBJECTS = {method: subject for subject, methods in METHODS.items() for method in methods}
_KEYS = frozenset({"session", "object", "f", "arg", "time", "to"})
_ALLOWED = _KEYS | ANNOTATIONS - {"error"}
_EVENT_NAME = re.compile(rf'"f"\s*:\s*"({"|".join(_SUBJECTS)})"'.encode())
_FIRST_ROW = re.compile(rb"(?:\xef\xbb\xbf|[\s\[])*(\{.*)")
_LONGEST_ROW = 1 << 20
#: Ten years in nanoseconds. Times that are further apart are comparable only as numbers of one unit.
_FARTHEST = 10 * 365 * 86_400 * 10**9


def has_events(content: bytes) -> bool:
    """Return whether a file has events. The lines of an operation say when it was invoked."""
    start = _FIRST_ROW.match(content[:_LONGEST_ROW])
    if start is None:
        return False
    text = content[start.start(1) : _LONGEST_ROW].decode("utf-8", "replace")
    try:
        first, _ = json.JSONDecoder().raw_decode(text)
    except (ValueError, RecursionError):
        return False
    is_operation = "invoked" in first or ("type" in first and "session" not in first)
    return not is_operation and _EVENT_NAME.search(content) is not None


def read(source: Source) -> Events:
    """Return the events of a text. The first one decides their kind. Raises `Mistakes`."""
    reader = _Reader(source)
    for offset, row in jsons.iterate_plain_rows(source):
        try:
            reader.add(offset, row)
        except LineError as error:
            _reject(source, offset, error.code, error.message, error.help)
        except RecursionError:
            refuse(source, offset, "this value is nested too deeply")
    return reader.finish(source)


def reject_event(recording: Events, event: Event, message: str, help: str) -> NoReturn:
    """Reject an event that does not fit the options or the guarantee, pointing at its line."""
    _reject(recording.source, event.offset, UNFIT, message, help)


def _reject(source: Source, offset: int, code: str, message: str, help: str) -> NoReturn:
    raise Mistakes((Diagnostic(code, message, span_line(source, offset), "", help),))


def make_name(value: object) -> Name:
    """Return the name of a node or a step. Numbers become texts, since the command line has only those."""
    return Name(show_controls(str(value)))


class _Reader:
    """Collects the events of a file. Its methods raise `LineError`."""

    def __init__(self, source: Source) -> None:
        self._subject: Subject | None = None
        self._size = 0
        self._by_id: dict[Value, list[Event]] = {}
        self._failures: dict[Value, list[Event]] = {}
        self._down: set[Value] = set()
        self._nodes: dict[Value, None] = {}
        self._names: dict[str | int, Name] = {}
        self._ids = Ids()
        self._messages: dict[Value, Value] = {}
        self._sent: set[tuple[Value, Value]] = set()
        self._clock = _Clock(source)

    def add(self, offset: int, row: Any) -> None:
        """Add the event of one line."""
        _check_keys(row)
        method = self._read_method(row["f"])
        node = self._read_name(row["session"], '"session"')
        id = self._read_id(row.get("object"))
        self._nodes[node] = None
        self._size += 1

        time = self._clock.read(row.get("time"), offset)
        if node in self._down and method not in FAILURES:  # it has evidently restarted
            self._add_failure(None, Event(offset - 1, node, "restart"))
        if method in FAILURES:
            self._add_failure(id, Event(offset, node, method, time=time))
            return

        value = self._read_argument(method, row.get("arg"))
        if method == "send":
            self._note_send(id, value)
        destinations = None if row.get("to") is None else self._read_destinations(method, row["to"])
        event = Event(offset, node, method, value, time, destinations)
        self._by_id.setdefault(id, []).append(event)

    def finish(self, source: Source) -> Events:
        """Return the recording. Raises `Mistakes`."""
        by_id = {
            id: events
            for id, events in self._by_id.items()
            if any(event.method not in FAILURES for event in events)
        }
        if self._subject is None or not by_id:
            refuse(source, 0, "the file records no event of a saga, a commit or a broadcast")
        if None in by_id and len(by_id) > 1:
            help = f"name the {NOUNS[self._subject]} in every line, or in none"
            refuse(source, by_id[None][0].offset, 'the event has no "object"', help)
        return Events(source, self._subject, by_id, self._failures, list(self._nodes), self._size)

    def _read_method(self, method: Any) -> str:
        if isinstance(method, str) and method in FAILURES:
            return sys.intern(method)
        subject = _SUBJECTS.get(method) if isinstance(method, str) else None
        self._subject = self._subject or subject
        if subject is not None and subject is self._subject:
            return sys.intern(method)

        if self._subject is None:
            message = f"unknown event {quote(method)}"
            known = [*_SUBJECTS, *FAILURES]
        else:
            message = f"a {self._subject.value} has no event {quote(method)}"
            known = [*METHODS[self._subject], *FAILURES]
        if subject is not None:
            help = f"it is an event of a {subject.value}; record each kind in a file of its own"
        else:
            help = f"the events are {', '.join(known)}"
            # A failure is rarely what was meant: `start` resembles `restart`, but means `begin`.
            events = [name for name in known if name not in FAILURES]
            help = did_you_mean(str(method), events) or help
        raise LineError(UNFIT, message, help)

    def _read_name(self, value: Any, what: str) -> Name:
        if type(value) not in (str, int):
            message = f"{what} must be a string or an integer, but is {quote(value)}"
            raise LineError(UNREADABLE, message)
        if value not in self._names:
            self._names[value] = make_name(value)
        return self._names[value]

    def _read_id(self, value: Any) -> Value:
        if value is None:
            return None
        is_whole = isinstance(value, float) and value.is_integer()
        if type(value) not in (str, int) and not is_whole:
            value = json.dumps(value, sort_keys=True)
        return self._ids.read(value)

    def _read_argument(self, method: str, argument: Any) -> Value:
        if method == "begin":
            if argument is not None:
                raise LineError(UNFIT, '`begin` takes no "arg"', 'name the saga in "object"')
            return None
        if method == "end":
            return self._read_outcome(argument)
        if argument is None:
            raise LineError(UNREADABLE, f'this `{method}` has no "arg"', _describe_argument(method))
        if self._subject is Subject.SAGA:
            return self._read_name(argument, "a step")
        if self._subject is Subject.BROADCAST:
            message = _freeze(argument)
            return self._messages.setdefault(message, message)
        if not isinstance(argument, bool):
            kind = "the text " if isinstance(argument, str) else ""
            problem = f"`{method}` takes true or false, but has {kind}{quote(argument)}"
            raise LineError(UNFIT, problem, _describe_argument(method))
        return argument

    def _read_outcome(self, argument: Any) -> Value:
        match argument:
            case None | bool():
                return argument
            case [bool(is_success), list(steps)]:
                return is_success, frozenset(self._read_name(step, "a step") for step in steps)
            case _:
                help = 'write true for success, false for failure, or [true, ["needed", "steps"]]'
                raise LineError(UNFIT, f"{quote(argument)} is not the outcome of a saga", help)

    def _read_destinations(self, method: str, nodes: Any) -> frozenset[Value]:
        if method != "send":
            raise LineError(UNFIT, f'`{method}` takes no "to"', "only `send` has destinations")
        listed = nodes if isinstance(nodes, list) else [nodes]
        return frozenset(self._read_name(node, "a destination") for node in listed)

    def _note_send(self, id: Value, message: Value) -> None:
        if (id, message) in self._sent:
            help = "give each message a distinct value, and do not record a retry as another `send`"
            raise LineError(UNFIT, "this message is sent twice", help)
        self._sent.add((id, message))

    def _add_failure(self, id: Value, event: Event) -> None:
        if event.method == "crash":
            self._down.add(event.node)
        elif event.method == "restart":
            self._down.discard(event.node)
            if id is not None:  # a node that is up again is up for every id
                self._add_failure(None, event)

        if id is not None:
            self._by_id.setdefault(id, []).append(event)
            return
        # Only the first and the last event of each sort can matter.
        kept = self._failures.setdefault(event.node, [])
        alike = [earlier for earlier in kept if earlier.method == event.method]
        if len(alike) == 2:
            kept.remove(alike[-1])
        kept.append(event)


def _check_keys(row: Any) -> None:
    if not isinstance(row, dict):
        help = 'a line is `{"session": …, "object": …, "f": …}`'
        raise LineError(UNREADABLE, "expected an event", help)
    if not _ALLOWED.issuperset(row):
        key = min(row.keys() - _ALLOWED)
        help = did_you_mean(key, _KEYS) or f"the keys of an event are {', '.join(sorted(_KEYS))}"
        if key in ("invoked", "returned", "result"):
            help = "record operations and events in separate files"
        elif key in ("status", "error"):
            help = "record an event only if it has happened, at the node where it took effect"
        raise LineError(UNREADABLE, f"an event has no key {quote(key)}", help)
    for key in ("session", "f"):
        if key not in row:
            help = 'each line needs "session", which is the node, and "f"'
            raise LineError(UNREADABLE, f'the event has no "{key}"', help)


def _describe_argument(method: str) -> str:
    match _SUBJECTS[method]:
        case Subject.SAGA:
            return "it is the name of the step"
        case Subject.COMMIT:
            return "true means yes or commit, and false means no or abort"
        case _:
            return "it is a value that identifies the message"


def _freeze(value: Any, depth: int = 0) -> Value:
    """Return a JSON value as one that can be hashed, and in which `true` differs from 1."""
    if depth > DEEPEST:
        raise RecursionError
    if isinstance(value, list):
        return tuple(_freeze(element, depth + 1) for element in value)
    if isinstance(value, dict):
        return Map({key: _freeze(field, depth + 1) for key, field in value.items()})
    return Truth(value) if isinstance(value, bool) else value


class _Clock:
    """Converts times to whole nanoseconds, so that no rounding decides the order of two events."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._last: int | None = None
        #: The divisor of the last time if it was a number, and otherwise 0.
        self._notation = 0

    def read(self, value: Any, offset: int) -> int | None:
        """Return the time of a line, if it has one. Raises `LineError`."""
        if value is None:
            return None
        if type(value) is int:
            notation = find_divisor(value)
            time = count_nanoseconds(str(value))
        elif type(value) is float and math.isfinite(value):
            notation = find_divisor(value)
            exact = jsons.read_exactly(self._source, offset)["time"]
            time = count_nanoseconds(str(exact))
        else:
            notation = 0
            time = parse_date(value)

        is_far = self._last is not None and abs(time - self._last) > _FARTHEST
        has_same_unit = notation != 0 and notation == self._notation
        if is_far and not has_same_unit:
            message = f"the time {quote(value)} cannot be compared with the one before it"
            raise LineError(BAD_TIME, message, "write all times in seconds, or all as dates")
        self._last = time
        self._notation = notation
        return time
