"""Integer expressions as functions of one variable `v`, and the values of `v` at which they cross a limit."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple, TypeAlias

from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import OPS, Op
from dsmc.ir.width import is_wide_integer

ZERO = x.number(0)
ONE = x.number(1)
_MINUS_ONE = x.number(-1)


class NotLinearError(Exception):
    """An expression depends on the variable in a way for which no test points are known."""


class Quotient(NamedTuple):
    """`(factor * v + offset) div divisor`. The divisor is positive, and no expression mentions `v`."""

    factor: x.Expr
    offset: x.Expr
    divisor: int = 1


class Remainder(NamedTuple):
    """`sign * ((direction * v + offset) mod modulus) + shift`. The sign and the direction are 1 or -1."""

    direction: int
    offset: x.Expr
    modulus: int
    sign: int = 1
    shift: x.Expr = ZERO


Term: TypeAlias = Quotient | Remainder


class Point(NamedTuple):
    """A value of `v`. With a `period` above 0, it also stands for all values that are congruent to it."""

    value: x.Expr
    period: int = 0


def calculate(op: Op, left: x.Expr, right: x.Expr) -> x.Expr:
    """Apply an operator on integers, and fold constants. A divisor must not be zero."""
    match op, left, right:
        case _, x.Lit(first), x.Lit(second):
            return x.number(OPS[op].evaluate(first, second))
        case (Op.ADD | Op.SUB, _, x.Lit(0)) | (Op.MUL | Op.DIV, _, x.Lit(1)):
            return left
        case (Op.ADD, x.Lit(0), _) | (Op.MUL, x.Lit(1), _):
            return right
        case (Op.MUL, x.Lit(0), _) | (Op.MUL, _, x.Lit(0)):
            return ZERO
    return x.apply_typed(op, left, right)


def clamp(value: x.Expr, of: t.Int) -> x.Expr:
    """Return the integer of a type that is nearest to a value."""
    above = calculate(Op.GREATEST, value, x.number(of.low))
    return x.Convert(calculate(Op.LEAST, above, x.number(of.high)), of)


def _negate(e: x.Expr) -> x.Expr:
    return calculate(Op.SUB, ZERO, e)


def _get_constant(term: Term) -> x.Expr | None:
    """Return the value of a term that does not depend on `v`."""
    if isinstance(term, Quotient) and term.factor == ZERO:
        return calculate(Op.DIV, term.offset, x.number(term.divisor))
    return None


def negate(term: Term) -> Term:
    """Return `-term`."""
    if isinstance(term, Remainder):
        return term._replace(sign=-term.sign, shift=_negate(term.shift))
    offset = calculate(Op.SUB, x.number(term.divisor - 1), term.offset)
    return Quotient(_negate(term.factor), offset, term.divisor)


def add(left: Term, right: Term) -> Term:
    """Return `left + right`. Raises `NotLinearError`."""
    for term, other in ((left, right), (right, left)):
        if isinstance(term, Remainder):
            if (constant := _get_constant(other)) is not None:
                return term._replace(shift=calculate(Op.ADD, term.shift, constant))
        elif isinstance(other, Quotient) and other.divisor == 1:
            scale = x.number(term.divisor)
            factor = calculate(Op.ADD, term.factor, calculate(Op.MUL, other.factor, scale))
            offset = calculate(Op.ADD, term.offset, calculate(Op.MUL, other.offset, scale))
            return Quotient(factor, offset, term.divisor)
    raise NotLinearError


def multiply(left: Term, right: Term) -> Term:
    """Return `left * right`. A factor must have few values, since solving divides by it."""
    for term, other in ((left, right), (right, left)):
        scale = _get_constant(other)
        if scale is None or not isinstance(term, Quotient) or term.divisor != 1:
            continue
        factor = calculate(Op.MUL, term.factor, scale)
        if not is_wide_integer(factor.type):
            return Quotient(factor, calculate(Op.MUL, term.offset, scale))
    raise NotLinearError


def divide(op: Op, left: Term, right: Term) -> Term:
    """Return `left div right` or `left mod right`, for a constant divisor. Raises `NotLinearError`."""
    divisor = _get_constant(right)
    if not isinstance(divisor, x.Lit) or not divisor.value:
        raise NotLinearError
    if divisor.value < 0:
        result = divide(op, negate(left), negate(right))
        return result if op is Op.DIV else negate(result)
    if (constant := _get_constant(left)) is not None:
        return Quotient(ZERO, calculate(op, constant, divisor))
    if isinstance(left, Quotient) and op is Op.DIV:
        return left._replace(divisor=left.divisor * divisor.value)
    if isinstance(left, Quotient) and left.divisor == 1 and left.factor in (ONE, _MINUS_ONE):
        return Remainder(1 if left.factor == ONE else -1, left.offset, divisor.value)
    raise NotLinearError


def find_crossings(term: Term, limit: int) -> Iterator[Point]:
    """Yield each `v` for which `term >= limit` may have another truth value than for `v - 1`."""
    if isinstance(term, Remainder):
        yield from _find_periodic_crossings(term, limit)
        return

    # The comparison is `factor * v + excess >= 0`.
    excess = calculate(Op.SUB, term.offset, x.number(limit * term.divisor))
    assert isinstance(term.factor.type, t.Int)
    if term.factor.type.high > 0:
        yield Point(_negate(calculate(Op.DIV, excess, calculate(Op.GREATEST, term.factor, ONE))))
    if term.factor.type.low < 0:
        magnitude = calculate(Op.GREATEST, _negate(term.factor), ONE)
        yield Point(calculate(Op.ADD, calculate(Op.DIV, excess, magnitude), ONE))


def _find_periodic_crossings(term: Remainder, limit: int) -> Iterator[Point]:
    """Yield the points at which a remainder wraps around, and those at which it passes the limit."""
    threshold = calculate(Op.SUB, x.number(limit), term.shift)
    if term.sign < 0:  # `-r >= n` changes where `r >= 1 - n` does
        threshold = calculate(Op.SUB, ONE, threshold)

    for remainder in (ZERO, threshold):
        value = calculate(Op.SUB, remainder, term.offset)
        if term.direction < 0:
            value = calculate(Op.SUB, ONE, value)
        yield Point(value, period=term.modulus)
