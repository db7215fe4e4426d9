"""Reads the code and the values in a sentence, for the reference interpreter."""

from __future__ import annotations

import functools
import re
from pathlib import PurePath

from dsmc.base.source import Source
from dsmc.frontend.syntax.parser import parse
from dsmc.ir.ops import RangeError
from tests.reference import Unsupported, values
from tests.reference.expressions import evaluate
from tests.support.pictures.values import split

#: The results of code that has a range error, and of code that has no meaning in a context.
UNDEFINED, MEANINGLESS = object(), object()


@functools.cache
def parse_code(code):
    """Return the syntax tree of an expression, or None."""
    file = parse(Source("sentence", f"invariant quoted {{ {code} }}")).file
    return getattr(file.items[0], "value", None) if file and file.items else None


def compute(code, context):
    """Return the value of some code or syntax. The interpreter assumes that it is well typed there."""
    try:
        return evaluate(parse_code(code) if isinstance(code, str) else code, context)
    except RangeError:
        return UNDEFINED
    except (Unsupported, LookupError, TypeError, AttributeError):
        return MEANINGLESS


def is_written_as(value, text):
    """Does a text denote a value? It may omit `some( )`, and the qualifiers of a name."""
    value = value if text.startswith("{") else values.as_node(value)
    if value is UNDEFINED or value is MEANINGLESS:
        return value is UNDEFINED and text == "undefined"
    if isinstance(value, values.Some):
        return is_written_as(value[0], text[5:-1] if text.startswith("some(") else text)
    if isinstance(value, values.Individual):
        is_sole = len(value.group.values) == 1
        return is_named(repr(value), text) or (is_sole and is_named(value.group.name, text))
    if not isinstance(value, tuple | frozenset):
        return str(value).lower() == text
    head, inside = re.fullmatch(r"([^(\[{]*)(.*)", text).groups()
    items = list(_list_items(inside[1:-1]))
    if isinstance(value, values.Variant):
        # The message of a remote call lacks its number where numbers are reused.
        labels = [item[0] for item in items if len(item) == 2]
        is_unnumbered = head.endswith((".Call", ".Reply")) and labels in (["request"], ["response"])
        fields = value[2:] if is_unnumbered else value[1:]
        return is_named(value.form.name, head) and _are_written_as(fields, items)
    if isinstance(value, values.Map):
        items = [[f"({', '.join(item)})"] for item in items]
    if isinstance(value, frozenset | values.Map | values.Bag):
        is_listed = all(any(is_written_as(one, item[-1]) for item in items) for one in value)
        return bool(inside) and len(value) == len(items) and is_listed
    return bool(inside) and _are_written_as(value, items)


def _list_items(text):
    for item in split(text, ", ") if text else ():
        *copies, item = split(item, " × ")
        yield from [split(item, ": ")] * int(*copies or [1])


def _are_written_as(parts, items):
    return len(parts) == len(items) and all(map(is_written_as, parts, (i[-1] for i in items)))


def is_named(name, text):
    """Are two names equal, apart from qualifiers that only one has?"""
    return f".{name}".endswith(f".{text}") or text.endswith(f".{name}")


def is_at(span, place):
    """Does some code include a place such as `line 3` or `other.dsm:3`?"""
    file, _, line = place.removeprefix("line ").rpartition(":")
    is_in_file = not file or PurePath(file).name == PurePath(span.source.name).name
    return is_in_file and span.line <= int(line) <= span.source.position(span.end)[0]


def squeeze(code):
    """Return code without comments, layout and a final ellipsis."""
    return re.sub(r"#.*|[\s;,…]", "", code)
