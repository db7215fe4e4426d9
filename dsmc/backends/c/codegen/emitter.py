"""Writes each kind of expression as C, or hands it to the module for that kind."""

from __future__ import annotations

from collections.abc import Callable
from typing import assert_never

from dsmc.backends.c.codegen import conversion, loops, making
from dsmc.backends.c.codegen.expressions import Expressions
from dsmc.backends.c.codegen.layout import Form, form, words
from dsmc.backends.c.codegen.loops import loop
from dsmc.backends.c.codegen.ops import C, add_rank, empty
from dsmc.backends.unroll import unrolled
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.signatures import WIDEST, is_within_limit
from dsmc.ir.types import Type


class Emitter(Expressions):
    """The complete writer of expressions."""

    def value(self, e: x.Expr) -> str:
        """Return a C expression for a value, after writing any statements that it needs."""
        match e:
            case x.Lit(value, type):
                return self.literal(type, value)
            case x.Local(name):
                return self.locals[name]
            case x.Global():
                return self._global(e)
            case x.Apply(Op.GET):
                return self._get(e)
            case x.Apply(Op.AND | Op.OR | Op.IMPLIES | Op.NOT):
                return f"(u64){self.test(e)}"
            case x.Apply(op, args):
                translation = C[op]  # a template, or a function that writes the code
                if isinstance(translation, str):
                    return translation.format(*map(self.value, args))
                return translation(self, e)
            case x.Make():
                return making.make(self, e)
            case x.Field():
                return self._field(e)
            case x.IsCase(of, case):
                return f"(u64)({self._tag(of)} == {case})"
            case x.Cond():
                return self._cond(e)
            case x.Let(name, value, body):
                self.let(name, value)
                return self.value(body)
            case x.Fold():
                return fold(self, e)
            case x.Call():
                return self._call(e)
            case x.Observe():
                return self._observe(e)
            case x.Convert():
                return conversion.convert(self, e)
            case _:
                assert_never(e)

    def test(self, e: x.Expr) -> str:
        """Return a C condition that is true exactly if a Boolean expression is."""
        match e:
            case x.Lit(value):
                return "1" if value else "0"
            case x.Apply(Op.AND, (left, right)):
                return self._lazy(left, right, "&&", known=left)
            case x.Apply(Op.OR, (left, right)):
                return self._lazy(left, right, "||", known=None)
            case x.Apply(Op.IMPLIES, (left, right)):
                return self._lazy(left, right, "implies", known=left)
            case x.Apply(Op.NOT, (inner,)):
                return f"!{self.test(inner)}"
            case x.Fold(x.Quantifier.FORALL | x.Quantifier.EXISTS):
                return quantified(self, e)
            case x.Let(name, value, body):
                self.let(name, value)
                return self.test(body)
            case x.IsCase(of, case):
                return f"({self._tag(of)} == {case})"
            case _:
                return self.value(e)

    def loop(
        self, domain: x.Expr, name: str, body: Callable[[], None], *, distinct: bool = False
    ) -> None:
        """Write code for each element of a domain."""
        with self.scope():
            loops.loop(self, domain, name, body, distinct=distinct)


# ---------------------------------------------------------------- folds
# What quantifiers and comprehensions make of the values that they go through.


def fold(emit: Expressions, e: x.Fold) -> str:
    """The register of a fold."""
    match e.quantifier:
        case x.Quantifier.FORALL | x.Quantifier.EXISTS:
            return f"(u64){quantified(emit, e)}"
        case x.Quantifier.THE | x.Quantifier.CHOOSE:
            return _one(emit, e)
        case x.Quantifier.SUM:
            return _sum(emit, e)
        case x.Quantifier.MIN | x.Quantifier.MAX:
            return _extreme(emit, e)
        case x.Quantifier.SET:
            return _set(emit, e)
        case x.Quantifier.SEQ | x.Quantifier.BAG | x.Quantifier.MAP:
            return _collected(emit, e)


def _each(emit: Expressions, e: x.Fold, body: Callable[[], None]) -> None:
    """Code for each choice of the binders' values."""

    def nested(binders: tuple[x.Binder, ...]) -> None:
        if not binders:
            body()
            return
        binder, rest = binders[0], binders[1:]

        def inner() -> None:
            if binder.where != x.TRUE:
                emit.w.line(f"if (!{emit.test(binder.where)}) continue;")
            nested(rest)

        loop(emit, binder.domain, binder.name, inner)

    nested(e.binders)


def quantified(emit: Expressions, e: x.Fold) -> str:
    """`forall` or `exists` as a test."""
    short = unrolled(e)
    if short is not None:
        return emit.test(short)
    every = e.quantifier is x.Quantifier.FORALL
    found, done = emit.w.name("t"), emit.w.name("done")
    emit.w.line(f"int {found} = {int(every)};")

    def body() -> None:
        test = emit.test(e.body)
        with emit.w.block(f"if ({'!' if every else ''}{test})"):
            emit.w.line(f"{found} = {int(not every)};")
            emit.w.line(f"goto {done};")

    _each(emit, e, body)
    emit.w.line(f"goto {done};")
    emit.w.line(f"{done}:;")
    return found


