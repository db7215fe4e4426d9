"""The values of a spec as ordinary Python values."""

from __future__ import annotations

from typing import Any

from dsmc.ir import types as t
from dsmc.ir.names import DUE
from dsmc.ir.show import show
from dsmc.ir.types import Type, Value


class HashableDict(dict[Any, Any]):
    """A map or record. It is hashable, because it may be an element of a set."""

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))


def decode_value(type: Type, value: Value) -> Any:
    """Return the value in the form that docs/reference/formats.md describes."""
    match type:
        case t.Bool():
            return bool(value)
        case t.Int():
            return value
        case t.Option(of):
            is_some, *content = value
            if not is_some:
                return None
            inner = decode_value(of, content[0])
            return (inner,) if isinstance(of, t.Option) else inner  # `some(none)` is not `none`
        case t.Set(of):
            return frozenset(decode_value(of, v) for v in value)
        case t.Record() if element := t.element_of(type):
            return decode_value(t.Set(element), value[1])
        case t.Map(key, of) if t.is_entry(of):
            present = ((k, v[1]) for k, v in zip(t.values(key), value, strict=True) if v[0])
            return HashableDict(
                (decode_value(key, k), decode_value(t.parts(of)[0], v)) for k, v in present
            )
        case t.Map(key, of):
            pairs = zip(t.values(key), value, strict=True)
            return HashableDict((decode_value(key, k), decode_value(of, v)) for k, v in pairs)
        case t.Seq(of) | t.Bag(of):
            return tuple(decode_value(of, v) for v in value)
        case t.Tuple(items):
            return tuple(decode_value(of, v) for of, v in zip(items, value[1:], strict=True))
        case t.Record() | t.Message():
            name, types = t.cases(type)[value[0]]
            named = zip(types, value[1:], strict=True)
            fields = HashableDict(
                (field, decode_value(of, v)) for (field, of), v in named if field != DUE
            )
            if isinstance(type, t.Record):
                return fields
            return (name, fields) if fields else name
        case _:
            return show(type, value)
