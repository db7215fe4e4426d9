"""Values and operations in words."""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from decimal import Decimal
from fractions import Fraction
from typing import Any, assert_never

from dsmc.base.escaping import show_controls
from dsmc.histories.model import (
    PENDING,
    Access,
    Append,
    Name,
    Operation,
    Read,
    ReadList,
    ReadWhere,
    Status,
    Truth,
    Write,
)

_LONGEST = 60
#: What is shown of a longer text: its first and last characters, and those around a difference.
_HEAD = 18
_TAIL = 32
_AROUND = 16
#: The absent value and the separator of elements. Recorded histories use those of EDN.
_NOTATION = ContextVar("notation", default=("nil", " "))
_SPEC_NOTATION = ("none", ", ")


@contextmanager
def use_spec_notation() -> Iterator[None]:
    """Write values as a spec does: `none`, `[1, 2]`. Their types bound them, so none is shortened."""
    token = _NOTATION.set(_SPEC_NOTATION)
    try:
        yield
    finally:
        _NOTATION.reset(token)


def value(one: Any, others: Iterable[Any] = ()) -> str:
    """A value as a client would write it. A long text keeps its ends, and where it differs from `others`.

    A checksum stands for what is left out, so that values which differ are never written alike.
    """
    text = write_whole(one)
    if len(text) <= _LONGEST or _NOTATION.get() == _SPEC_NOTATION:
        return text
    head = text[:_HEAD]
    tail = text[-_TAIL:]
    if isinstance(one, frozenset):  # no element is cut in two, if that can be avoided
        head = head[: head.rfind(" ") + 1] or head
        tail = tail[max(tail.find(" "), 0) :]
    checksum = f"‹{zlib.crc32(text.encode(errors='replace')):08x}›"

    other_texts = set(map(write_whole, others)) - {text}
    agreeing = max((_count_agreeing(text, other) for other in other_texts), default=0)
    if len(head) <= agreeing < len(text) - len(tail):
        difference = text[max(agreeing - _AROUND, len(head)) : agreeing + _AROUND]
        return f"{head}…{difference}…{checksum}…{tail}"
    return f"{head}…{checksum}…{tail}"


def _count_agreeing(text: str, other: str) -> int:
    """Return how many characters two texts have in common at their start."""
    for position, (ours, theirs) in enumerate(zip(text, other, strict=False)):
        if ours != theirs:
            return position
    return min(len(text), len(other))


def sort_values(values: Iterable[Any]) -> list[Any]:
    """Return the numbers in ascending order, and then the other values in the order of their texts."""
    numbers: list[Any] = []
    others: list[Any] = []
    for one in values:
        if isinstance(one, int | float | Fraction) and not isinstance(one, bool):
            numbers.append(one)
        else:
            others.append(one)
    return [*sorted(numbers), *sorted(others, key=write_whole)]


def write_whole(one: Any) -> str:
    """A value as a client would write it, however long."""
    absent, separator = _NOTATION.get()
    match one:
        case None:
            return absent
        case bool():
            return str(one).lower()
        case Truth():
            return write_whole(one.value)
        case tuple():
            return f"[{separator.join(map(write_whole, one))}]"
        case frozenset():
            return f"{{{separator.join(map(write_whole, sort_values(one)))}}}"
        case dict():
            return f"{{{', '.join(f'{write_whole(k)} {write_whole(v)}' for k, v in one.items())}}}"
        case Fraction():
            decimal = Decimal(one.numerator) / one.denominator
            return str(decimal if decimal == one else one)
        case Name():
            return str(one)
        case str():
            is_reserved = one in ("nil", "true", "false") and _NOTATION.get() != _SPEC_NOTATION
            is_plain = one.isidentifier() and not is_reserved
            return one if is_plain else f'"{show_controls(one)}"'
        case _:
            return str(one)


def key(one: Any) -> str:
    """A key in a sentence, where only a plain name needs no noun."""
    text = show_controls(str(one))
    return text if text.removeprefix(":").isidentifier() else f"key {text}"


def join(items: Sequence[str]) -> str:
    """`a`, `a and b`, `a, b and c`"""
    return " and ".join(filter(None, (", ".join(items[:-1]), *items[-1:])))


def operation(one: Operation) -> str:
    """An operation: what was asked, and what came back."""
    asked = one.f if one.arg is None else f"{one.f} {value(one.arg)}"
    if one.status is Status.FAIL:
        return f"{asked} failed"
    if one.status is Status.INFO or one.result is PENDING:
        return f"{asked} …"
    return asked if one.result is None and one.arg is not None else f"{asked} → {value(one.result)}"


def a(noun: str) -> str:
    """A noun with its article."""
    return f"an {noun}" if noun[0] in "aeiou" else f"a {noun}"


def named(one: Operation) -> str:
    """An operation with its number and its session: how explanations speak of it."""
    of = "" if one.object is None else f" on {value(one.object)}"
    by = f" by {value(one.session)}" if one.session not in ("", None) else ""
    return f"#{one.id} `{operation(one)}`{of}{by}"


def access(one: Access, initial: Any = None) -> str:
    """What a transaction did. A read of the initial state shows the value `initial`."""
    match one:
        case Read(key, seen):
            return f"r {value(key)} → {value(initial if seen is None else seen)}"
        case ReadList(key, values):
            return f"r {value(key)} → {value(values)}"
        case ReadWhere(predicate, pairs):
            return f"r where {value(predicate)} → {value(pairs)}"
        case Write(key, new):
            return f"w {value(key)} {value(new)}"
        case Append(key, new):
            return f"append {value(key)} {value(new)}"
        case _:
            assert_never(one)
