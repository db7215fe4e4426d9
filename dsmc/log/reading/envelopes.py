"""Unwraps what a service logged from the formats of Docker, journald, CRI and OpenTelemetry."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any, NamedTuple

from dsmc.base.limits import polled
from dsmc.base.line_errors import DAMAGED, LineError, as_text
from dsmc.base.source import Source
from dsmc.log.reading.records import Record, clean_text, parse_object, split_json, split_text
from dsmc.log.reading.rules import Rules

_CRI = re.compile(r"(?P<time>\d{4}-\S+) (?P<stream>stdout|stderr) (?P<tag>[FP])(?: |$)(?P<log>.*)")
_ENVELOPE = re.compile(rf'\s*(?:{_CRI.pattern}|\{{(?:"log": ?"|.*"__REALTIME_TIMESTAMP"))')
#: Docker splits a line after 16,384 bytes, of which up to three may belong to a split character.
_DOCKER_PART = 16384 - 3
_TIME_KEYS = ("startTimeUnixNano", "timeUnixNano", "observedTimeUnixNano")


class _Signal(NamedTuple):
    """The keys of an OTLP batch, of its scopes, and of their records."""

    resources: str
    scopes: str
    items: str


_SPANS = _Signal("resourceSpans", "scopeSpans", "spans")
_LOGS = _Signal("resourceLogs", "scopeLogs", "logRecords")


def has_envelopes(source: Source) -> bool:
    """Return whether a file begins with a line of Docker, journald or CRI."""
    return _ENVELOPE.match(source.text) is not None


def split_wrapped(source: Source, rules: Rules) -> Iterator[Record]:
    """Yield the records of a JSON or CRI log, with the keys of what they wrap. Raises `Mistakes`."""
    is_cri = _CRI.match(source.text.lstrip()[:100])
    records = split_text(source, _CRI) if is_cri else split_json(source, rules.skip)
    for record in _join_parts(records, source):
        data = record.data or {}
        signal = next((signal for signal in (_SPANS, _LOGS) if signal.resources in data), None)
        if signal:
            try:
                batch = list(polled(_split_batch(record.offset, data, signal)))
            except (AttributeError, LookupError, TypeError, RecursionError):
                error = LineError(DAMAGED, "this line is not a valid OTLP batch")
                raise error.locate(source, record.offset) from None
            yield from batch
        elif "__REALTIME_TIMESTAMP" in data:
            yield _unwrap_journald(record, data, rules)
        elif "stream" in data:  # Docker or CRI
            yield _unwrap(record, data, "log", rules)
        else:
            yield record


def _unwrap_journald(record: Record, data: dict[str, Any], rules: Rules) -> Record:
    """Unwrap the message of a journal entry. Unless that has a time, it gets the journal's."""
    if isinstance(data.get("MESSAGE"), list):  # journald writes unprintable text as bytes
        with suppress(TypeError, ValueError):
            data["MESSAGE"] = bytes(data["MESSAGE"]).decode(errors="replace")
    record = _unwrap(record, data, "MESSAGE", rules)
    return record._replace(data={"time": data["__REALTIME_TIMESTAMP"], **(record.data or {})})


def _join_parts(records: Iterable[Record], source: Source) -> Iterator[Record]:
    """Rejoin the long lines that a container runtime has split."""
    parts: dict[str, list[str]] = {}
    offsets: dict[str, int] = {}
    for record in records:
        data = record.data or {}
        log = data.get("log")
        stream = data.get("stream")
        if not isinstance(log, str) or not isinstance(stream, str):
            yield record
            continue
        is_cri = "tag" in data and not record.text.startswith("{")
        if is_cri:
            # Read the part from the file again, because the record lacks the spaces at its end.
            line_number, _ = source.position(record.offset)
            header_length = len(record.text) - len(log)
            log = source.line(line_number)[header_length:]

        parts.setdefault(stream, []).append(log)
        offsets.setdefault(stream, record.offset)
        if not _is_continued(log, data.get("tag")):
            data["log"] = "".join(parts.pop(stream))
            yield record._replace(offset=offsets.pop(stream))
    for offset in offsets.values():  # the last part of these lines is missing
        yield Record(offset, text="", data=None, is_cut=True)


