"""Writes each kind of expression as Python, or hands it to the module for that kind."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias, assert_never

from dsmc.backends.codec import (
    decode,
    encode,
    length_shift,
    low,
    mask,
    slots,
    tag_shift,
    width,
)
from dsmc.backends.python import conditions, folds, runtime
from dsmc.backends.python.access import Access
from dsmc.backends.python.expressions import Expressions
from dsmc.base.escaping import escape_python
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import convert as convert_value
from dsmc.ir.expr import Apply
from dsmc.ir.ops import OPS, Op
from dsmc.ir.simplify import certain
from dsmc.ir.types import Type


class Emitter(Expressions):
    """The complete writer of expressions."""

    def value(self, e: x.Expr) -> str:
        """Return the code for the encoded value of an expression."""
        match e:
            case x.Lit(value, type):
                return self._literal(type, value)
            case x.Local(name):
                return self.local(name)
            case x.Global(name, type, old):
                return self._global(name, type, old)
            case x.Apply(Op.GET):
                return self._get(e)
            case x.Apply(Op.AND | Op.OR | Op.NOT | Op.IMPLIES):
                return f"(1 if {self.test(e)} else 0)"
            case x.Apply(op, args):
                row = PYTHON[op]
                return row.format(*map(self.value, args)) if isinstance(row, str) else row(self, e)
            case x.Make():
                return make(self, e)
            case x.Field():
                return self._field(e)
            case x.IsCase(of, case):
                return f"({self._tag(of)} == {case})"
            case x.Cond():
                return self._cond(e)
            case x.Let(name, value, body):
                return self.let(name, self.value(value), self.value(body))
            case x.Fold():
                return folds.fold(self, e)
            case x.Call(function, args):
                name = self.function(function)
                return f"{name}({', '.join(map(self.value, args))})"
            case x.Observe():
                return self._observe(e)
            case x.Convert():
                return convert(self, e)
            case _:
                assert_never(e)

    def _cond(self, e: x.Expr) -> str:
        """Write a chain of conditions in one pair of parentheses, because Python nests only 200."""
        arms = []
        while isinstance(e, x.Cond):
            with self.knowing(e.condition):
                yes = self.value(e.yes)
            arms.append(f"{yes} if {self.test(e.condition)} else ")
            e = e.no
        return f"({''.join(arms)}{self.value(e)})"

    def _observe(self, e: x.Observe) -> str:
        step = self.pool.name_observation(e.observer, e.event)
        return f"{step}({', '.join(map(self.value, e.args))})"

    def _literal(self, type: Type, value: object) -> str:
        register = encode(type, value)
        if isinstance(register, int):
            return str(register) if register >= 0 else f"({register})"
        return self.pool.name("c", register, (type, register))

    def _global(self, name: str, type: Type, old: bool) -> str:
        place = (self.old_places if old else self.places)[name]
        if isinstance(place, str):
            return place
        return Access(self.old_word if old else self.word, place, (), type).register()

    def _get(self, e: x.Apply) -> str:
        access = self.access(e)
        if access is not None:
            return access.register()
        mapped, key = e.args
        assert isinstance(mapped.type, t.Map)
        return f"{self.value(mapped)}[{self.rank(key, mapped.type.key)}]"

    def _field(self, e: x.Field) -> str:
        """Return the code for a field of a variant, which fails if the value has another case."""
        access = self.access(e)
        if access is not None:
            return access.register()
        fail = "no_entry()" if t.is_entry(e.of.type) else "no_content()"
        if not t.fixed(e.of.type):
            part = f"{self.value(e.of)}[{e.index + 1}]"
            if self.is_sure(e):
                return part
            return self.named(
                self.value(e.of),
                lambda v: f"({v}[{e.index + 1}] if {v}[0] == {e.case} else {fail})",
            )

        # The value is packed into an integer, whose highest bits are its case.
        slot = slots(e.of.type, e.case)[e.index]
        tag = tag_shift(e.of.type)

        def checked(v: str) -> str:
            part = Access(v, slot.shift, (), slot.type).register()
            return f"({part} if {v} >> {tag} == {e.case} else {fail})"

        return self.named(self.value(e.of), checked)

    def _tag(self, of: x.Expr) -> str:
        """Return the code for the number of a variant's case."""
        if not t.fixed(of.type):
            return f"{self.value(of)}[0]"
        base = self.base(of)
        size = width(of.type) - tag_shift(of.type)
        if not size:
            return "0"
        return f"({base.inner(tag_shift(of.type), t.BOOL).shifted} & {(1 << size) - 1})"

    def test(self, e: x.Expr) -> str:
        """Return code that is truthy exactly where a condition is true."""
        return conditions.test(self, e)

    def items(self, domain: x.Expr, *, distinct: bool = False) -> str:
        """Return the code for an iterable of the encoded elements of a domain."""
        return folds.items(self, domain, distinct=distinct)


