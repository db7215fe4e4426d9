"""The stored form of a searched system: a table of records, each a class name and its named fields.

A field that has its default value is left out, so a new field with a default changes no stored system.
If a class or field is renamed, `load_system` raises `ValueError` for the systems that used it.
"""

from __future__ import annotations

import enum
import json
from collections.abc import Callable
from typing import Any

from dsmc.base.frozen import Frozen
from dsmc.base.limits import poll
from dsmc.ir import expr, history, ops, selections, stmt, system, temporal, types
from dsmc.reduce.partial_order import sets
from dsmc.reduce.symmetry import permute
from dsmc.search.native.checkpoint.identity import hash_text

_MODULES = (expr, history, ops, selections, stmt, system, temporal, types, sets, permute)
#: The fields that no search reads: they serve reports, traces and the analyses behind reductions.
DESCRIPTIVE = frozenset(
    {"doc", "shown", "file", "text", "message", "component", "is_deadline", "is_hidden", "events"}
    | {"purpose", "subject", "construct", "receives", "labels", "starts_at", "starts", "variants"}
    | {"interrupted_by", "whole", "pace", "hosts"}
    | {"description", "process_title", "point_titles", "shown_at", "is_false_edge"}
)
#: The fields whose words have a meaning. Any other string is a name, which could be another one.
_KEYWORDS = frozenset({"kind", "form", "fault", "promise", "history", "occasions"})
#: Larger numbers are written in hexadecimal, in which Python limits no length.
_LARGEST = 1 << 63


def name_class(kind: type) -> str:
    """Return the name under which the records of a class are stored."""
    return f"{kind.__module__.rpartition('.')[2]}.{kind.__name__}"


def dump_system(*parts: object) -> list[Any]:
    """Return a system and its companions as JSON data. The last row lists these parts."""
    return _write_table(parts, str)


def hash_system(*parts: object) -> str:
    """Return a hash that is equal for systems that differ only in names and descriptions."""
    numbers: dict[str, str] = {}
    rows = _write_table(parts, lambda name: name and numbers.setdefault(name, f"#{len(numbers)}"))
    return hash_text(json.dumps(rows))


def _write_table(parts: tuple[object, ...], rename: Callable[[str], str]) -> list[Any]:
    rows: list[Any] = []
    by_text: dict[str, int] = {}
    by_id: dict[tuple[int, bool], int] = {}

    def write(value: Any, is_verbatim: bool) -> Any:
        match value:
            case Frozen():
                if (key := (id(value), is_verbatim)) not in by_id:
                    by_id[key] = add_row(value, is_verbatim)
                return {"row": by_id[key]}
            case enum.Enum():
                return {"enum": [name_class(type(value)), value.name]}
            case tuple():
                return [write(item, is_verbatim) for item in value]
            case frozenset():
                return {"set": [write(item, is_verbatim) for item in sorted(value, key=repr)]}
            case str():
                return value if is_verbatim else rename(value)
            case int() if abs(value) >= _LARGEST:
                return {"hex": f"{value:x}"}
            case None | int():
                return value
        raise AssertionError(f"{type(value).__name__} has no stored form")

    def add_row(record: Frozen, is_verbatim: bool) -> int:
        poll()
        fields = {}
        for name in sorted(record._fields):
            value = getattr(record, name)
            if name in record._defaults and (
                name in DESCRIPTIVE or value == record._defaults[name]
            ):
                continue
            is_blank = name in DESCRIPTIVE and isinstance(value, str)
            fields[name] = "" if is_blank else write(value, is_verbatim or name in _KEYWORDS)
        row = [name_class(type(record)), fields]
        number = by_text.setdefault(json.dumps(row), len(rows))
        if number == len(rows):
            rows.append(row)
        return number

    last = write(parts, False)
    return [*rows, last]


def load_system(rows: list[Any]) -> tuple[Any, ...]:
    """Return the parts that `dump_system` was given, without descriptions. Raises `ValueError`."""
    classes: dict[str, Any] = {
        name_class(kind): kind
        for module in _MODULES
        for kind in vars(module).values()
        if isinstance(kind, type) and issubclass(kind, Frozen | enum.Enum)
    }
    records: list[Frozen] = []

    def read(data: Any) -> Any:
        match data:
            case {"row": number}:
                return records[number]
            case {"enum": [kind, name]}:
                return classes[kind][name]
            case {"set": items}:
                return frozenset(map(read, items))
            case {"hex": digits}:
                return int(digits, 16)
            case list():
                return tuple(map(read, data))
        return data

    try:
        for kind, fields in rows[:-1]:
            records.append(classes[kind](**{name: read(data) for name, data in fields.items()}))
        return tuple(read(rows[-1]))
    except (AttributeError, LookupError, TypeError) as error:
        raise ValueError(f"the stored system has no present form: {error}") from None
