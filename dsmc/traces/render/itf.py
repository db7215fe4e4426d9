"""A trace in the Informal Trace Format (Apalache, ADR 015), which TLA+ and Quint tools read."""

from __future__ import annotations

import json
import keyword
import re
from collections.abc import Sequence
from functools import cache, lru_cache, partial
from itertools import count
from typing import Any

from dsmc.base.files import format_json
from dsmc.ir import types as t
from dsmc.ir.names import legible, make_identifier, shown
from dsmc.ir.show import show
from dsmc.ir.types import Type, Value, sort_key
from dsmc.traces.record.data import TraceData

#: The arguments of `render` for each file extension.
DIALECTS: dict[str, dict[str, Any]] = {
    "itf.json": {},
    "py.itf.json": {"for_python": True},
    "strict.itf.json": {"for_python": True, "is_strict": True},
}


def render(
    trace: TraceData,
    *,
    for_python: bool = False,
    is_strict: bool = False,
    details: Sequence[dict[str, Any]] = (),
) -> str:
    """The JSON text, ended by a newline. `details` has further keys for the `#meta` of each state."""
    names = _assign_identifiers(legible(name for name, _ in trace.variables))
    variables = [
        (names[name], name, lru_cache(partial(encode_value, of, for_python=for_python)))
        for name, of in trace.variables
    ]

    def describe(number: int) -> dict[str, Any]:
        meta = _describe_step(trace, number) | (details[number] if details else {})
        if is_strict:
            return {key: v if isinstance(v, str) else json.dumps(v) for key, v in meta.items()}
        return meta

    states = [
        {
            "#meta": {"index": number} | describe(number),
            **{key: encode(state[name]) for key, name, encode in variables},
        }
        for number, state in enumerate(trace.states)
    ]
    if trace.loop is not None and not trace.stays:
        states.pop()  # it is that after `loop` steps
    data = {
        "#meta": {
            "format": "ITF",
            "format-description": "https://apalache-mc.org/docs/adr/015adr-trace.html",
            "description": trace.headline,
            **({"property": trace.property_name} if trace.name and not trace.subject else {}),
            "varTypes": {names[name]: _show_type(of, for_python) for name, of in trace.variables},
        },
        "vars": [key for key, _, _ in variables],
        "states": states,
        **({} if trace.loop is None else {"loop": trace.loop}),
    }
    return format_json(data)


def _describe_step(trace: TraceData, number: int) -> dict[str, Any]:
    """Return the step that leads to a state, for replaying the trace against an implementation."""
    step = trace.steps[number]
    return {
        "action": shown(step.action) if number else "init",
        "node": "" if step.lane is None else trace.lanes[step.lane].name,
        "parameters": {"ticks": str(step.leap)} if step.leap else dict(step.labels),
        "description": step.title,
    }


def _assign_identifiers(names: dict[str, str]) -> dict[str, str]:
    """Give each name a distinct identifier. A name that is already one is unchanged."""
    preferred = {name: make_identifier(text) for name, text in names.items()}
    assigned: dict[str, str] = {}
    for name in sorted(names, key=lambda name: preferred[name] != name):
        identifier = preferred[name]
        if identifier in assigned.values():
            taken = {*preferred.values(), *assigned.values()}
            numbered = (f"{preferred[name]}_{number}" for number in count(2))
            identifier = next(one for one in numbered if one not in taken)
        assigned[name] = identifier
    return assigned


def encode_value(type: Type, value: Value, for_python: bool = False) -> Any:
    """Return a value in ITF's JSON encoding."""
    if isinstance(type, t.Int):  # timers and clocks, which change at every tick, come first
        return {"#bigint": str(value)}
    encode = partial(encode_value, for_python=for_python)
    match type:
        case t.Map(key, of) if not t.is_entry(of):
            pairs = zip(_encode_keys(key, for_python), value, strict=True)
            return {"#map": [[k, encode(of, v)] for k, v in pairs]}
        case t.Bool():
            return bool(value)
        case t.Set(of):
            return {"#set": [encode(of, v) for v in sorted(value, key=lambda v: sort_key(of, v))]}
        case t.Record() if element := t.element_of(type):
            return encode(t.Set(element), value[1])
        case t.Map(key, of):
            present = ((k, v[1]) for k, v in zip(t.values(key), value, strict=True) if v[0])
            return {"#map": [[encode(key, k), encode(t.parts(of)[0], v)] for k, v in present]}
        case t.Seq(of) | t.Bag(of):
            return [encode(of, v) for v in value]
        case t.Tuple(items):
            return {"#tup": [encode(of, v) for of, v in zip(items, value[1:], strict=True)]}
        case t.Option() | t.Record() | t.Message():
            return _variant(type, value, for_python)
        case _:
            return show(type, value)


@lru_cache
def _encode_keys(type: Type, for_python: bool) -> list[Any]:
    return [encode_value(type, key, for_python) for key in t.values(type)]


def _variant(type: t.Option | t.Record | t.Message, value: Value, for_python: bool) -> Any:
    case, *fields = value
    tag, of = _list_cases(type, for_python)[case]
    values = (encode_value(kind, v, for_python) for (_, kind), v in zip(of, fields, strict=True))
    record = {name: value for (name, _), value in zip(of, values, strict=True)}
    return record if isinstance(type, t.Record) else {"tag": tag, "value": record}


@cache
def _list_cases(
    type: t.Option | t.Record | t.Message, for_python: bool
) -> list[tuple[str, list[tuple[str, Type]]]]:
    """Return the tag and the fields of each case, as the file names them."""

    def rename(pairs: Sequence[tuple[str, Any]]) -> list[tuple[str, Any]]:
        names = [name for name, _ in pairs]
        if for_python:
            names = _rename_for_python(names)
        else:  # Apalache's types can name only identifiers, which `link.Hello` is not
            names = [*map(_assign_identifiers({name: name for name in names}).__getitem__, names)]
        return [(name, part) for name, (_, part) in zip(names, pairs, strict=True)]

    return [(tag, rename(fields)) for tag, fields in rename(t.cases(type))]


def _show_type(type: Type, for_python: bool) -> str:
    """Return the type of the encoded values, in Apalache's syntax."""
    inner = partial(_show_type, for_python=for_python)
    if element := t.element_of(type):
        return f"Set({inner(element)})"
    match type:
        case t.Bool():
            return "Bool"
        case t.Int():
            return "Int"
        case t.Map(key, of):
            return f"({inner(key)} -> {inner(t.parts(of)[0] if t.is_entry(of) else of)})"
        case t.Seq(of) | t.Bag(of):
            return f"Seq({inner(of)})"
        case t.Tuple(items):
            return f"<<{', '.join(map(inner, items))}>>"
        case t.Option() | t.Record() | t.Message():
            records = {
                tag: f"{{ {', '.join(f'{name}: {inner(of)}' for name, of in fields)} }}"
                for tag, fields in _list_cases(type, for_python)
            }
            if isinstance(type, t.Record):
                return records.popitem()[1]
            return f"({' | '.join(f'{tag}({record})' for tag, record in records.items())})"
        case _:
            return "Str"


def _rename_for_python(names: Sequence[str]) -> list[str]:
    """Distinct named-tuple fields. A record of just `tag` and `value` would be read as a variant."""
    renamed: list[str] = []
    for name in names:
        new = re.sub(r"^(?=[_\d])", "f", re.sub(r"\W", "", name))
        if keyword.iskeyword(new) or (name == "tag" and set(names) == {"tag", "value"}):
            new += "_"
        while new != name and new in (*names, *renamed):
            new += "_"
        renamed.append(new)
    return renamed
