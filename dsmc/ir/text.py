"""Expressions, statements and types of the core as text that can be read again."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import assert_never

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import shown, written
from dsmc.ir.ops import CHAINED, LEVELS, OPS, Form, Op
from dsmc.ir.show import show
from dsmc.ir.types import Type, sort_key

#: How tightly operators bind that have a sign; a sign before its operand binds tightest.
_LEVEL = {sign: level for level, signs in enumerate(LEVELS, start=1) for sign in signs}
_TIGHT = {
    op: _LEVEL[sign] for op, row in OPS.items() for _, sign in row.spellings[:1] if sign in _LEVEL
} | {Op.NEG: len(LEVELS) + 1}
_ATOM = len(LEVELS) + 2
#: A `let` is written out unless its value has more nodes. A chain of them would grow exponentially.
_MAX_INLINED = 200


#: Words that cannot be names.
RESERVED = frozenset(
    "action always and assert atomic await bag broadcast buffered choose div either else enum"
    " eventually exists explore fair false faults for forall ghost if iff implies import in intersect"
    " invariant let lock loop ltl map match message minus mod next none not old on option or others"
    " pick quiescent reachable receive reply require return self send seq set skip some stable stop"
    " subset sync the then transition true try catch union until var volatile when where while with"
    " break mutex rwlock".split()
) | frozenset(sign for signs in LEVELS for sign in signs if sign.isalpha())


def ident(name: str) -> str:
    """A name of the tool as a name of the language."""
    text = re.sub(r"\W+", "_", shown(name)).strip("_")
    return f"{text}_" if text in RESERVED else text


def type_name(of: Type) -> str:
    """A type as text: records and enums are declared elsewhere."""
    match of:
        case t.Record(name) | t.Enum(name) | t.Message(_, name) if name:
            return ident(name)
        case t.Option(inner) | t.Set(inner):
            word = "option" if isinstance(of, t.Option) else "set"
            return f"{word}<{type_name(inner)}>"
        case t.Map(key, value):
            return f"map<{type_name(key)}, {type_name(value)}>"
        case t.Seq(inner, bound) | t.Bag(inner, bound):
            word = "seq" if isinstance(of, t.Seq) else "bag"
            return f"{word}<{type_name(inner)}{'' if bound is None else f', {bound}'}>"
        case t.Tuple(items):
            return f"({', '.join(map(type_name, items))})"
        case _:
            return t.show(of)


# ---------------------------------------------------------------- statements


def braces(head: str, block: s.Block) -> str:
    """A block with what stands before it."""
    lines = [line for statement in block for line in _statement(statement)]
    return "\n".join([f"{head} {{", *(f"  {line}" for line in lines), "}"])


def _block(head: str, block: s.Block) -> list[str]:
    return braces(head, block).split("\n")


def _statement(statement: s.Statement) -> list[str]:
    match statement:
        case s.Assign(place, value):
            return [f"{_place(place)} := {expr(value)}"]
        case s.Let(name, value):
            return [f"let {ident(name)} = {expr(value)}"]
        case s.Pick(name, _, domain, where):
            condition = f" where {expr(where)}" if where != x.TRUE else ""
            return [f"pick {ident(name)} in {elements(domain)}{condition}"]
        case s.Choose(branches):
            words = ["either", *["or"] * (len(branches) - 1)]
            return [
                line
                for word, branch in zip(words, branches, strict=True)
                for line in _block(word, branch)
            ]
        case s.If(condition, then, orelse):
            lines = _block(f"if {expr(condition)}", then)
            if orelse:
                rest = _block("else", orelse)
                lines = [*lines[:-1], f"}} {rest[0]}", *rest[1:]]
            return lines
        case s.For(name, _, domain, body):
            return _block(f"for {ident(name)} in {elements(domain)}", body)
        case s.While(condition, body):
            return _block(f"while {expr(condition)}", body)
        case s.Require(condition):
            return [f"require {expr(condition)}"]
        case s.Assert(condition):
            return [f"assert {expr(condition)}"]
        case s.Mark(s.EMIT, (node, *fields), event):
            return [f"# {expr(node)} emits {event}({', '.join(map(expr, fields))})"]
        case s.Mark(kind, args):
            return [f"# {kind} {', '.join(map(expr, args))}".rstrip()]
        case s.Scoped(name, body):
            return [f"# {name}:", *(line for one in body for line in _statement(one))]
        case s.Leave(name):
            return [f"leave {name}" if name else "return"]
        case _:
            return [f"# {type(statement).__name__}"]


def _is_long(e: x.Expr) -> bool:
    return sum(1 for _ in x.walk(e)) > _MAX_INLINED


def _place(place: s.Place) -> str:
    text = ident(place.base.name)
    for step, of in _steps(place):
        match step, of:
            case s.Key(key), _:
                text += f"[{expr(key)}]"
            case s.Part(index), t.Record(_, fields):
                text += f".{fields[index][0]}"
            case s.Part(index), _:
                text += f".{index}"
    return text


def _steps(place: s.Place) -> Iterator[tuple[s.Step, Type]]:
    """The steps of a way into a variable, each with the type that it steps into."""
    for i, step in enumerate(place.path):
        yield step, s.Place(place.base, place.path[:i]).type


# ---------------------------------------------------------------- expressions


def expr(e: x.Expr) -> str:
    """An expression as text."""
    return _expr(e, 0)


def _expr(e: x.Expr, around: int) -> str:
    """The text, in parentheses if what is around it binds tighter."""
    text, level = _text(e)
    return f"({text})" if level < around else text


def _text(e: x.Expr) -> tuple[str, int]:
    match e:
        case x.Lit(value, of):
            return _literal(of, value), _ATOM if not str(value).startswith("-") else _TIGHT[Op.NEG]
        case x.Local(name):
            return ident(name), _ATOM
        case x.Global(name, _, old):
            return f"old({ident(name)})" if old else ident(name), _ATOM
        case x.Apply():
            return _applied(e)
        case x.Make():
            return _made(e), _ATOM
        case x.Field():
            return _field(e), _ATOM
        case x.IsCase():
            return _is_case(e)
        case x.Cond(condition, yes, no):
            return f"if {expr(condition)} then {expr(yes)} else {_close_chain(no)}", 0
        case x.Let(name, value, body) if _is_long(value):
            return f"let {ident(name)} = {expr(value)}: {_close_chain(body)}", 0
        case x.Let(name, value, body):
            return _text(x.substitute(body, {name: value}))
        case x.Fold():
            return _fold(e)
        case x.Call(function, args):
            return f"{ident(function)}({', '.join(map(expr, args))})", _ATOM
        case x.Convert(of):
            return _text(of)
        case x.Observe(observer, event, args):
            return f"{ident(observer)}.{event}({', '.join(map(expr, args))})", _ATOM
        case _:
            assert_never(e)


def _literal(of: Type, value: t.Value) -> str:
    """A constant; records and enums by the names that they have here."""
    text = show(of, value)
    match of:
        case t.Role(name, 1):
            return f"{name}.1"
        case t.NodeId():
            role, ordinal = t.node_role(of, value)
            return f"{role.name}.{ordinal + 1}"
        case t.Set(inner):
            elements = sorted(value, key=lambda v: sort_key(inner, v))
            return "{" + ", ".join(_literal(inner, v) for v in elements) + "}"
        case t.Seq(inner) | t.Bag(inner):
            return "[" + ", ".join(_literal(inner, v) for v in value) + "]"
        case t.Map(key, inner):
            pairs = zip(t.values(key), value, strict=True)
            return (
                "[" + ", ".join(f"{_literal(key, k)}: {_literal(inner, v)}" for k, v in pairs) + "]"
            )
        case t.Option(inner) if value[0]:
            return f"some({_literal(inner, value[1])})"
        case t.Tuple() | t.Record() | t.Message():
            parts = zip(t.field_types(of, value[0]), value[1:], strict=True)
            name = _constructor(of, value[0])
            inside = ", ".join(_literal(kind, v) for kind, v in parts)
            return name if isinstance(of, t.Message) and not inside else f"{name}({inside})"
        case t.Enum(_, members):
            return ident(members[value])
        case _:
            return text


def _applied(e: x.Apply) -> tuple[str, int]:
    match e.op, e.args:
        case Op.ALL, _:
            text = elements(e)
            return text, _TIGHT[Op.RANGE] if ".." in text else _ATOM
        case ((Op.GET | Op.AT | Op.NODE_AT), (of, key)):
            return f"{_expr(of, _ATOM)}[{expr(key)}]", _ATOM
        case Op.PUT, (of, key, value):
            return f"{_expr(of, _ATOM)} with [{expr(key)}: {expr(value)}]", _ATOM
        case Op.SLICE, (of, first, last):
            return f"{_expr(of, _ATOM)}[{expr(first)}..{expr(last)}]", _ATOM
        case Op.REPLACE, (of, place, value):
            at = expr(place)
            return f"{_expr(of, _ATOM)}.remove({at}).insert({at}, {expr(value)})", _ATOM
        case ((Op.NOT | Op.NEG), (of,)):
            word = "not " if e.op is Op.NOT else "-"
            return word + _expr(of, _TIGHT[e.op]), _TIGHT[e.op]
        case op, (left, right) if op in _TIGHT:
            level = _TIGHT[op]
            symbol = OPS[op].spellings[0][1]
            gap = "" if op is Op.RANGE else " "
            chained = symbol in CHAINED
            tight = (level, level + 1) if chained else (level + 1, level + 1)
            sides = _expr(left, tight[0]), _expr(right, tight[1])
            return f"{sides[0]}{gap}{symbol}{gap}{sides[1]}", level
    form, word = OPS[e.op].spellings[0]
    if form is Form.FUNCTION:
        return f"{word}({', '.join(map(expr, e.args))})", _ATOM
    rest = f"({', '.join(map(expr, e.args[1:]))})" if form is Form.METHOD else ""
    return f"{_expr(e.args[0], _ATOM)}.{word}{rest}", _ATOM


def _made(e: x.Make) -> str:
    inside = ", ".join(map(expr, e.args))
    match e.type:
        case t.Option():
            return f"some({inside})" if e.case else "none"
        case t.Set():
            return f"{{{inside}}}"
        case t.Map(key):
            pairs = zip(t.values(key), e.args, strict=True)
            return "[" + ", ".join(f"{_literal(key, k)}: {expr(v)}" for k, v in pairs) + "]"
        case t.Tuple() | t.Record() | t.Message():
            name = _constructor(e.type, e.case)
            return name if isinstance(e.type, t.Message) and not inside else f"{name}({inside})"
        case _:
            return f"[{inside}]"


def _constructor(of: t.Variant, case: int) -> str:
    name = t.cases(of)[case][0]
    return f"{ident(of.name)}.{name}" if isinstance(of, t.Message) and of.name else ident(name)


def _field(e: x.Field) -> str:
    match e.of.type:
        case t.Option():
            return f"{_expr(e.of, _ATOM)}?"
        case t.Record(_, fields):
            return f"{_expr(e.of, _ATOM)}.{written(fields[e.index][0])}"
        case t.Message(kinds):
            kind = kinds[e.case]
            bound = [f"{written(name)}_" for name, _ in kind.fields]
            other = f", else => {_literal(e.type, t.default(e.type))}" if len(kinds) > 1 else ""
            pattern = f"{kind.name}({', '.join(bound)})"
            return f"(match {expr(e.of)} {{ {pattern} => {bound[e.index]}{other} }})"
        case _:
            return f"{_expr(e.of, _ATOM)}.{e.index}"


def _is_case(e: x.IsCase) -> tuple[str, int]:
    if isinstance(e.of.type, t.Option):
        sign = "!=" if e.case else "=="
        return f"{_expr(e.of, _TIGHT[Op.EQ] + 1)} {sign} none", _TIGHT[Op.EQ]
    assert isinstance(e.of.type, t.Message)
    kind = e.of.type.kinds[e.case]
    fields = f"({', '.join(f'{written(name)}_' for name, _ in kind.fields)})" if kind.fields else ""
    others = ", else => false" if len(e.of.type.kinds) > 1 else ""
    return f"(match {expr(e.of)} {{ {kind.name}{fields} => true{others} }})", _ATOM


def _fold(e: x.Fold) -> tuple[str, int]:
    match e.quantifier:
        case x.Quantifier.FORALL | x.Quantifier.EXISTS | x.Quantifier.THE | x.Quantifier.CHOOSE:
            return f"{e.quantifier.value} {_binders(e)}: {_write_body(e)}", 0
        case x.Quantifier.SET:
            return f"{{{expr(e.body)} {_each(e)}}}", _ATOM
        case x.Quantifier.MAP:
            name = ident(e.binders[0].name)
            return f"[{name}: {expr(e.body)} {_each(e)}]", _ATOM
        case _:
            return f"{e.quantifier.value}({expr(e.body)} {_each(e)})", _ATOM


def _close_chain(e: x.Expr) -> str:
    """Return the last part of an `if`, a `let` or a quantifier, in parentheses if it has a connective."""
    text, level = _text(e)
    return f"({text})" if 0 < level <= _TIGHT[Op.AND] else text


def _write_body(quantifier: x.Fold) -> str:
    """Return the body of a quantifier, in parentheses if a reader could end it earlier."""
    names = {binder.name for binder in quantifier.binders}
    last = _unwrap(quantifier.body)
    is_implication = isinstance(last, x.Apply) and last.op is Op.IMPLIES
    while isinstance(last, x.Apply) and _TIGHT.get(last.op, _ATOM) <= _TIGHT[Op.AND]:
        last = _unwrap(last.args[-1])

    is_weak = is_implication and quantifier.quantifier is x.Quantifier.EXISTS
    if is_weak or names.isdisjoint(x.free_names(last)):
        return _close_chain(quantifier.body)
    return expr(quantifier.body)


def _unwrap(e: x.Expr) -> x.Expr:
    """Return the expression that is printed in place of a conversion or of a short `let`."""
    match e:
        case x.Convert(of):
            return _unwrap(of)
        case x.Let(name, value, body) if not _is_long(value):
            return _unwrap(x.substitute(body, {name: value}))
    return e


def _binders(e: x.Fold) -> str:
    return ", ".join(
        f"{ident(b.name)} in {elements(b.domain)}"
        + (f" where {expr(b.where)}" if b.where != x.TRUE else "")
        for b in e.binders
    )


def _each(e: x.Fold) -> str:
    return f"for {_binders(e)}"


def elements(e: x.Expr) -> str:
    """What is gone through; a type by its name."""
    match e:
        case x.Apply(Op.ALL, _, t.Set(of)):
            return _whole(of)
        case x.Lit(frozenset() as all_, t.Set(t.Int())) if _is_range(all_):
            return f"{min(all_)}..{max(all_)}"
        case _:
            return _expr(e, _TIGHT[Op.RANGE])


def _whole(of: t.Type, name: str = "part") -> str:
    """All values of a type; a type of tuples would be read as a tuple."""
    if not isinstance(of, t.Tuple):
        return type_name(of)
    names = [f"{name}_{place}" for place in range(len(of.items))]
    parts = (f"{one} in {_whole(part, one)}" for one, part in zip(names, of.items, strict=True))
    return f"{{({', '.join(names)}) for {', '.join(parts)}}}"


def _is_range(numbers: frozenset[int]) -> bool:
    return len(numbers) > 1 and max(numbers) - min(numbers) == len(numbers) - 1