# ---------------------------------------------------------------- making
# Values made from their parts: packed where their types are fixed, else tuples.


def make(emit: Expressions, e: x.Make) -> str:
    """The register of a value with these parts."""
    match e.type:
        case t.Set(of):
            ranks_ = [emit.rank(a, of) for a in e.args]
            return "(" + " | ".join(f"1 << {r}" for r in ranks_) + ")" if ranks_ else "0"
        case t.Map(_, of) if t.fixed(e.type):
            return _joined(emit, [(a, of) for a in e.args])
        case t.Seq(of) if t.fixed(e.type):
            return _made_sequence(emit, e, of)
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            return _made_variant(emit, e)
        case t.Bag():
            return f"tuple(sorted({_tuple(emit, e.args)}))"
        case _:
            return _tuple(emit, e.args)


def _tuple(emit: Expressions, args: tuple[x.Expr, ...]) -> str:
    return "(" + "".join(f"{emit.value(a)}, " for a in args) + ")"


def _made_variant(emit: Expressions, e: x.Make) -> str:
    if not t.fixed(e.type):
        return f"({e.case}, " + "".join(f"{emit.value(a)}, " for a in e.args) + ")"
    tag = e.case << tag_shift(e.type)
    fields = [
        (a, slot.type, slot.shift) for a, slot in zip(e.args, slots(e.type, e.case), strict=True)
    ]
    parts = [_moved(emit, a, of, shift) for a, of, shift in fields if _matters(a, of)]
    return "(" + " | ".join([*([str(tag)] if tag or not parts else []), *parts]) + ")"


def _moved(emit: Expressions, e: x.Expr, of: Type, shift: int) -> str:
    code = emit.code(e, of)
    if code.isdigit():
        return str(int(code) << shift)
    return f"{code} << {shift}" if shift else code


def _joined(emit: Expressions, parts: list[tuple[x.Expr, Type]]) -> str:
    shift, found = 0, []
    for part, of in reversed(parts):
        if _matters(part, of):
            found.append(_moved(emit, part, of, shift))
        shift += width(of)
    return "(" + " | ".join(reversed(found)) + ")" if found else "0"


def _made_sequence(emit: Expressions, e: x.Make, of: Type) -> str:
    assert isinstance(e.type, t.Seq)
    size = width(of)
    parts = [_moved(emit, a, of, i * size) for i, a in enumerate(e.args)]
    return "(" + " | ".join([str(len(e.args) << length_shift(e.type)), *parts]) + ")"


def _matters(part: x.Expr, place: Type) -> bool:
    """Is a part of a packed value to be written: has it bits, or may it have no value?"""
    return bool(width(place)) or not certain(part)


# ---------------------------------------------------------------- ops
# Operators in Python: a template for each, or a function where the types matter.
#
# `{0}` and `{1}` are the arguments' registers. Registers of truth values are 0 or 1 (or `False` and
# `True`, which are the same numbers).

Row: TypeAlias = "str | Callable[[Expressions, Apply], str]"


def _all(emit: Expressions, e: Apply) -> str:
    assert isinstance(e.type, t.Set)
    return str((1 << (t.size(e.type.of) or 0)) - 1)


def _range(emit: Expressions, e: Apply) -> str:
    """The bits from one number to another; none if the first is the greater."""
    assert isinstance(e.type, t.Set)
    first, last = (emit.value(arg) for arg in e.args)
    return f"interval({first}, {last}, {low(e.type.of)})"


def _subsets(emit: Expressions, e: Apply) -> str:
    return f"set_of(subsets({emit.value(e.args[0])}))"


def _in(emit: Expressions, e: Apply) -> str:
    element, whole = e.args
    assert isinstance(whole.type, t.Set)
    return f"({emit.value(whole)} >> {emit.rank(element, whole.type.of)} & 1)"


def _majority(emit: Expressions, e: Apply) -> str:
    return f"(({emit.value(e.args[0])}).bit_count() // 2 + 1)"


def _put(emit: Expressions, e: Apply) -> str:
    mapped, key, value = e.args
    assert isinstance(mapped.type, t.Map)
    if not t.fixed(mapped.type):
        return f"put({emit.value(mapped)}, {emit.rank(key, mapped.type.key)}, {emit.value(value)})"
    shift = emit.entry_shift(mapped.type, key)
    cleared = f"{emit.value(mapped)} & ~({mask(mapped.type.value)} << {shift})"
    return f"({cleared} | {emit.code(value, mapped.type.value)} << {shift})"


