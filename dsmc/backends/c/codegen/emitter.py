"""Writes each kind of expression as C, or hands it to the module for that kind."""

from __future__ import annotations

from collections.abc import Callable
from typing import assert_never

from dsmc.backends.c.codegen import conversion, folds, loops, making
from dsmc.backends.c.codegen.expressions import Expressions
from dsmc.backends.c.codegen.ops import C
from dsmc.ir import expr as x
from dsmc.ir.ops import Op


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
                return folds.fold(self, e)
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
                return folds.quantified(self, e)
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