def _one(emit: Expressions, e: x.Fold) -> str:
    binder = e.binders[0]
    name, found, done = emit.room(e.type), emit.w.name("found"), emit.w.name("done")
    emit.w.line(f"int {found} = 0;")
    only = e.quantifier is x.Quantifier.THE

    def body() -> None:
        emit.w.line(f"if (!{emit.test(e.body)}) continue;")
        value = emit.locals[binder.name]
        if only:
            emit.fail_if(f"{found} && !{emit.equal(name, value, e.type)}")
        emit.keep(name, e.type, value)
        emit.w.line(f"{found} = 1;")
        if not only:
            emit.w.line(f"goto {done};")

    _each(emit, e, body)
    emit.w.line(f"goto {done};")
    emit.w.line(f"{done}:;")
    emit.fail_if(f"!{found}")
    return name


def _sum(emit: Expressions, e: x.Fold) -> str:
    if isinstance(e.type, t.Int) and not is_within_limit(e.type):
        return _saturating_sum(emit, e)
    name = emit.w.name("t")
    emit.w.line(f"i64 {name} = 0;")
    _each(emit, e, lambda: emit.w.line(f"{name} += {emit.value(e.body)};"))
    return name


def _saturating_sum(emit: Expressions, e: x.Fold) -> str:
    """Return the sum, or another number beyond ±2^62 if it is. The halves of the words are added apart."""
    high, low = emit.w.name("high"), emit.w.name("low")
    emit.w.line(f"i64 {high} = 0, {low} = 0;")

    def body() -> None:
        value = emit.w.number("i64", emit.value(e.body))
        emit.w.line(f"{low} += {value} & 0xffffffffll;")
        emit.w.line(f"{high} += ({value} >> 32) + ({low} >> 32);")
        emit.w.line(f"{low} &= 0xffffffffll;")

    _each(emit, e, body)
    most = (WIDEST.high >> 32) + 1
    clamped = f"({high} < -{most} ? -{most} : {high} > {most} ? {most} : {high})"
    return f"({clamped} * {1 << 32}ll + {low})"


def _extreme(emit: Expressions, e: x.Fold) -> str:
    name, found = emit.w.name("t"), emit.w.name("found")
    emit.w.line(f"i64 {name} = 0;")
    emit.w.line(f"int {found} = 0;")
    sign = "<" if e.quantifier is x.Quantifier.MIN else ">"

    def body() -> None:
        value = emit.held(emit.value(e.body), e.body.type)
        emit.w.line(f"if (!{found} || {value} {sign} {name}) {name} = {value};")
        emit.w.line(f"{found} = 1;")

    _each(emit, e, body)
    emit.fail_if(f"!{found}")
    return name


def _set(emit: Expressions, e: x.Fold) -> str:
    assert isinstance(e.type, t.Set)
    of = e.type.of
    name = empty(emit, e.type)
    _each(emit, e, lambda: add_rank(emit, name, e.type, emit.rank(e.body, of)))
    return name


def _collected(emit: Expressions, e: x.Fold) -> str:
    """Collect the elements in a box; then make of it what it shall be."""
    of = conversion.element_of(e.type)
    match e:
        case x.Fold(_, (binder,), x.Local(element), t.Bag() | t.Seq()) if (
            element == binder.name
            and binder.domain.type == e.type
            and (form(e.type), form(of)) == (Form.BOX, Form.WORD)
        ):
            return _filter(emit, binder, of)
    name = emit.w.name("t")
    emit.w.line(f"box *{name} = box_new(c, 4, {words(of)});")

    def body() -> None:
        item = emit.stored(emit.value(e.body), of)
        emit.w.line(f"{name} = box_push(c, {name}, {item}, {words(of)});")

    _each(emit, e, body)
    return _made(emit, name, of, e.type)


def _filter(emit: Expressions, binder: x.Binder, of: Type) -> str:
    """Select one-word elements of a box. The result needs neither growing nor sorting."""
    whole = emit.held(emit.value(binder.domain), binder.domain.type)
    kept, at = emit.w.number("box *", f"box_new(c, {whole}->count, 1)"), emit.w.name("i")
    with emit.w.block(f"for (u32 {at} = 0; {at} < {whole}->count; {at}++)"), emit.scope():
        emit.w.line("CANCEL_POINT(c);")
        emit.declare(emit.bind(binder.name), of, emit.item(whole, at, of))
        emit.w.line(f"{kept}->item[{kept}->count] = {whole}->item[{at}];")
        emit.w.line(f"{kept}->count += !!{emit.test(binder.where)};")
    return kept


def _made(emit: Expressions, name: str, of: Type, type: Type) -> str:
    match type:
        case t.Bag(_, bound):
            if bound is not None:
                emit.fail_if(f"{name}->count > {bound}")
            return f"bag_of(c, {name}, {emit.pool.shape(type)})"
        case t.Map() | t.Seq() if t.fixed(type):
            return conversion.copied(emit, name, of, type)
        case _:
            return name
