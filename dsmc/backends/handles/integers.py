"""Converts between plain integers and handles, and calculates with handles.

Example: to store a held `0..2000` in a variable of `0..1000`, `check_high` forks, and the path with a value
above 1000 has a range error. For a variable of `0..3`, `settle_term` then also forks on each remaining value.

Terms are unbounded integers. So nothing overflows, and only conversions need to check a range.
"""

from __future__ import annotations

import functools
from collections.abc import Sequence

from dsmc.backends.handles.interface import (
    COMMON_OPERATIONS,
    HANDLE,
    LOW,
    SMALL,
    Operation,
    Primitive,
)
from dsmc.backends.handles.values import Builder, get_element_type, hold_type, is_held
from dsmc.backends.symbolic import operations as run
from dsmc.backends.symbolic.paths import Explorer, Number
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.signatures import is_within_limit
from dsmc.ir.types import Type, Value
from dsmc.ir.width import has_wide_integer, is_wide_integer

ZERO = x.Lit(0, HANDLE)
_BINARY = {
    Op.ADD: Primitive.ADD_TERMS,
    Op.SUB: Primitive.SUBTRACT_TERMS,
    Op.LEAST: Primitive.TAKE_LEAST,
    Op.GREATEST: Primitive.TAKE_GREATEST,
}


@functools.cache
def is_too_large(of: Type) -> bool:
    """Return whether a type has integers that C can only hold as handles."""
    return any(isinstance(part, t.Int) and not is_within_limit(part) for part in t.inside(of))


