"""Converts JSON values and text to values of a spec's types. Text may use the spec's own syntax.

The value of an option, tuple, record or message is the number of its case, followed by its fields.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, NoReturn

from dsmc.base.line_errors import BAD_VALUE, LineError, as_text, quote
from dsmc.ir import types as t
from dsmc.ir.show import show
from dsmc.ir.types import Type, Value
from dsmc.log.reading.names import Names
from dsmc.log.reading.ranges import OutOfRange
from dsmc.log.reading.records import DECODER

_TRUTHS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}
_NONE = ("", "none", "null", "nil", "<nil>")
_INTEGER = re.compile(r"(?P<decimal>[-+]?\d{1,100})(\.0*)?|0x[0-9a-f]{1,100}")
_CALL = re.compile(r"(\w*)\s*[(\[{](.*)[)\]}]", re.DOTALL)
_PAIR = re.compile(r"""("[^"]*"|'[^']*'|\(.*?\)|[^:=(\[{]+?)\s*[:=]\s*(.*)""", re.DOTALL)
_ITEM_BETWEEN_COMMAS = re.compile(r"[^,\s][^,]*")
#: A word, or a pair such as `a: 1`.
_ITEM_BETWEEN_SPACES = re.compile(r"\S+(?:(?<=[:=])\s+\S+)?")


def convert(target: Type, value: Any, names: Names) -> Value:
    """Convert a value from a log to the target type. Raises `LineError` or `OutOfRange`."""
    if isinstance(target, t.SCALARS):
        return _convert_scalar(target, value, names)
    if isinstance(target, t.Option):
        return _convert_option(target, value, names)
    if isinstance(value, str) and value.lstrip()[:1] in ("[", "{"):
        with suppress(ValueError, RecursionError):
            value = DECODER.decode(value)
    if element := t.element_of(target):
        members = frozenset(convert(element, item, names) for item in _list_items(target, value))
        return (0, t.sort_bag(element, members)) if t.is_sparse(target) else members
    match target:
        case t.Seq(element, bound) | t.Bag(element, bound):
            items = tuple(convert(element, item, names) for item in _list_items(target, value))
            if bound is not None and len(items) > bound:
                raise OutOfRange(target, len(items), value)
            return t.sort_bag(element, items) if isinstance(target, t.Bag) else items
        case t.Map():
            return _convert_map(target, value, names)
        case t.Tuple() | t.Record():
            return (0, *_convert_fields(target, 0, value, names))
        case t.Message():
            return _convert_variant(target, value, names)
    raise AssertionError(target)


def _convert_option(target: t.Option, value: Any, names: Names) -> Value:
    """Accept a word for nothing, `Some(x)`, or the bare value."""
    if value is None:
        return (0,)
    if isinstance(value, str):
        if value.strip().lower() in _NONE:
            return (0,)
        if wrapped := re.fullmatch(r"[Ss]ome\((.*)\)", value.strip()):
            value = wrapped[1]
    return (1, convert(target.of, value, names))


def _convert_scalar(target: Type, value: Any, names: Names) -> Value:
    text = as_text(value).strip()
    is_quoted = len(text) > 1 and text[0] == text[-1] and text[0] in "\"'"
    if is_quoted:
        text = text[1:-1]
    match target:
        case t.Bool() if text.lower() in _TRUTHS:
            return _TRUTHS[text.lower()]
        case t.Int(low, high) if match := _INTEGER.fullmatch(text.lower()):
            number = int(match["decimal"]) if match["decimal"] else int(text, 16)
            if not low <= number <= high:
                raise OutOfRange(target, number, value)
            return number
        case t.Enum(_, members):
            return _find_member(target, members, text)
        case t.Role() | t.NodeId() | t.Symbols() if text and isinstance(value, str | int | float):
            return names.find(text, target)
    return _reject(target, value)


def _find_member(target: Type, members: Sequence[str], text: str) -> int:
    """Return the index of a member. If need be, ignore case, separators and a qualifier like `State.`."""
    if text in members:
        return members.index(text)
    plain = re.sub(r".*(\.|::)|[-_ ]", "", text).lower()
    indices = [n for n, member in enumerate(members) if member.replace("_", "").lower() == plain]
    if len(indices) != 1:
        listed = ", ".join(f"`{member}`" for member in members)
        _reject(
            target, text, f"expected {listed}; `[values]` in the rules file translates other words"
        )
    return indices[0]