def _is_continued(part: str, tag: object) -> bool:
    """Does another part follow? CRI tags a part as Full or Partial. Docker shows it only by length."""
    if tag in ("F", "P"):
        return tag == "P"
    return not part.endswith("\n") and len(part.encode(errors="replace")) >= _DOCKER_PART


def _unwrap(record: Record, data: dict[str, Any], key: str, rules: Rules) -> Record:
    """Add the keys of the JSON object or the line of text under a key. The outer keys stay."""
    if not isinstance(data.get(key), str):
        return record
    text = clean_text(data[key]).strip()
    data[key] = text
    inner = parse_object(text)
    if inner is None and rules.line:
        lines = split_text(Source("", text), rules.line)
        groups = next((line.data for line in lines), None)
        return record._replace(text=text, data=(data | groups) if groups else None, is_text=True)

    if inner:
        data = inner | data
        # The envelope hides an event's own `log`, `stream` or `tag`, so they move to `fields`.
        if hidden := {name: inner[name] for name in ("log", "stream", "tag") if name in inner}:
            data = {"fields": hidden} | data
    is_cut = inner is None and text.startswith('{"')
    return record._replace(text=text, data=data, is_text=False, is_cut=is_cut)


def _split_batch(offset: int, batch: dict[str, Any], signal: _Signal) -> Iterator[Record]:
    """Yield each span, event of a span, and log record, with an identity that a resent copy shares.

    A log record has no id of its own. Equal ones of one batch are distinct, and so are those without a time.
    """
    copies: Counter[object] = Counter()
    for item, shared in _list_items(batch, signal):
        has_id = signal is _SPANS and item.get("spanId")
        if has_id:
            copies.clear()
        for entry in (item, *item.get("events", ())):
            event = _read_event(entry)
            text = f"{as_text(event['event'])} {as_text(event['fields'])}"
            data = entry | event["fields"] | shared | event

            ids = (item.get("traceId"), item.get("spanId"))
            key = repr((*ids, event["time"], shared, text, event["body"]))
            copies[key] += 1
            identity = (key, copies[key]) if has_id or event["time"] else None
            yield Record(offset, text, data, is_batched=True, identity=identity)


def _list_items(
    batch: dict[str, Any], signal: _Signal
) -> Iterator[tuple[dict[str, Any], dict[str, Any]]]:
    """Yield each span or log record of a batch, with the attributes of its resource."""
    for resource in batch[signal.resources]:
        shared = _read_attributes(resource.get("resource", {}).get("attributes", ()))
        if "service.name" in shared:
            shared["node"] = shared["service.name"]
        for scope in resource.get(signal.scopes, ()):
            for item in scope.get(signal.items, ()):
                yield item, shared


def _read_event(entry: dict[str, Any]) -> dict[str, Any]:
    """Return the name, time, body and fields of an OTLP entry, under the keys that rules expect."""
    fields = _read_attributes(entry.get("attributes", ()))
    body = _read_value(entry.get("body", {}))
    if isinstance(body, dict):
        fields |= body
    name = entry.get("name") or entry.get("eventName") or fields.get("event") or body
    time = next((entry[key] for key in _TIME_KEYS if entry.get(key, 0) not in (0, "0")), None)
    return {"event": name, "time": time, "body": body, "fields": fields}


def has_dropped(record: Record, what: str) -> bool:
    """Does an OTLP record say that some of its `Events` or `Attributes` were dropped?"""
    count = (record.data or {}).get(f"dropped{what}Count")
    return record.is_batched and count not in (None, 0, "0")


def _read_attributes(attributes: Iterable[dict[str, Any]]) -> dict[str, Any]:
    return {as_text(pair["key"]): _read_value(pair.get("value", {})) for pair in attributes}


def _read_value(value: dict[str, Any]) -> Any:
    if "arrayValue" in value:
        return [_read_value(item) for item in value["arrayValue"].get("values", ())]
    if "kvlistValue" in value:
        return _read_attributes(value["kvlistValue"].get("values", ()))
    return next(iter(value.values()), None)
