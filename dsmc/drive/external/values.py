"""The values of a spec as the JSON of docs/reference/drive.md.

`encode` and `normalise` return one canonical form, so two values are equal exactly if their JSON is.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping
from itertools import pairwise
from typing import Any

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.escaping import show_controls
from dsmc.drive.vocabulary import name_fields
from dsmc.ir import types as t
from dsmc.ir.show import show

#: The largest integer up to which a JavaScript number is exact.
_SAFE = (1 << 53) - 1
_DECIMAL = re.compile(r"0|-?[1-9][0-9]{0,99}")
#: A member of an integer enum of the code, such as "not_found=404". The spec's type selects one side.
_NAMED_NUMBER = re.compile(rf"(?P<name>[^=]+)=(?P<number>{_DECIMAL.pattern})")
_QUOTED_LENGTH = 300
#: How many lines at each end of an error are shown.
_ERROR_LINES = 20


class BadValue(Exception):
    """Some JSON does not have the form that the protocol and the spec require."""


def encode(of: t.Type, value: t.Value) -> Any:
    """Return a value of the spec as JSON data."""
    match of:
        case t.Bool():
            return bool(value)
        case t.Int():
            return str(value) if _is_large(of) else value
        case t.Option(inner):
            is_some = value[0]
            if not is_some:
                return None
            content = encode(inner, value[1])
            return [content] if isinstance(inner, t.Option) else content
        case t.Set(element) | t.Bag(element):
            return _sort(encode(element, part) for part in value)
        case t.Record() if member := t.element_of(of):
            return encode(t.Set(member), value[1])
        case t.Seq(element):
            return [encode(element, part) for part in value]
        case t.Tuple(items):
            return [encode(item, part) for item, part in zip(items, value[1:], strict=True)]
        case t.Map():
            return _encode_map(of, value)
        case t.Record() | t.Message():
            case_number, *parts = value
            name, fields = t.cases(of)[case_number]
            given = dict(zip((field for field, _ in fields), parts, strict=True))
            types = name_fields(fields)
            data = {field: encode(types[field], given[field]) for field in types}
            return data if isinstance(of, t.Record) else {"name": name, "fields": data}
        case _:
            return show(of, value)


def normalise(of: t.Type, data: Any, path: str) -> Any:
    """Return the canonical form of the JSON at `path` in an answer. Raises `BadValue`.

    A number or a length beyond the type's range is accepted, and then differs from the spec's value.
    """
    data = _resolve_named_number(of, data)
    match of:
        case t.Bool():
            return expect(data, bool, path)
        case t.Int() if _is_large(of):
            if type(data) is int or (isinstance(data, str) and _DECIMAL.fullmatch(data)):
                return str(data)
            raise _report_form(path, "an integer in a string", data)
        case t.Int():
            return expect(data, int, path)
        case t.Option(inner):
            if data is None:
                return None
            is_nested = isinstance(inner, t.Option)
            return normalise(t.Tuple((inner,)) if is_nested else inner, data, path)
        case t.Set(element):
            members = normalise(t.Bag(element), data, path)
            _reject_repeats(members, path)
            return members
        case t.Record() if member := t.element_of(of):
            return normalise(t.Set(member), data, path)
        case t.Bag(element):
            return _sort(normalise(t.Seq(element), data, path))
        case t.Seq(element):
            elements = enumerate(expect(data, list, path))
            return [normalise(element, part, f"{path}[{n}]") for n, part in elements]
        case t.Tuple(items):
            if not isinstance(data, list) or len(data) != len(items):
                raise _report_form(path, f"an array of length {len(items)}", data)
            return [normalise(item, data[n], f"{path}[{n}]") for n, item in enumerate(items)]
        case t.Map():
            return _normalise_map(of, data, path)
        case t.Record(_, fields):
            return normalise_fields(dict(fields), data, path)
        case t.Message(kinds):
            cases = {kind.name: name_fields(kind.fields) for kind in kinds}
            given = expect_keys(data, ("name", "fields"), path)
            name = expect_name(given.get("name"), cases, f"{path}.name")
            content = normalise_fields(cases[name], given.get("fields"), f"{path}.fields")
            return {"name": name, "fields": content}
        case _:
            return expect_name(data, [show(of, value) for value in t.values(of)], path)


def normalise_fields(types: Mapping[str, t.Type], data: Any, path: str) -> dict[str, Any]:
    """Return the canonical form of an object with exactly these fields. Raises `BadValue`."""
    given = expect_keys(data, types, path)
    for name in types:
        if name not in given:
            raise BadValue(f"`{path}` lacks `{name}`")
    return {name: normalise(of, given[name], f"{path}.{name}") for name, of in types.items()}


def expect(data: Any, kind: type, path: str) -> Any:
    """Return data of a JSON type. As Go writes it, `null` is an empty array or object. Raises `BadValue`."""
    if data is None and kind in (list, dict):
        return kind()
    if type(data) is not kind:
        words = {bool: "true or false", int: "an integer", str: "a string", list: "an array"}
        raise _report_form(path, words.get(kind, "an object"), data)
    return data


def expect_keys(data: Any, known: Collection[str], path: str) -> dict[str, Any]:
    """Return an object that has only known keys. Raises `BadValue`."""
    given: dict[str, Any] = expect(data, dict, path)
    for key in given:
        if key not in known:
            place = f"`{path}`" if path else "it"
            raise BadValue(f"{place} has the unknown key {quote(key)}; {_advise(key, known)}")
    return given


def expect_name(data: Any, known: Collection[str], path: str) -> str:
    """Return a string that is one of the known names. Raises `BadValue`."""
    name: str = expect(data, str, path)
    if name not in known:
        raise BadValue(f"`{path}` is the unknown name {quote(name)}; {_advise(name, known)}")
    return name


def quote(data: Any) -> str:
    """Return JSON data as one line of printable text, shortened for a message."""
    return shorten(json.dumps(data))


def quote_error(text: str) -> str:
    """Return the rest of a sentence that shows an error: a space and a quotation, or further lines.

    A long stack trace keeps both ends, because languages differ in where they put the cause.
    """
    lines = text.rstrip().splitlines()
    if len(lines) <= 1:
        return f" {quote(text)}"
    if (omitted := len(lines) - 2 * _ERROR_LINES) > 1:
        lines[_ERROR_LINES:-_ERROR_LINES] = [f"… {omitted:,} more lines"]
    return ":" + "".join(f"\n| {shorten(show_controls(line.expandtabs(4)))}" for line in lines)


def shorten(text: str) -> str:
    """Cut the middle out of a line that is too long for a message."""
    half = _QUOTED_LENGTH // 2
    return text if len(text) <= _QUOTED_LENGTH else f"{text[:half]}…{text[-half:]}"


def _advise(name: str, known: Collection[str]) -> str:
    return did_you_mean(shorten(name), known) or f"expected: {shorten(', '.join(known)) or 'none'}"


def _report_form(path: str, form: str, data: Any) -> BadValue:
    return BadValue(f"`{path}` must be {form}, not {quote(data)}")


def _resolve_named_number(of: t.Type, data: Any) -> Any:
    """Return the number of a `_NAMED_NUMBER` if the type is a range, and otherwise its name."""
    named = _NAMED_NUMBER.fullmatch(data) if isinstance(data, str) else None
    if named is None:
        return data
    wanted = t.parts(of)[0] if isinstance(of, t.Option) else of
    return int(named["number"]) if isinstance(wanted, t.Int) else named["name"]


def _is_large(of: t.Int) -> bool:
    return max(-of.low, of.high) > _SAFE


def _sort(elements: Iterable[Any]) -> list[Any]:
    """Put integers in their own order, and other values in that of their text."""

    def rank(element: Any) -> tuple[int, str]:
        return (element, "") if type(element) is int else (0, json.dumps(element))

    return sorted(elements, key=rank)


def _reject_repeats(ordered: list[Any], path: str) -> None:
    for element, following in pairwise(ordered):
        if element == following:
            raise BadValue(f"`{path}` has {quote(element)} twice")


def _find_content_type(of: t.Map) -> t.Type:
    return t.parts(of.value)[0] if t.is_partial(of) else of.value


def _encode_map(of: t.Map, value: t.Value) -> Any:
    """Return a map as an object if its keys are scalars, and otherwise as an array of pairs."""
    entries: Iterable[tuple[t.Value, t.Value]] = zip(t.values(of.key), value, strict=True)
    if t.is_partial(of):  # each entry is an option: whether it is present, and its content
        entries = ((key, option[1]) for key, option in entries if option[0])
    content = _find_content_type(of)
    pairs = [[encode(of.key, key), encode(content, entry)] for key, entry in entries]
    if isinstance(of.key, t.SCALARS):
        return {_write_key(key): entry for key, entry in pairs}
    return _sort(pairs)


def _write_key(key: Any) -> str:
    return key if isinstance(key, str) else json.dumps(key)


def _read_entries(of: t.Map, data: Any, names: Collection[str], path: str) -> dict[str, Any]:
    """Return a map that is written as an object, with each key in its canonical form."""
    given = expect(data, dict, path)
    keys = [str(_resolve_named_number(of.key, key)) for key in given]
    _reject_repeats(sorted(keys), path)
    return expect_keys(dict(zip(keys, given.values(), strict=True)), names, path)


def _normalise_map(of: t.Map, data: Any, path: str) -> Any:
    """Return a map in the form of `_encode_map`. Only a partial one may lack keys."""
    content = _find_content_type(of)
    keys = [encode(of.key, key) for key in t.values(of.key)]
    if isinstance(of.key, t.SCALARS):
        names = dict.fromkeys(map(_write_key, keys))
        given = _read_entries(of, data, names, path)
        present = [name for name in names if name in given or not t.is_partial(of)]
        return normalise_fields(dict.fromkeys(present, content), given, path)

    # A program cannot tell that a map needs pairs if it is empty, or if its keys are only optional.
    if isinstance(data, dict) and (not data or isinstance(of.key, t.Option)):
        key_by_name = {_write_key(key): key for key in keys}
        entries = _read_entries(of, data, key_by_name, path)
        data = [[key_by_name[name], value] for name, value in entries.items()]

    pairs = _sort(normalise(t.Seq(t.Tuple((of.key, content))), data, path))
    given_keys = _sort(key for key, _ in pairs)
    _reject_repeats(given_keys, path)
    if len(given_keys) < len(keys) and not t.is_partial(of):
        missing = next(key for key in keys if key not in given_keys)
        raise BadValue(f"`{path}` lacks {quote(missing)}")
    return pairs
