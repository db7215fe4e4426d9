"""Computes for how many ticks a condition keeps its value.

A *wait* is the series of states in which the ticks of one delay step begin. No timer expires and no clock
stops within it, so each of them is a linear function of the time. A comparison of sums of them that has the
same outcome in the first and the last state therefore has that outcome throughout.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.access import find_called, looked_at
from dsmc.ir.build import apply, conj, get, implies
from dsmc.ir.names import DUE
from dsmc.ir.ops import Op
from dsmc.ir.total import fits, total

_ORDERS = (Op.LT, Op.LE, Op.GT, Op.GE)
_PARTS = (Op.GET, Op.AT, Op.FIRST, Op.LAST)


class UnsteadyError(Exception):
    """The analysis cannot tell when the value of some code changes."""


class Counter(Frozen):
    """A variable that ticks advance: a clock, or one that holds timers or messages with a delay bound."""

    is_clock: bool = False
    #: The variable that says which nodes are up, if it stands still at the others.
    up: x.Global | None = None


class _Part(NamedTuple):
    """A part of a counter that ticks may change, and the condition under which they do."""

    counter: Counter
    is_running: x.Expr = x.TRUE


class _Motion(NamedTuple):
    """If the `condition` holds, an integer is linear in a wait, and has the value `last` at its end."""

    condition: x.Expr
    last: x.Expr


class Steadiness:
    """Builds conditions on the length of a wait. `elapsed` is the time from its first to its last state."""

    def __init__(
        self,
        counters: Mapping[str, Counter],
        functions: Mapping[str, x.Function],
        elapsed: x.Expr,
        elements: Mapping[str, _Part] | None = None,
    ) -> None:
        self._counters, self._functions, self._elapsed = counters, functions, elapsed
        #: The local names that range over the messages of a channel.
        self._elements = elements or {}

    def reads_time(self, e: x.Expr) -> bool:
        """Return whether an expression mentions something that ticks advance."""
        is_global = not self._counters.keys().isdisjoint(looked_at((e,), self._functions))
        return is_global or not self._elements.keys().isdisjoint(x.find_usage(e).free)

    def keep(self, e: x.Expr) -> x.Expr:
        """Return a condition under which an expression has one value throughout a wait.

        It is true for a single tick, and defined where the expression is. Raises `UnsteadyError`.
        """
        if not self.reads_time(e):
            return x.TRUE
        match e := self._inline(e):
            case x.Apply(Op.AND | Op.IMPLIES, (left, right)):
                return conj(self.keep(left), restrict(left, self.keep(right)))
            case x.Apply(Op.OR, (left, right)):
                return conj(self.keep(left), restrict(x.negation(left), self.keep(right)))
            case x.Cond(test, yes, no):
                return self._branch(test, self.keep(yes), self.keep(no))
            case x.Apply(op, (left, right)) if op in (Op.EQ, Op.NE, *_ORDERS):
                return self._keep_comparison(op, left, right)
            case x.Fold():
                return self._keep_fold(e)
            case _ if self._locate(e):
                raise UnsteadyError
            case x.IsCase(of) | x.Field(of) | x.Apply(Op.LEN | Op.BAG_LEN, (of,)):
                return self._keep_shape(of)
        return conj(*map(self.keep, x.children(e)))

    def _inline(self, e: x.Expr) -> x.Expr:
        """A call of a recursive function stays, and is steady only if its arguments are."""
        match e:
            case x.Let(name, value, body):
                return self._inline(x.substitute(body, {name: value}))
            case x.Call(name, args) if not self._is_recursive(name):
                function = self._functions[name]
                values = dict(zip((name for name, _ in function.parameters), args, strict=True))
                return self._inline(x.substitute(function.body, values))
        return e

    def _is_recursive(self, name: str) -> bool:
        return name in find_called((self._functions[name].body,), self._functions)

    def _branch(self, test: x.Expr, yes: x.Expr, no: x.Expr) -> x.Expr:
        return conj(self.keep(test), restrict(test, yes), restrict(x.negation(test), no))

    def _locate(self, e: x.Expr) -> _Part | None:
        """Return what an expression is a part of, if it names a counter or a part of one that changes."""
        match e:
            case x.Global(name) if name in self._counters:
                return _Part(self._counters[name])
            case x.Local(name):
                return self._elements.get(name)
            case x.Apply(op, (whole, *keys)) if op in _PARTS and (part := self._locate(whole)):
                is_of_node = part.counter.up and isinstance(whole, x.Global)
                up = part.counter.up
                return part._replace(is_running=get(up, *keys)) if up and is_of_node else part
            case x.Field(whole) if _holds_time(e):
                return self._locate(whole)
        return None

    def _keep_shape(self, e: x.Expr) -> x.Expr:
        """Like `keep`, but the remaining times in a part of a counter may change."""
        if not self._locate(e):
            return self.keep(e)
        parts = x.children(e)
        return conj(*map(self._keep_shape, parts[:1]), *map(self.keep, parts[1:]))

    def _keep_fold(self, e: x.Fold) -> x.Expr:
        """The condition visits all elements, although the fold itself may stop before one that fails."""
        binder, *others = e.binders
        rest = x.Fold(e.quantifier, tuple(others), e.body, e.type) if others else e.body
        part, inner = self._locate(binder.domain), self
        if part:
            if e.quantifier in (x.Quantifier.THE, x.Quantifier.CHOOSE):
                raise UnsteadyError
            elements = {**self._elements, binder.name: part}
            inner = Steadiness(self._counters, self._functions, self._elapsed, elements)
        each = conj(inner.keep(binder.where), restrict(binder.where, inner.keep(rest)))
        if each != x.TRUE and not total(e, self._functions):
            raise UnsteadyError
        return conj(self._keep_shape(binder.domain), for_each(binder, each))

    def _keep_comparison(self, op: Op, left: x.Expr, right: x.Expr) -> x.Expr:
        for one, other in ((left, right), (right, left)):
            if (part := self._locate(one)) and not part.counter.is_clock and _is_at_rest(other):
                return self._keep_shape(one)
        if not isinstance(left.type, t.Int):
            return self._keep_equality(left, right)
        first, second = self._follow(left), self._follow(right)
        if (first.last, second.last) == (left, right):
            return conj(first.condition, second.condition)
        outcomes = (
            apply(Op.IFF, apply(one, left, right), apply(one, first.last, second.last))
            for one in ((op,) if op in _ORDERS else (Op.LE, Op.GE))
        )
        return conj(first.condition, second.condition, *outcomes)

    def _keep_equality(self, left: x.Expr, right: x.Expr) -> x.Expr:
        """Optional timers are equal if both are `none`, or if their numbers are equal."""
        if not (isinstance(left.type, t.Option) and (self._locate(left) or self._locate(right))):
            return conj(self.keep(left), self.keep(right))
        of = left.type.of
        numbers = (x.Field(side, 1, 0, of) for side in (left, right))
        return self.keep(conj(x.IsCase(left, 1), x.IsCase(right, 1), x.equal(*numbers)))

    def _follow(self, e: x.Expr) -> _Motion:
        """Describe an integer during a wait."""
        if not self.reads_time(e):
            return _Motion(x.TRUE, e)
        e = self._inline(e)
        if part := self._locate(e):
            return _Motion(self._keep_shape(e), self._advance(e, part))
        match e:
            case x.Cond(test, yes, no):
                first, second = self._follow(yes), self._follow(no)
                condition = self._branch(test, first.condition, second.condition)
                return _Motion(condition, x.Cond(test, first.last, second.last, e.type))
            case x.Convert(of) if fits(of.type, e.type):
                return self._follow(of)
            case x.Apply(op, args) if self._is_linear(e):
                parts = [self._follow(arg) for arg in args]
                is_extreme = op in (Op.LEAST, Op.GREATEST)
                order = self._keep_comparison(Op.LE, *args) if is_extreme else x.TRUE
                condition = conj(*(part.condition for part in parts), order)
                return _Motion(condition, x.Apply(op, tuple(one.last for one in parts), e.type))
        return _Motion(self.keep(e), e)

    def _is_linear(self, e: x.Apply) -> bool:
        if e.op is Op.MUL:
            return not all(map(self.reads_time, e.args))
        return e.op in (Op.ADD, Op.SUB, Op.NEG, Op.LEAST, Op.GREATEST)

    def _advance(self, e: x.Expr, part: _Part) -> x.Expr:
        """Return the value of a timer or clock in the last state of a wait."""
        advanced = (count_up if part.counter.is_clock else count_down)(e, self._elapsed)
        is_always = part.is_running == x.TRUE
        return advanced if is_always else x.Cond(part.is_running, advanced, e, e.type)


def count_down(timer: x.Expr, ticks: x.Expr) -> x.Expr:
    """Return the value of a timer after some ticks."""
    of, most = timer.type, ticks.type
    assert isinstance(of, t.Int)
    assert isinstance(most, t.Int)
    left = apply(Op.SUB, timer, ticks, type=t.Int(of.low - most.high, of.high - most.low))
    return apply(Op.GREATEST, left, x.number(0), type=of)


def count_up(clock: x.Expr, ticks: x.Expr) -> x.Expr:
    """Return the value of a clock after some ticks."""
    of, most = clock.type, ticks.type
    assert isinstance(of, t.Int)
    assert isinstance(most, t.Int)
    later = apply(Op.ADD, clock, ticks, type=t.Int(of.low + most.low, of.high + most.high))
    return apply(Op.LEAST, later, x.number(of.high), type=of)


def restrict(premise: x.Expr, condition: x.Expr) -> x.Expr:
    """Return an implication, or nothing if there is no condition."""
    return condition if x.TRUE in (premise, condition) else implies(premise, condition)


def for_each(binder: x.Binder, condition: x.Expr) -> x.Expr:
    """Return a condition for the whole domain of a binder, whatever its `where` says."""
    if condition == x.TRUE:
        return condition
    plain = x.Binder(binder.name, binder.type, binder.domain, x.TRUE)
    return x.Fold(x.Quantifier.FORALL, (plain,), condition, t.BOOL)


def _holds_time(field: x.Field) -> bool:
    """Is it the field of an option, a map entry or a message in flight that has the remaining time?"""
    of = field.of.type
    assert isinstance(of, t.VARIANTS)
    fields = t.cases(of)[field.case][1]
    is_timer = isinstance(of, t.Option) or t.is_entry(of)
    return field.index == len(fields) - 1 and (is_timer or fields[-1][0] == DUE)


def _is_at_rest(e: x.Expr) -> bool:
    """Is it 0, `some(0)` or `none`? A timer has such a value throughout a wait, or never."""
    match e:
        case x.Lit(value, t.Int() | t.Option(t.Int())):
            return value in (0, (0,), (1, 0))
        case x.Make(t.Option(), parts):
            return all(map(_is_at_rest, parts))
    return False