def _boxed(emit: Expressions, e: Apply) -> str:
    """The plain meaning: elements of a tuple are registers, which is all that it needs to know."""
    name = emit.pool.name(f"op_{e.op.name.lower()}", OPS[e.op].evaluate)
    return f"{name}({', '.join(emit.value(a) for a in e.args)})"


def _sequence(packed: Callable[[Expressions, Apply], str]) -> Row:
    """A row for sequences: `packed` for bounded ones, else tuples."""
    return lambda emit, e: packed(emit, e) if t.fixed(_sequence_type(e)) else _boxed(emit, e)


def _sequence_type(e: Apply) -> t.Seq:
    return next(a.type for a in e.args if isinstance(a.type, t.Seq))


def _shape(e: Apply) -> tuple[int, int]:
    """How many bits from the right a sequence's length is, and how wide an element."""
    of = _sequence_type(e)
    return length_shift(of), width(of.of)


def _len(emit: Expressions, e: Apply) -> str:
    of = e.args[0].type
    if not t.fixed(of):
        return f"len({emit.value(e.args[0])})"
    length, _ = _shape(e)
    return f"({emit.value(e.args[0])} >> {length})"


def _raised(text: str, of: t.Type) -> str:
    return f"({text} + {low(of)})" if low(of) else text


def _at(emit: Expressions, e: Apply) -> str:
    length, size = _shape(e)
    sequence, place = emit.value(e.args[0]), emit.value(e.args[1])
    found = f"seq_at({sequence}, {place}, {length}, {size}, {mask(e.type)})"
    return _raised(found, e.type)


def _first(emit: Expressions, e: Apply) -> str:
    length, size = _shape(e)
    found = f"seq_at({emit.value(e.args[0])}, 0, {length}, {size}, {mask(e.type)})"
    return _raised(found, e.type)


def _last(emit: Expressions, e: Apply) -> str:
    length, size = _shape(e)
    found = f"seq_last({emit.value(e.args[0])}, {length}, {size}, {mask(e.type)})"
    return _raised(found, e.type)


def _concat(emit: Expressions, e: Apply) -> str:
    first, second = e.args
    if not t.fixed(e.type):
        parts = (boxed_sequence(emit, first), boxed_sequence(emit, second))
        return f"({parts[0]} + {parts[1]})"
    assert isinstance(e.type, t.Seq)
    assert isinstance(first.type, t.Seq)
    assert isinstance(second.type, t.Seq)
    shifts = (length_shift(first.type), length_shift(second.type), length_shift(e.type))
    return (
        f"seq_concat({emit.value(first)}, {shifts[0]}, {emit.value(second)}, {shifts[1]},"
        f" {width(e.type.of)}, {shifts[2]})"
    )


def _slice(emit: Expressions, e: Apply) -> str:
    length, size = _shape(e)
    sequence, first, last = (emit.value(a) for a in e.args)
    return f"seq_slice({sequence}, {first}, {last}, {length}, {size})"


def _reverse(emit: Expressions, e: Apply) -> str:
    length, size = _shape(e)
    return f"seq_reverse({emit.value(e.args[0])}, {length}, {size})"


def _element(e: Apply) -> t.Type:
    assert isinstance(e.type, t.Seq)
    return e.type.of


def _insert(emit: Expressions, e: Apply) -> str:
    length, size = _shape(e)
    sequence, place = emit.value(e.args[0]), emit.value(e.args[1])
    return f"seq_insert({sequence}, {place}, {emit.code(e.args[2], _element(e))}, {length}, {size})"


def _remove(emit: Expressions, e: Apply) -> str:
    length, size = _shape(e)
    return f"seq_remove({emit.value(e.args[0])}, {emit.value(e.args[1])}, {length}, {size})"


def _replace(emit: Expressions, e: Apply) -> str:
    length, size = _shape(e)
    sequence, place = emit.value(e.args[0]), emit.value(e.args[1])
    return (
        f"seq_replace({sequence}, {place}, {emit.code(e.args[2], _element(e))}, {length}, {size})"
    )


def _contains(emit: Expressions, e: Apply) -> str:
    return f"({emit.value(e.args[0])} in {emit.items(e.args[1])})"


def _bag_remove(emit: Expressions, e: Apply) -> str:
    name = emit.pool.name("op_bag_remove", OPS[Op.BAG_REMOVE].evaluate)
    return f"{name}({emit.value(e.args[0])}, {emit.value(e.args[1])})"


