"""Converts JSON values and text to values of a spec's types. Text may use the spec's own syntax."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, NoReturn

from dsmc.analyses.conformance.reading.errors import BAD_VALUE, LineError, as_text, quote
from dsmc.analyses.conformance.reading.names import Names
from dsmc.analyses.conformance.reading.ranges import OutOfRange
from dsmc.analyses.conformance.reading.records import DECODER
from dsmc.ir import types as t
from dsmc.ir.show import show
from dsmc.ir.types import Type, Value

_TRUTHS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}
_NONE = ("", "none", "null", "nil", "<nil>")
_INTEGER = re.compile(r"([-+]?\d{1,100})(\.0*)?|0x[0-9a-f]{1,100}")
_CALL = re.compile(r"(\w*)\s*[(\[{](.*)[)\]}]", re.DOTALL)
_PAIR = re.compile(r"""("[^"]*"|'[^']*'|\(.*?\)|[^:=(\[{]+?)\s*[:=]\s*(.*)""", re.DOTALL)


def convert(of: Type, value: Any, names: Names) -> Value:
    """Return the value of a type. Raises `LineError` or `OutOfRange`."""
    if isinstance(of, t.SCALARS):
        return _convert_scalar(of, value, names)
    if isinstance(of, t.Option):
        text = value.strip() if isinstance(value, str) else ""
        if value is None or (isinstance(value, str) and text.lower() in _NONE):
            return (0,)
        wrapped = re.fullmatch(r"[Ss]ome\((.*)\)", text)
        return (1, convert(of.of, wrapped[1] if wrapped else value, names))
    if isinstance(value, str) and value.lstrip()[:1] in ("[", "{"):
        with suppress(ValueError, RecursionError):
            value = DECODER.decode(value)
    if element := t.element_of(of):
        members = frozenset(convert(element, one, names) for one in _list_items(of, value))
        return (0, t.sort_bag(element, members)) if t.is_sparse(of) else members
    match of:
        case t.Seq(element, bound) | t.Bag(element, bound):
            items = tuple(convert(element, one, names) for one in _list_items(of, value))
            if bound is not None and len(items) > bound:
                raise OutOfRange(of, len(items), value)
            return t.sort_bag(element, items) if isinstance(of, t.Bag) else items
        case t.Map():
            return _convert_map(of, value, names)
        case t.Tuple() | t.Record():
            return (0, *_convert_fields(of, 0, value, names))
        case t.Message():
            return _convert_variant(of, value, names)
    raise AssertionError(of)


def _convert_scalar(of: Type, value: Any, names: Names) -> Value:
    text = as_text(value).strip()
    if len(text) > 1 and text[0] == text[-1] and text[0] in "\"'":
        text = text[1:-1]
    match of:
        case t.Bool() if text.lower() in _TRUTHS:
            return _TRUTHS[text.lower()]
        case t.Int(low, high) if found := _INTEGER.fullmatch(text.lower()):
            number = int(found[1]) if found[1] else int(text, 16)
            if not low <= number <= high:
                raise OutOfRange(of, number, value)
            return number
        case t.Enum(_, members):
            return _find_member(of, members, text)
        case t.Role() | t.NodeId() | t.Symbols() if text and isinstance(value, str | int | float):
            return names.find(text, of)
    return _reject(of, value)


def _find_member(of: Type, members: Sequence[str], text: str) -> int:
    """Fall back to ignoring case, separators and a qualifier such as `State.`."""
    if text in members:
        return members.index(text)
    plain = re.sub(r".*(\.|::)|[-_ ]", "", text).lower()
    found = [n for n, member in enumerate(members) if member.replace("_", "").lower() == plain]
    if len(found) != 1:
        listed = ", ".join(f"`{member}`" for member in members)
        _reject(of, text, f"expected {listed}; `[values]` in the rules file translates other words")
    return found[0]


