"""The stored form of a searched system: a table of records, each a class name and its named fields.

A *record* is an instance of a `Frozen` class. Its row is `[CLASS, {FIELD: VALUE, ...}]`, and later rows
refer to it as `{"row": NUMBER}`. Equal records share one row.

A field that has its default value is left out, so a new field with a default changes no stored system.
If a class or field is renamed, `load_system` raises `ValueError` for the systems that used it.

The hash of the table identifies a system. Systems with the same hash have the same states and
verdicts, provided that:

1. no search reads a field that is left out for being `DESCRIPTIVE` (`_TableWriter._write_fields`);
2. distinct names stay distinct when they are replaced by numbers (`hash_system`);
3. a string with a meaning of its own is not taken for a name (`_KEYWORD_FIELDS`).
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

#: The modules that define the parts of a system.
_MODULES = (expr, history, ops, selections, stmt, system, temporal, types, sets, permute)
#: The fields that no search reads: they serve reports, traces and the analyses behind reductions.
DESCRIPTIVE = frozenset(
    {"doc", "shown", "file", "text", "message", "component", "is_deadline", "is_hidden", "events"}
    | {"purpose", "subject", "construct", "receives", "labels", "starts_at", "starts", "variants"}
    | {"interrupted_by", "whole", "pace", "hosts", "private_calls", "copy_of", "joint_roles"}
    | {"description", "process_title", "point_titles", "shown_at", "live_at", "is_false_edge"}
    | {"declared_in"}
)
#: The fields whose strings have a meaning. Any other string is a name, whose spelling does not matter.
_KEYWORD_FIELDS = frozenset({"kind", "form", "fault", "promise", "history", "occasions"})
#: Numbers from this size on are written in hexadecimal, because Python limits the length of decimals.
_HEX_FROM = 1 << 63


def name_class(kind: type) -> str:
    """Return the name under which the records of a class are stored, such as `types.Int`."""
    _package, _, module = kind.__module__.rpartition(".")
    return f"{module}.{kind.__name__}"


def dump_system(*parts: object) -> list[Any]:
    """Return a system and related values, such as its symmetric types, as JSON data."""
    # `str` leaves each name as it is.
    return _TableWriter(rename=str).write_table(parts)


def hash_system(*parts: object) -> str:
    """Return a hash that is equal for systems that differ only in names and descriptions."""
    placeholders: dict[str, str] = {}

    def anonymise(name: str) -> str:
        """Number the names in the order in which they first occur."""
        if not name:
            return ""  # it stands for the absence of a name
        if name not in placeholders:
            placeholders[name] = f"#{len(placeholders)}"
        return placeholders[name]

    table = _TableWriter(rename=anonymise).write_table(parts)
    return hash_text(json.dumps(table))


class _TableWriter:
    """Builds one table. It passes each name through `rename`."""

    def __init__(self, rename: Callable[[str], str]) -> None:
        self._rename = rename
        self._rows: list[Any] = []
        #: The number of each row by its JSON text, so that equal records share a row.
        self._number_by_text: dict[str, int] = {}
        #: The same by a record's `id` and `is_verbatim`, so that a shared object is visited once.
        self._number_by_id: dict[tuple[int, bool], int] = {}

    def write_table(self, parts: tuple[object, ...]) -> list[Any]:
        """Return a row for each record within some values, and a last row that lists those values."""
        last_row = self._write_value(parts, is_verbatim=False)
        return [*self._rows, last_row]

    def _write_value(self, value: Any, is_verbatim: bool) -> Any:
        """Return a value as JSON data. With `is_verbatim`, no string in it is renamed."""
        match value:
            case Frozen():
                return {"row": self._add_record(value, is_verbatim)}
            case enum.Enum():
                return {"enum": [name_class(type(value)), value.name]}
            case tuple():
                return [self._write_value(item, is_verbatim) for item in value]
            case frozenset():
                items = sorted(value, key=repr)  # the order of a set differs between processes
                return {"set": [self._write_value(item, is_verbatim) for item in items]}
            case str():
                return value if is_verbatim else self._rename(value)
            case int() if abs(value) >= _HEX_FROM:
                return {"hex": f"{value:x}"}
            case None | int():
                return value
        raise AssertionError(f"{type(value).__name__} has no stored form")

    def _add_record(self, record: Frozen, is_verbatim: bool) -> int:
        """Return the number of a record's row, which is added unless the table has an equal one."""
        key = (id(record), is_verbatim)
        if key in self._number_by_id:
            return self._number_by_id[key]

        poll()  # lets a limit or Ctrl-C interrupt the work on a large system
        row = [name_class(type(record)), self._write_fields(record, is_verbatim)]
        text = json.dumps(row)
        if text not in self._number_by_text:
            self._number_by_text[text] = len(self._rows)
            self._rows.append(row)

        number = self._number_by_text[text]
        self._number_by_id[key] = number
        return number

    def _write_fields(self, record: Frozen, is_verbatim: bool) -> dict[str, Any]:
        """Return the fields of a record as JSON data, without descriptions and default values."""
        fields = {}
        for name in sorted(record._fields):
            value = getattr(record, name)
            is_descriptive = name in DESCRIPTIVE
            is_optional = name in record._defaults
            if is_optional and (is_descriptive or value == record._defaults[name]):
                continue

            if is_descriptive and isinstance(value, str):
                fields[name] = ""  # the constructor needs some value
            else:
                has_keywords = name in _KEYWORD_FIELDS
                fields[name] = self._write_value(value, is_verbatim or has_keywords)
        return fields


def load_system(rows: list[Any]) -> tuple[Any, ...]:
    """Return the parts that `dump_system` was given, without descriptions. Raises `ValueError`."""
    classes = _list_storable_classes()
    records: list[Frozen] = []

    def read_value(data: Any) -> Any:
        """Undo `_TableWriter._write_value`."""
        match data:
            case {"row": number}:
                return records[number]
            case {"enum": [class_name, member]}:
                return classes[class_name][member]
            case {"set": items}:
                return frozenset(map(read_value, items))
            case {"hex": digits}:
                return int(digits, 16)
            case list():
                return tuple(map(read_value, data))
        return data

    try:
        # A row refers only to earlier ones, and the last lists the parts.
        for class_name, stored_fields in rows[:-1]:
            record_class = classes[class_name]
            fields = {name: read_value(data) for name, data in stored_fields.items()}
            records.append(record_class(**fields))
        return tuple(read_value(rows[-1]))
    except (AttributeError, LookupError, TypeError) as error:
        raise ValueError(f"the stored system has no present form: {error}") from None


def _list_storable_classes() -> dict[str, Any]:
    """Return the classes of records and enums that a stored system may name, by those names."""
    classes = {}
    for module in _MODULES:
        for member in vars(module).values():
            if isinstance(member, type) and issubclass(member, Frozen | enum.Enum):
                classes[name_class(member)] = member
    return classes
