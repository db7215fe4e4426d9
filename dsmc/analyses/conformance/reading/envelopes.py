"""Unwraps what a service logged from the formats of Docker, journald, CRI and OpenTelemetry."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from dsmc.analyses.conformance.reading.errors import DAMAGED, LineError, as_text
from dsmc.analyses.conformance.reading.records import (
    Record,
    clean_text,
    parse_object,
    split_json,
    split_text,
)
from dsmc.analyses.conformance.reading.rules import Rules
from dsmc.base.limits import polled
from dsmc.base.source import Source

_CRI = re.compile(r"(?P<time>\d{4}-\S+) (?P<stream>stdout|stderr) (?P<tag>[FP])(?: |$)(?P<log>.*)")
_ENVELOPE = re.compile(rf'\s*(?:{_CRI.pattern}|\{{(?:"log": ?"|.*"__REALTIME_TIMESTAMP"))')
#: Docker splits a line after this many bytes.
_DOCKER_PART = 16384
#: The keys of an OTLP batch, of its scopes, and of their records.
_SIGNALS = (("resourceSpans", "scopeSpans", "spans"), ("resourceLogs", "scopeLogs", "logRecords"))


def has_envelopes(source: Source) -> bool:
    """Return whether a file begins with a line of Docker, journald or CRI."""
    return _ENVELOPE.match(source.text) is not None


def split_wrapped(source: Source, rules: Rules) -> Iterator[Record]:
    """Yield the records of a JSON or CRI log, with the keys of what they wrap. Raises `Mistakes`."""
    is_cri = _CRI.match(source.text.lstrip()[:100])
    records = split_text(source, _CRI) if is_cri else split_json(source, rules.skip)
    for record in _join_parts(records, source):
        data = record.data or {}
        if signal := next((signal for signal in _SIGNALS if signal[0] in data), None):
            try:
                batch = list(polled(_split_batch(record.offset, data, *signal)))
            except (AttributeError, LookupError, TypeError, RecursionError):
                error = LineError(DAMAGED, "this line is not a valid OTLP batch")
                raise error.locate(source, record.offset) from None
            yield from batch
        elif "__REALTIME_TIMESTAMP" in data:
            with suppress(TypeError, ValueError):  # journald writes unprintable text as bytes
                if isinstance(data.get("MESSAGE"), list):
                    data["MESSAGE"] = bytes(data["MESSAGE"]).decode(errors="replace")
            record = _unwrap(record, data, "MESSAGE", rules)
            yield record._replace(
                data={"time": data["__REALTIME_TIMESTAMP"], **(record.data or {})}
            )
        else:
            yield _unwrap(record, data, "log", rules) if "stream" in data else record


def _join_parts(records: Iterable[Record], source: Source) -> Iterator[Record]:
    """Rejoin the long lines that a container runtime has split."""
    parts: dict[str, list[str]] = {}
    offsets: dict[str, int] = {}
    for record in records:
        data = record.data or {}
        log, stream = data.get("log"), data.get("stream")
        if not isinstance(log, str) or not isinstance(stream, str):
            yield record
            continue
        if "tag" in data and not record.text.startswith("{"):  # keep the spaces that end a part
            log = data["log"] = source.line(source.position(record.offset)[0])[
                len(record.text) - len(log) :
            ]
        parts.setdefault(stream, []).append(log)
        offsets.setdefault(stream, record.offset)
        is_full = not log.endswith("\n") and len(log.encode(errors="replace")) >= _DOCKER_PART - 3
        if not (data["tag"] == "P" if data.get("tag") in ("F", "P") else is_full):
            data["log"] = "".join(parts.pop(stream))
            yield record._replace(offset=offsets.pop(stream))
    yield from (Record(offset, "", None, is_cut=True) for offset in offsets.values())


def _unwrap(record: Record, data: dict[str, Any], key: str, rules: Rules) -> Record:
    """Add the keys of the JSON object or the line of text under a key. The outer keys stay."""
    if not isinstance(data.get(key), str):
        return record
    data[key] = text = clean_text(data[key]).strip()
    inner = parse_object(text)
    if inner is None and rules.line:
        inner = next((one.data for one in split_text(Source("", text), rules.line)), None)
        return record._replace(text=text, data=inner and data | inner, is_text=True)
    is_cut = inner is None and text.startswith('{"')
    if inner:  # an event's own `log`, `stream` or `tag` is still its field
        hidden = {name: inner[name] for name in ("log", "stream", "tag") if name in inner}
        data = ({"fields": hidden} if hidden else {}) | inner | data
    return record._replace(text=text, data=data, is_text=False, is_cut=is_cut)


def _split_batch(
    offset: int, batch: dict[str, Any], resources: str, scopes: str, items: str
) -> Iterator[Record]:
    """Yield each span, event of a span, and log record.

    A log record has no id of its own. Equal ones of one batch are distinct, and so are those without a time.
    """
    copies: Counter[object] = Counter()
    for resource in batch[resources]:
        shared = _read_attributes(resource.get("resource", {}).get("attributes", ()))
        if "service.name" in shared:
            shared["node"] = shared["service.name"]
        for item in (item for scope in resource.get(scopes, ()) for item in scope.get(items, ())):
            if has_id := items == "spans" and item.get("spanId"):
                copies.clear()
            for one in (item, *item.get("events", ())):
                fields = _read_attributes(one.get("attributes", ()))
                body = _read_value(one.get("body", {}))
                if isinstance(body, dict):
                    fields |= body
                name = one.get("name") or one.get("eventName") or fields.get("event") or body
                keys = ("startTimeUnixNano", "timeUnixNano", "observedTimeUnixNano")
                time = next((one[key] for key in keys if one.get(key, 0) not in (0, "0")), None)
                own = {"event": name, "time": time, "body": body, "fields": fields}
                text, data = f"{as_text(name)} {as_text(fields)}", one | fields | shared | own
                key = repr((item.get("traceId"), item.get("spanId"), time, shared, text, body))
                copies[key] += 1
                identity = (key, copies[key]) if has_id or time else None
                yield Record(offset, text, data, is_batched=True, identity=identity)


def has_dropped(record: Record, what: str) -> bool:
    """Does an OTLP record say that some of its `Events` or `Attributes` were dropped?"""
    count = (record.data or {}).get(f"dropped{what}Count")
    return record.is_batched and count not in (None, 0, "0")


def _read_attributes(attributes: Iterable[dict[str, Any]]) -> dict[str, Any]:
    return {as_text(one["key"]): _read_value(one.get("value", {})) for one in attributes}


def _read_value(value: dict[str, Any]) -> Any:
    if "arrayValue" in value:
        return [_read_value(one) for one in value["arrayValue"].get("values", ())]
    if "kvlistValue" in value:
        return _read_attributes(value["kvlistValue"].get("values", ()))
    return next(iter(value.values()), None)