def _convert_map(of: t.Map, value: Any, names: Names) -> Value:
    items = list(value.items()) if isinstance(value, dict) else _list_items(of, value)
    pairs = [_split_pair(item) if isinstance(item, str) else item for item in items]
    if not all(isinstance(pair, list | tuple) and len(pair) == 2 for pair in pairs):
        _reject(of, value, "expected keys with values")
    inner = t.parts(of.value)[0] if t.is_partial(of) else of.value
    given = {
        convert(of.key, key, names): convert(inner, one, names) for key, one in filter(None, pairs)
    }
    if t.is_entry(of.value):
        return tuple((1, given[key]) if key in given else (0,) for key in t.values(of.key))
    for key in (key for key in t.values(of.key) if key not in given):
        _reject(of, value, f"it lacks the key `{show(of.key, key)}`; a `partial_map` may lack keys")
    return tuple(given[key] for key in t.values(of.key))


def _convert_variant(of: t.Message, value: Any, names: Names) -> Value:
    content: Any = []
    if isinstance(value, dict) and len(value) == 1:
        ((tag, content),) = value.items()
    elif isinstance(value, dict) and value.keys() == {"tag", "value"}:
        tag, content = value["tag"], value["value"]
    elif isinstance(value, str) and (call := _CALL.fullmatch(value.strip())):
        tag, content = call[1], f"({call[2]})"
    else:
        tag = value
    case = _find_member(of, [kind.name for kind in of.kinds], as_text(tag).strip())
    content = content if isinstance(content, str | list | dict) else [content]
    return (case, *_convert_fields(of, case, content, names))


def _convert_fields(of: t.Variant, case: int, value: Any, names: Names) -> tuple[Value, ...]:
    """Fields are given by name or by position."""
    fields, given = t.cases(of)[case][1], value
    if not isinstance(value, dict):
        items = _list_items(of, value)
        pairs = [_split_pair(item) if isinstance(item, str) else None for item in items]
        if items and all(pair and pair[0] in dict(fields) for pair in pairs):
            given = dict(filter(None, pairs))
        elif len(items) == len(fields):
            given = {name: item for (name, _), item in zip(fields, items, strict=True)}
        else:
            _reject(of, value, f"expected {len(fields)} components")
    for name, kind in fields:
        if name not in given and not isinstance(kind, t.Option):
            _reject(of, value, f"it lacks the field `{name}`")
    return tuple(convert(kind, given.get(name), names) for name, kind in fields)


def _list_items(of: Type, value: Any) -> list[Any]:
    """Split text at the commas outside brackets, or at spaces if it has no such comma."""
    if isinstance(value, list):
        return value
    if value == {}:
        return []
    if not isinstance(value, str):
        _reject(of, value)
    text = value.strip()
    head = r"\w*" if isinstance(of, t.Record | t.Map) else ""  # such as `Cell(…)` or `map[…]`
    if enclosed := re.fullmatch(rf"{head}[(\[{{](_*)[)\]}}]", _mask_nested(text)):
        text = text[enclosed.start(1) : enclosed.end(1)]
    outline = _mask_nested(text)
    item = r"[^,\s][^,]*" if "," in outline else r"\S+(?:(?<=[:=])\s+\S+)?"
    return [text[found.start() : found.end()].strip() for found in re.finditer(item, outline)]


def _mask_nested(text: str) -> str:
    """Replace what stands inside brackets by as many underscores."""
    depth, outline = 0, []
    for char in text:
        depth -= char in ")]}"
        outline.append("_" if depth > 0 else char)
        depth += char in "([{"
    return "".join(outline)


def _split_pair(text: str) -> tuple[str, str] | None:
    found = _PAIR.fullmatch(text)
    return (found[1].strip("\"'"), found[2]) if found else None


def _reject(of: Type, value: object, help: str = "") -> NoReturn:
    raise LineError(BAD_VALUE, f"{quote(value)} is not a value of `{t.show(of)}`", help, value)
