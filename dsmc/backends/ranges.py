"""Where the range of a parameter or of a `pick` ends, by what is asked of it afterwards."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterator

from dsmc.backends.gathered import gathered
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.connectives import alternatives, conjuncts
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import Op
from dsmc.ir.signatures import WIDEST, fits_word
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Param
from dsmc.ir.total import Facts, Functions, total

#: The same comparison with its sides exchanged.
_TURNED = {Op.EQ: Op.EQ, Op.LT: Op.GT, Op.GT: Op.LT, Op.LE: Op.GE, Op.GE: Op.LE}
_OPPOSITE = {Op.NE: Op.EQ, Op.LT: Op.GE, Op.GT: Op.LE, Op.LE: Op.GT, Op.GE: Op.LT}
#: What says how much something is at least, and how much at most.
_LEAST, _MOST = (Op.EQ, Op.GE, Op.GT), (Op.EQ, Op.LE, Op.LT)
#: A range is made of what so many alternatives say.
_SEVERAL = 8


class Range:
    """Where the range of a name ends, by the tests of it and of the names chosen after it, `later`;
    `facts` hold where the range is evaluated.
    """

    def __init__(
        self, tests: list[x.Expr], later: tuple[str, ...], functions: Functions, facts: Facts
    ) -> None:
        self._tests = tests
        self._later = later
        self._functions = functions
        self._facts = facts

    def narrowed(self, chosen: Param | s.Pick) -> x.Expr:
        """The values of the domain for which all tests may be true."""
        ends = ends_of(chosen.domain)
        if ends is None or not isinstance(chosen.type, t.Int):
            return self._known(chosen)
        first, last = ends
        for op, bound in dict.fromkeys(self._bounds(chosen.name)):
            if op in _LEAST:
                first = x.apply_typed(Op.GREATEST, first, _moved(bound, Op.ADD, op is Op.GT))
            if op in _MOST:
                last = x.apply_typed(Op.LEAST, last, _moved(bound, Op.SUB, op is Op.LT))
        if (first, last) == ends:
            return self._gathered(chosen)
        return x.Apply(Op.RANGE, (first, last), t.Set(chosen.type))

    def _known(self, chosen: Param | s.Pick) -> x.Expr:
        """The one value that it is equal to, of all of its type."""
        if chosen.domain == x.whole(chosen.type):
            for test in self._tests:
                for value in _equals(test, chosen.name):
                    if value.type == chosen.type and self._is_known(value, chosen.name):
                        return x.Make(t.Seq(chosen.type, 1), (value,))
        return self._gathered(chosen)

    def _gathered(self, chosen: Param | s.Pick) -> x.Expr:
        found = gathered(self._tests, chosen, lambda e: self._is_known(e, chosen.name))
        return chosen.domain if found is None else found

    def _bounds(self, name: str) -> Iterator[tuple[Op, x.Expr]]:
        """What the parameter is compared with, if that is known when its range is evaluated."""
        for test in (*self._tests, *self._implied()):
            yield from self._said(test, name)

    def _said(self, test: x.Expr, name: str) -> Iterator[tuple[Op, x.Expr]]:
        """What a test says of it. If it is one of several things, it is between the ends of all."""
        if name not in x.free_names(test):
            return
        several = list(itertools.islice(alternatives(test), _SEVERAL + 1))  # there may be thousands
        if len(several) > 1:
            each = [
                [b for part in conjuncts(one) for b in self._said(part, name)] for one in several
            ]
            yield from _around(each) if len(several) <= _SEVERAL else ()
            return
        for op, bound in _comparisons(test, name):
            if _fits(bound.type) and not _overflows(bound) and self._is_known(bound, name):
                yield op, bound

    def _is_known(self, e: x.Expr, name: str) -> bool:
        mentioned = x.free_names(e) & {*self._later, name}
        return not mentioned and total(e, self._functions, self._facts)

    def _implied(self) -> Iterator[x.Expr]:
        """Tests with what a later parameter is equal to in its place."""
        for later in self._later:
            equal = [e for c in self._tests for op, e in _comparisons(c, later) if op is Op.EQ]
            for test in self._tests:
                for value in equal:
                    yield from _with_side(test, later, value)


def _around(each: list[list[tuple[Op, x.Expr]]]) -> Iterator[tuple[Op, x.Expr]]:
    """Ends of a range that everything is in that is between some of each."""
    least = [[_moved(b, Op.ADD, op is Op.GT) for op, b in one if op in _LEAST] for one in each]
    most = [[_moved(b, Op.SUB, op is Op.LT) for op, b in one if op in _MOST] for one in each]
    if all(least):
        take_least = functools.partial(x.apply_typed, Op.LEAST)
        yield Op.GE, functools.reduce(take_least, (b[0] for b in least))
    if all(most):
        take_greatest = functools.partial(x.apply_typed, Op.GREATEST)
        yield Op.LE, functools.reduce(take_greatest, (b[0] for b in most))


def _fits(of: t.Type) -> bool:
    """May one be added?"""
    return isinstance(of, t.Int) and WIDEST.low < of.low and of.high < WIDEST.high


def _overflows(bound: x.Expr) -> bool:
    """Return whether solving a test has given an intermediate result that C cannot hold."""
    parts = x.find_all(bound, x.Apply)
    return not all(fits_word(part.type) for part in parts)


def has_overflowing_bound(test: x.Expr, name: str) -> bool:
    """Return whether a test gives a name a bound that only its intermediate results make unusable."""
    return any(_fits(bound.type) and _overflows(bound) for _, bound in _comparisons(test, name))


def _equals(test: x.Expr, name: str) -> Iterator[x.Expr]:
    """What a name is equal to."""
    match test:
        case x.Apply(Op.EQ, (x.Local(found), value)) if found == name:
            yield value
        case x.Apply(Op.EQ, (value, x.Local(found))) if found == name:
            yield value


def _with_side(test: x.Expr, name: str, value: x.Expr) -> Iterator[x.Expr]:
    """A comparison with a name of which one side is replaced."""
    match test:
        case x.Apply(op, (x.Local(found), other)) if found == name and op in _TURNED:
            yield x.Apply(op, (value, other), t.BOOL)
        case x.Apply(op, (other, x.Local(found))) if found == name and op in _TURNED:
            yield x.Apply(op, (other, value), t.BOOL)


def _comparisons(test: x.Expr, name: str) -> Iterator[tuple[Op, x.Expr]]:
    """What a name is compared with, and how, if it stands on one side among sums and differences."""
    match test:
        case x.Apply(Op.NOT, (x.Apply(op, sides),)) if op in _OPPOSITE:
            yield from _comparisons(x.Apply(_OPPOSITE[op], sides, t.BOOL), name)
        case x.Apply(op, (left, right)) if op in _TURNED and isinstance(left.type, t.Int):
            yield from _solved(left, op, right, name)
            yield from _solved(right, _TURNED[op], left, name)


def _solved(side: x.Expr, op: Op, other: x.Expr, name: str) -> Iterator[tuple[Op, x.Expr]]:
    """`side op other` for the name."""
    if name not in x.free_names(side):
        return
    match side:
        case x.Local():
            yield op, other
        case x.Apply(Op.ADD, (left, right)):
            yield from _solved(left, op, x.apply_typed(Op.SUB, other, right), name)
            yield from _solved(right, op, x.apply_typed(Op.SUB, other, left), name)
        case x.Apply(Op.SUB, (left, right)):
            yield from _solved(left, op, x.apply_typed(Op.ADD, other, right), name)
            yield from _solved(right, _TURNED[op], x.apply_typed(Op.SUB, left, other), name)
        case x.Apply(Op.MUL, (left, right)):
            for factor, of in ((left, right), (right, left)):
                for weaker, end in _divided(of, op, other, factor):
                    yield from _solved(of, weaker, end, name)


def _divided(of: x.Expr, op: Op, product: x.Expr, factor: x.Expr) -> Iterator[tuple[Op, x.Expr]]:
    """Between which ends something is, whose product with a factor `op` says. By 0, it may be anything."""
    assert isinstance(of.type, t.Int)
    assert isinstance(factor.type, t.Int)
    if factor.type.low < 0:
        return
    quotient = x.apply_typed(Op.DIV, product, x.apply_typed(Op.GREATEST, factor, x.number(1)))
    for way, ops, end in ((Op.GE, _LEAST, of.type.low), (Op.LE, _MOST, of.type.high)):
        if op in ops:
            yield way, _unless_zero(factor, quotient, x.number(end))


def _unless_zero(factor: x.Expr, quotient: x.Expr, end: x.Lit) -> x.Expr:
    assert isinstance(quotient.type, t.Int)
    assert isinstance(end.value, int)
    low, high = min(quotient.type.low, end.value), max(quotient.type.high, end.value)
    is_zero = x.equal(factor, x.number(0))
    return simplify(x.Cond(is_zero, end, quotient, t.Int(low, high)))


def _moved(bound: x.Expr, op: Op, strict: bool) -> x.Expr:
    return x.apply_typed(op, bound, x.number(1)) if strict else bound
