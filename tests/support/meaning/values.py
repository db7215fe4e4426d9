"""Converts dsmc's values to those of the reference interpreter, and shows the latter."""

from __future__ import annotations

from collections import Counter

from dsmc.ir import types as t
from dsmc.ir.names import DUE


def convert(of, value):
    """Return the reference interpreter's form of a value of a type."""
    match of:
        case t.Bool():
            return bool(value)
        case t.Int():
            return value
        case t.Enum(_, members):
            return members[value]
        case t.Symbols(name) | t.Role(name):
            return f"{name}.{value + 1}"
        case t.NodeId():
            return convert(*t.node_role(of, value))
        case t.Option(inner):
            return ("some", convert(inner, value[1])) if value[0] else None
        case t.Record("mutex", ((_, holder),)):
            return convert(holder, value[1])
        case t.Record() | t.Set() if element := t.element_of(of):
            members = value[1] if t.is_sparse(of) else value
            return frozenset(convert(element, member) for member in members)
        case t.Tuple() | t.Record():
            return _convert_fields(of, value)
        case t.Message(kinds, enum):
            name, fields = kinds[value[0]].name, _convert_fields(of, value)
            return name if enum and not fields else (name, *fields)
        case t.Map(key, entry):
            pairs = zip(t.values(key), value, strict=True)
            if t.is_partial(of):
                entry, pairs = t.parts(entry)[0], ((k, v[1]) for k, v in pairs if v[0])
            return frozenset((convert(key, k), convert(entry, v)) for k, v in pairs)
        case t.Seq(element):
            return tuple(convert(element, member) for member in value)
        case t.Bag(element):
            return make_bag(convert(element, member) for member in value)
    raise TypeError(f"no variable has the type {of}")


def _convert_fields(of, value):
    fields = zip(t.cases(of)[value[0]][1], value[1:], strict=True)
    return tuple(convert(kind, field) for (name, kind), field in fields if name != DUE)


def make_bag(elements):
    return frozenset(Counter(elements).items())


def show_value(value):
    if isinstance(value, frozenset):
        return "{" + ", ".join(sorted(map(show_value, value))) + "}"
    if isinstance(value, tuple):
        return "(" + ", ".join(map(show_value, value)) + ")"
    return str(value).lower() if value is None or isinstance(value, bool) else str(value)


def show_valuation(valuation):
    return ", ".join(sorted(f"{name} = {show_value(value)}" for name, value in valuation))