def _convert_map(target: t.Map, value: Any, names: Names) -> Value:
    """Accept an object, a list of pairs, or text such as `{a: 1, b: 2}`."""
    items = list(value.items()) if isinstance(value, dict) else _list_items(target, value)
    pairs = [_split_pair(item) if isinstance(item, str) else item for item in items]
    if not all(isinstance(pair, list | tuple) and len(pair) == 2 for pair in pairs):
        _reject(target, value, "expected keys with values")
    entry_type = t.parts(target.value)[0] if t.is_partial(target) else target.value
    given = {
        convert(target.key, key, names): convert(entry_type, entry, names)
        for key, entry in filter(None, pairs)
    }

    if t.is_entry(target.value):  # the entries are options, and so may be absent
        return tuple((1, given[key]) if key in given else (0,) for key in t.values(target.key))
    for key in t.values(target.key):
        if key not in given:
            missing = show(target.key, key)
            _reject(target, value, f"it lacks the key `{missing}`; a `partial_map` may lack keys")
    return tuple(given[key] for key in t.values(target.key))


def _convert_variant(target: t.Message, value: Any, names: Names) -> Value:
    """Accept `{"Tag": fields}`, `{"tag": "Tag", "value": fields}`, `Tag(fields)`, or the bare tag."""
    content: Any = []
    if isinstance(value, dict) and len(value) == 1:
        ((tag, content),) = value.items()
    elif isinstance(value, dict) and value.keys() == {"tag", "value"}:
        tag = value["tag"]
        content = value["value"]
    elif isinstance(value, str) and (call := _CALL.fullmatch(value.strip())):
        tag, arguments = call.groups()
        content = f"({arguments})"
    else:
        tag = value
    case = _find_member(target, [kind.name for kind in target.kinds], as_text(tag).strip())
    content = content if isinstance(content, str | list | dict) else [content]
    return (case, *_convert_fields(target, case, content, names))


def _convert_fields(target: t.Variant, case: int, value: Any, names: Names) -> tuple[Value, ...]:
    """Convert the fields of one case of a type. Only options may be absent."""
    _, fields = t.cases(target)[case]
    given = (
        value
        if isinstance(value, dict)
        else _name_items(target, value, [name for name, _ in fields])
    )
    for name, field_type in fields:
        if name not in given and not isinstance(field_type, t.Option):
            _reject(target, value, f"it lacks the field `{name}`")
    return tuple(convert(field_type, given.get(name), names) for name, field_type in fields)


def _name_items(target: Type, value: Any, field_names: Sequence[str]) -> dict[str, Any]:
    """Assign the items of a list or text to fields: by name if all are `name: value`, else by position."""
    items = _list_items(target, value)
    pairs = [pair for item in items if isinstance(item, str) if (pair := _split_pair(item))]
    if items and len(pairs) == len(items) and all(name in field_names for name, _ in pairs):
        return dict(pairs)
    if len(items) != len(field_names):
        _reject(target, value, f"expected {len(field_names)} components")
    return dict(zip(field_names, items, strict=True))


def _list_items(target: Type, value: Any) -> list[Any]:
    """Split text at the commas outside brackets, or at spaces if it has no such comma."""
    if isinstance(value, list):
        return value
    if value == {}:
        return []
    if not isinstance(value, str):
        _reject(target, value)

    # Remove the brackets around the whole text.
    text = value.strip()
    head = r"\w*" if isinstance(target, t.Record | t.Map) else ""  # such as `Cell(…)` or `map[…]`
    if enclosed := re.fullmatch(rf"{head}[(\[{{](_*)[)\]}}]", _mask_nested(text)):
        text = text[enclosed.start(1) : enclosed.end(1)]

    outline = _mask_nested(text)
    item = _ITEM_BETWEEN_COMMAS if "," in outline else _ITEM_BETWEEN_SPACES
    return [text[match.start() : match.end()].strip() for match in item.finditer(outline)]


def _mask_nested(text: str) -> str:
    """Replace what stands inside brackets by as many underscores."""
    depth = 0
    outline = []
    for char in text:
        if char in ")]}":
            depth -= 1
        outline.append("_" if depth > 0 else char)
        if char in "([{":
            depth += 1
    return "".join(outline)


def _split_pair(text: str) -> tuple[str, str] | None:
    match = _PAIR.fullmatch(text)
    return (match[1].strip("\"'"), match[2]) if match else None


def _reject(target: Type, value: object, help: str = "") -> NoReturn:
    raise LineError(BAD_VALUE, f"{quote(value)} is not a value of `{t.show(target)}`", help, value)
