"""Writes each kind of expression as Python, or hands it to the module for that kind."""

from __future__ import annotations

from typing import assert_never

from dsmc.backends.codec import encode, slots, tag_shift, width
from dsmc.backends.python import conditions, conversion, folds, making
from dsmc.backends.python.access import Access
from dsmc.backends.python.expressions import Expressions
from dsmc.backends.python.ops import PYTHON
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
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
                return making.make(self, e)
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
                return conversion.convert(self, e)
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
