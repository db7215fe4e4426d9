"""JSON, as one array or as objects one after the other, read into the same values as EDN."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any

from dsmc.base.interpreter import parse_integer
from dsmc.base.limits import poll, polled
from dsmc.base.source import Source
from dsmc.histories.formats.edn import DEEPEST, Map, describe_duplicate, join_surrogates
from dsmc.histories.formats.mistakes import refuse
from dsmc.histories.formats.numbers import parse_decimal, parse_float
from dsmc.histories.model import Truth

_ACCESSES = (":r", ":w", ":read", ":write", ":append")
_BRACE = re.compile(r'"(?:[^"\\]+|\\.)*+"|\{')  # matches strings too, to pass over their braces
_SPACE = re.compile(r"\s*")
_SEPARATOR = re.compile(r"\s*,?\s*")


def _collect_pairs(pairs: list[tuple[str, Any]]) -> tuple[tuple[str, Any], ...]:
    """Poll for each object, because a single call of the decoder may read the whole history."""
    poll()
    return tuple(pairs)


_DECODER = json.JSONDecoder(
    object_pairs_hook=_collect_pairs, parse_int=parse_integer, parse_float=parse_float
)


def _build_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    fields = dict(pairs)
    if len(fields) < len(pairs):
        raise ValueError("a key occurs twice")
    return fields


_PLAIN_DECODER = json.JSONDecoder(object_pairs_hook=_build_object)
_EXACT_DECODER = json.JSONDecoder(parse_int=parse_integer, parse_float=parse_decimal)


def read(source: Source) -> tuple[Any, ...]:
    """The rows of a text, with top-level arrays flattened. Raises `Mistakes`."""
    text, rows = source.text, list[Any]()
    at = _after_space(text, 0)
    while at < len(text):
        poll()
        value, at = _decode(source, at)
        rows += value if isinstance(value, tuple) else [value]
        at = _after_space(text, at)
    return tuple(rows)


def _decode(source: Source, at: int) -> tuple[Any, int]:
    """One top-level value, and its end. Each object in it knows its own offset."""
    try:
        value, end = _DECODER.raw_decode(source.text, at)
        braces = (m.start() for m in _BRACE.finditer(source.text, at, end) if m[0] == "{")
        return _convert(source, value, braces), end
    except json.JSONDecodeError as error:
        refuse(source, error.pos, f"invalid JSON: {error.msg}", "is the file truncated?")
    except ValueError:
        refuse(source, at, "a number is too long")
    except RecursionError:
        refuse(source, at, "this value is nested too deeply")


def read_exactly(source: Source, at: int) -> Mapping[str, Any]:
    """Read an object again that was valid before, with a `Decimal` in place of each float."""
    fields, _ = _EXACT_DECODER.raw_decode(source.text, at)
    return _without_colons(fields)


def iterate_plain_rows(source: Source) -> Iterator[tuple[int, Any]]:
    """Yield the offset and the plain Python value of each row. It is much faster than `read`.

    Raises `Mistakes`.
    """
    text = source.text
    at = _after_space(text, 0)
    end = len(text)
    if text.startswith("[", at):
        end = len(text.rstrip()) - 1
        if text[end] != "]":
            refuse(source, end, "invalid JSON: the array is not closed", "is the file truncated?")
        at = _after_space(text, at + 1)

    while at < end:
        poll()
        try:
            row, after = _PLAIN_DECODER.raw_decode(text, at)
        except json.JSONDecodeError as error:
            # The decoder may have run on into the next line, so point at the start of the row.
            refuse(source, at, f"invalid JSON: {error.msg}", "is the line truncated?")
        except (ValueError, RecursionError):
            _decode(source, at)  # this names the cause
            refuse(source, at, "invalid JSON")
        yield at, row
        separator = _SEPARATOR.match(text, after)
        assert separator is not None
        at = separator.end()


#: What says of an event, or of an operation, what it is.
_SAYS = ("type", "f", "status", "process", "client")


def _without_colons(row: dict[str, Any]) -> dict[str, Any]:
    """Some write keywords with the colon that they have in EDN. Where they say what a row is, or what an
    access of its value is, that is the same; what was read or written stays as it is.
    """
    if "f" not in row and ":f" not in row:
        return row
    row = {key.removeprefix(":"): value for key, value in row.items()}
    row |= {key: _word(row[key]) for key in _SAYS if key in row}
    if isinstance(row.get("value"), tuple):
        row["value"] = tuple(map(_access, row["value"]))
    return row


def _word(value: Any) -> Any:
    return value.removeprefix(":") if isinstance(value, str) else value


def _access(one: Any) -> Any:
    is_access = isinstance(one, tuple) and len(one) in (2, 3) and one[0] in _ACCESSES
    return (_word(one[0]), *one[1:]) if is_access else one


def _after_space(text: str, at: int) -> int:
    found = _SPACE.match(text, at)
    assert found is not None
    return found.end()


def _convert(source: Source, value: Any, braces: Iterator[int], depth: int = 0) -> Any:
    """Arrays become tuples, Booleans `Truth`, and objects (decoded as tuples of pairs) maps."""
    if depth > DEEPEST:
        raise RecursionError
    if isinstance(value, str):
        return value if value.isascii() else join_surrogates(value)
    if isinstance(value, list):
        return tuple(_convert(source, one, braces, depth + 1) for one in polled(value))
    if isinstance(value, bool):
        return Truth(value)
    if not isinstance(value, tuple):
        return value
    at = next(braces)
    fields = {
        _convert(source, key, braces): _convert(source, one, braces, depth + 1)
        for key, one in value
    }
    made = Map(_without_colons(fields))
    if len(made) < len(value):
        refuse(source, at, describe_duplicate([_word(key) for key, _ in value]))
    made.at = at
    return made
