"""Gives bounds to the wide integers and unbounded sequences of a type, and says when a value exceeds them."""

from __future__ import annotations

import functools

from dsmc.base.frozen import replace
from dsmc.ir import types as t
from dsmc.smt import scalar as sc
from dsmc.smt.scalar import Truth
from dsmc.smt.values import Symbolic

#: An integer with more values than this is wide.
MOST_VALUES = 256


def needs_bound(of: t.Type) -> bool:
    """Return whether a type is a wide integer or an unbounded sequence."""
    if isinstance(of, t.Int):
        return of.high - of.low >= MOST_VALUES
    return isinstance(of, t.Seq) and of.bound is None


@functools.cache
def is_loose(of: t.Type) -> bool:
    """Return whether a part of a type needs a bound. Keys and the elements of sets and bags get none."""
    if isinstance(of, t.Set | t.Bag):
        return False
    parts = (of.value,) if isinstance(of, t.Map) else t.parts(of)
    return needs_bound(of) or any(map(is_loose, parts))


def narrow_integer(of: t.Int, span: t.Int | None) -> t.Int:
    """Return the part of a wide integer that lies in a span, or else one of its values."""
    if not needs_bound(of):
        return of
    ends = (span.low, span.high) if span else (0, 0)
    return t.Int(*(min(max(end, of.low), of.high) for end in ends))


def narrow_type(of: t.Type, longest: int, span: t.Int | None) -> t.Type:
    """Return a type with a bound wherever one is needed. Its symbolic values have the same form."""

    def narrow(part: t.Type) -> t.Type:
        return narrow_type(part, longest, span)

    def narrow_fields(fields: tuple[tuple[str, t.Type], ...]) -> tuple[tuple[str, t.Type], ...]:
        return tuple((name, narrow(part)) for name, part in fields)

    match of:
        case t.Int():
            return narrow_integer(of, span)
        case t.Seq(element, bound):
            return t.Seq(narrow(element), longest if bound is None else bound)
        case t.Map(key, entry):
            return t.Map(key, narrow(entry))
        case t.Option(content):
            return t.Option(narrow(content))
        case t.Tuple(items):
            return t.Tuple(tuple(map(narrow, items)))
        case t.Record():
            return replace(of, fields=narrow_fields(of.fields))
        case t.Message(kinds):
            return replace(
                of, kinds=tuple(replace(k, fields=narrow_fields(k.fields)) for k in kinds)
            )
        case _:
            return of


def encode_excess(of: t.Type, value: Symbolic, longest: int, span: t.Int | None) -> Truth:
    """Return when a value of a type is not one of its `narrow_type`."""
    if not is_loose(of):
        return False
    match of:
        case t.Int():
            narrow = narrow_integer(of, span)
            return sc.either((sc.less(value, narrow.low), sc.less(narrow.high, value)))
        case t.Seq(element, bound):
            length, places = value
            inside = (
                sc.both((sc.less(n, length), encode_excess(element, one, longest, span)))
                for n, one in enumerate(places)
            )
            return sc.either((bound is None and sc.less(longest, length), *inside))
        case t.Map(_, entry):
            return sc.either(encode_excess(entry, one, longest, span) for one in value)
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            return sc.either(
                sc.both((sc.same(value[0], case), encode_excess(field, one, longest, span)))
                for case, fields in enumerate(value[1])
                for field, one in zip(t.field_types(of, case), fields, strict=True)
            )
        case _:
            raise AssertionError(of)