#: `AND`, `OR`, `NOT` and `IMPLIES` are tests: see `Expressions.test`.
PYTHON: dict[Op, Row] = {
    Op.ADD: "({0} + {1})",
    Op.SUB: "({0} - {1})",
    Op.MUL: "({0} * {1})",
    Op.DIV: "divide({0}, {1})",
    Op.MOD: "remainder({0}, {1})",
    Op.NEG: "(-{0})",
    Op.LEAST: "min({0}, {1})",
    Op.GREATEST: "max({0}, {1})",
    Op.EQ: "({0} == {1})",
    Op.NE: "({0} != {1})",
    Op.LT: "({0} < {1})",
    Op.LE: "({0} <= {1})",
    Op.GT: "({0} > {1})",
    Op.GE: "({0} >= {1})",
    Op.IFF: "({0} == {1})",
    Op.ALL: _all,
    Op.RANGE: _range,
    Op.SUBSETS: _subsets,
    Op.IN: _in,
    Op.UNION: "({0} | {1})",
    Op.INTERSECT: "({0} & {1})",
    Op.MINUS: "({0} & ~{1})",
    Op.SUBSET: "(not {0} & ~{1})",
    Op.COUNT: "({0}).bit_count()",
    Op.MAJORITY: _majority,
    Op.PUT: _put,
    Op.LEN: _len,
    Op.FIRST: _sequence(_first),
    Op.LAST: _sequence(_last),
    Op.AT: _sequence(_at),
    Op.CONCAT: _concat,
    Op.SLICE: _sequence(_slice),
    Op.INSERT: _sequence(_insert),
    Op.REMOVE: _sequence(_remove),
    Op.REPLACE: _sequence(_replace),
    Op.REVERSE: _sequence(_reverse),
    Op.CONTAINS: _contains,
    Op.BAG_LEN: "len({0})",
    Op.BAG_ADD: "add({0}, {1})",
    Op.BAG_REMOVE: _bag_remove,
    Op.BAG_HAS: "({0} in {1})",
    Op.BAG_DISTINCT: "tuple(dict.fromkeys({0}))",
    Op.INDEX: "{0}",
    Op.NODE_AT: lambda emit, e: emit.value(e.args[1]),
}


# ---------------------------------------------------------------- conversion
# A value of one type as a value of another.


def convert(emit: Expressions, e: x.Convert) -> str:
    """The register of a value of another type; a range error if that type has it not."""
    value, source, to = e.of, e.of.type, e.type
    match source, to:
        case t.Int(), t.Int(least, most):
            text = emit.value(value)
            if not emit.may_name:
                return f"within({text}, {least}, {most})"
            v = emit.temporary()
            inside = f"{least} <= ({v} := {text}) <= {most}"
            return f"({v} if {inside} else outside({v}, {least}, {most}))"
        case t.Role(), t.NodeId():
            return f"({emit.value(value)} + {source.first})" if source.first else emit.value(value)
        case t.NodeId(), t.Role(name, size, first):
            return emit.named(
                emit.value(value),
                lambda v: (
                    f"({v} - {first} if {first} <= {v} < {first + size} else not_a('{escape_python(name)}'))"
                ),
            )
        case (t.Seq(of), t.Seq(to_of, bound)) if of == to_of:
            return _resized(emit, value, source, to, bound)
        case (t.Bag(of), t.Bag(to_of, bound)) if of == to_of:
            return emit.value(value) if bound is None else f"bounded({emit.value(value)}, {bound})"
        case _:
            return f"{_converter(emit, source, to)}[{emit.value(value)}]"


def _resized(emit: Expressions, value: x.Expr, source: t.Seq, to: t.Seq, bound: int | None) -> str:
    if not t.fixed(source) or not t.fixed(to):
        text = boxed_sequence(emit, value)
        if t.fixed(to):
            items = f"bounded({text}, {bound})"
            codes = f"[v - {low(to.of)} for v in {items}]" if low(to.of) else items
            return f"seq_of({codes}, {length_shift(to)}, {width(to.of)})"
        return text if bound is None else f"bounded({text}, {bound})"
    shifts = length_shift(source), length_shift(to)
    return f"seq_resized({emit.value(value)}, {shifts[0]}, {bound}, {shifts[1]})"


def _converter(emit: Expressions, source: Type, to: Type) -> str:
    def convert(register: object) -> object:
        return encode(to, convert_value(decode(source, register), source, to))  # type: ignore[arg-type]

    return emit.pool.name("as", runtime.Memo(convert), ("as", source, to))


def boxed_sequence(emit: Expressions, e: x.Expr) -> str:
    """A sequence as a tuple of registers."""
    assert isinstance(e.type, t.Seq)
    if not t.fixed(e.type):
        return emit.value(e)
    return f"tuple({emit.items(e)})"