class Integers(Builder):
    """Builds the code for integers. Each type that a method is given is a type of the spec.

    A factor or divisor with at most `few` values forks, as in the symbolic engine.
    """

    def __init__(self, narrow: int, few: int) -> None:
        super().__init__(narrow)
        self._few = few
        #: What Python executes for C, by number.
        self.operations: list[Operation] = list(COMMON_OPERATIONS.values())
        #: Whether some operation may multiply unknowns.
        self.may_be_nonlinear = False

    def _add_operation(self, operation: Operation) -> x.Expr:
        self.operations.append(operation)
        return x.number(len(self.operations) - 1)

    def hold_type(self, of: Type) -> Type:
        """Return the type of the held values of a type."""
        return hold_type(of, self.narrow)

    # ------------------------------------------------------------ plain and held values

    def hold_integer(self, value: x.Expr) -> x.Expr:
        """Return the handle of an integer, also of a narrow one."""
        of = value.type
        assert isinstance(of, t.Int)
        if is_held(of):
            return value
        if not isinstance(value, x.Lit):
            return Primitive.HOLD_INTEGER.call(value)

        number: int = value.value
        if LOW <= number < SMALL:
            return x.Lit(number, HANDLE)
        if is_within_limit(t.Int(number, number)):
            return Primitive.HOLD_INTEGER.call(x.number(number))
        constant = self._add_operation(lambda *_: number)  # only Python can represent it
        return Primitive.APPLY_OPERATION.call(constant, ZERO, ZERO)

    def hold(self, value: x.Expr, of: Type) -> x.Expr:
        """Return a value for a held place of some type. It is plain if that has no wide integer."""
        if not has_wide_integer(of, self.narrow):
            return self.release(value, of)
        if isinstance(of, t.Int):
            return self.hold_integer(value)
        if is_held(value.type):
            return value
        if isinstance(value, x.Lit):
            return self._hold_literal(value.value, of)
        if isinstance(value, x.Make):
            return self.make(value, value.args)
        return self.map_integers(
            value, of, of, self.hold_type(of), lambda e, *_: self.hold_integer(e)
        )

    def _hold_literal(self, value: Value, of: Type) -> x.Expr:
        if isinstance(of, t.VARIANTS):
            case, *fields = value
            parts = map(x.Lit, fields, t.field_types(of, case))
            return self.make(x.Make(of, (), case), list(parts))
        return self.make(x.Make(of, ()), [x.Lit(part, get_element_type(of)) for part in value])

    def make(self, e: x.Make, parts: Sequence[x.Expr]) -> x.Expr:
        """Return a held value of the type and case of `e`, from its rewritten parts."""
        if isinstance(e.type, t.VARIANTS):
            types = t.field_types(e.type, e.case)
        else:
            types = (get_element_type(e.type),) * len(parts)
        return x.Make(self.hold_type(e.type), tuple(map(self.hold, parts, types)), e.case)

    def release(self, value: x.Expr, of: Type) -> x.Expr:
        """Return a plain value. It forks on each value of a term."""
        if not is_held(value.type):
            return value
        if isinstance(of, t.Int):
            return Primitive.SETTLE_TERM.call(value, x.number(of.low), x.number(of.high), of=of)
        return self.map_integers(value, of, of, of, lambda e, own, _: self.release(e, own))

    def convert(self, value: x.Expr, source: Type, target: Type) -> x.Expr:
        """Return a held value as one of another type. It is a range error if that lacks it."""
        made = self.hold_type(target)
        if value.type == made and _widens(source, target):
            return value
        return self.map_integers(value, source, target, made, self._convert_integer)

    def _convert_integer(self, value: x.Expr, source: t.Int, target: t.Int) -> x.Expr:
        value = self.hold_integer(value)
        if source.low < target.low:
            value = Primitive.CHECK_LOW.call(value, self.hold_integer(x.number(target.low)))
        if source.high > target.high:
            value = Primitive.CHECK_HIGH.call(value, self.hold_integer(x.number(target.high)))
        return self.fit(value, target)

    def fit(self, handle: x.Expr, of: Type) -> x.Expr:
        """Return a calculated handle as a value of its type, which may be too narrow to hold one."""
        return handle if is_wide_integer(of, self.narrow) else self.release(handle, of)

    # ------------------------------------------------------------ operators

    def calculate(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        """Return the result of an arithmetic operator, given its rewritten operands."""
        handles = list(map(self.hold_integer, args))
        if e.op is Op.NEG:
            result = Primitive.SUBTRACT_TERMS.call(ZERO, *handles)
        elif e.op is Op.MUL:
            self.may_be_nonlinear |= all(is_held(arg.type) for arg in args)
            product = self._add_operation(functools.partial(self._multiply, e))
            result = Primitive.MULTIPLY_TERMS.call(product, *handles)
        elif e.op in (Op.DIV, Op.MOD):
            self.may_be_nonlinear |= is_held(args[1].type)
            division = self._add_operation(functools.partial(self._divide, e))
            result = Primitive.DIVIDE_TERMS.call(division, x.number(int(e.op is Op.MOD)), *handles)
        else:
            result = _BINARY[e.op].call(*handles)
        return self.fit(result, e.type)

    def _multiply(self, e: x.Apply, _: Explorer, a: Number, b: Number) -> Number:
        narrower, wider = run.sort_factors(e, a, b)
        return run.multiply(narrower, wider, self._few, e.span)

    def _divide(self, e: x.Apply, _: Explorer, a: Number, b: Number) -> Number:
        of = e.args[0].type
        assert isinstance(of, t.Int)
        quotient, remainder = run.divide(a, b, of, self._few, e.span)
        return remainder if e.op is Op.MOD else quotient

    def compare(self, op: Op, left: x.Expr, right: x.Expr) -> x.Expr:
        """Return the test `<`, `<=`, `>` or `>=` on two rewritten integers."""
        if not any(is_held(of) or is_too_large(of) for of in (left.type, right.type)):
            return x.Apply(op, (left, right), t.BOOL)

        # Handles have only `<=`. For example, `a < b` is `not b <= a`.
        if op in (Op.LT, Op.GE):
            left, right = right, left
        test = Primitive.IS_AT_MOST.call(
            self.hold_integer(left), self.hold_integer(right), of=t.BOOL
        )
        return x.negation(test) if op in (Op.LT, Op.GT) else test


def _widens(source: Type, target: Type) -> bool:
    """Return whether each range in a type is part of the one in its place in another of the same form."""
    for old, new in zip(t.inside(source), t.inside(target), strict=True):
        match old, new:
            case t.Int(low, high), t.Int(new_low, new_high) if low < new_low or high > new_high:
                return False
    return True
