"""Computes for how many ticks a condition keeps its value.

A *wait* is the series of states in which the ticks of one delay step begin. No timer expires and no clock
stops within it, so each of them is a linear function of the time. A comparison of sums of them that has the
same outcome in the first and the last state therefore has that outcome throughout. Any other expression
keeps its value if its timers do, which limits the wait to one tick while one of them runs.
"""

from __future__ import annotations

import copy
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE, Span
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import apply, conj, get, implies
from dsmc.ir.elimination.quantifiers import restrict_quantifier
from dsmc.ir.elimination.terms import ONE, calculate
from dsmc.ir.names import DUE, own
from dsmc.ir.ops import Op
from dsmc.ir.total import fits, total
from dsmc.ir.width import NARROW
from dsmc.reduce.delays.conditions import inline, list_exclusions, unroll_search

_ORDERS = (Op.LT, Op.LE, Op.GT, Op.GE)
_PARTS = (Op.GET, Op.AT, Op.FIRST, Op.LAST)
_TOTALS = (x.Quantifier.SUM, x.Quantifier.MIN, x.Quantifier.MAX)
#: A `div` or `mod` that can end more steps than this counts as unsteady.
_MANY_PERIODS = 256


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
    """If the `condition` holds, an integer moves steadily in a wait, and has the value `last` at its end."""

    condition: x.Expr
    last: x.Expr


class Steadiness:
    """Builds conditions on the length of a wait. `elapsed` is the time from its first to its last state."""

    def __init__(
        self, counters: Mapping[str, Counter], functions: Mapping[str, x.Function], elapsed: x.Expr
    ) -> None:
        self._counters, self._functions, self._elapsed = counters, functions, elapsed
        #: The local names that range over the messages of a channel.
        self._elements: Mapping[str, _Part] = {}
        #: The innermost written expression that is being analysed.
        self._span = NOWHERE
        #: The expressions that limit a wait to one tick, or to a short period, wherever they are evaluated.
        self.unsteady: list[Span] = []

    def reads_time(self, e: x.Expr) -> bool:
        """Return whether an expression mentions something that ticks advance."""
        is_global = not self._counters.keys().isdisjoint(looked_at((e,), self._functions))
        return is_global or not self._elements.keys().isdisjoint(x.find_usage(e).free)

    def keep_true(self, guard: x.Expr) -> x.Expr:
        """Like `keep`, for a guard that is true in the first state."""
        exclusions = list_exclusions(guard)
        return conj(*(self._keep_search(one.binders, conj(*one.tests)) for one in exclusions))

    def keep(self, e: x.Expr) -> x.Expr:
        """Return a condition under which an expression has one value throughout a wait.

        It is true for a single tick, and defined where the expression is.
        """
        if not self.reads_time(e):
            return x.TRUE
        outer, self._span = self._span, e.span if e.span.source.name else self._span
        condition = self._keep_inlined(inline(e, self._functions))
        self._span = outer
        return condition

    def _keep_inlined(self, e: x.Expr) -> x.Expr:
        match e:
            case x.Apply(Op.AND | Op.OR | Op.IMPLIES as op, (left, right)):
                return self._keep_connective(op, left, right)
            case x.Cond(test, yes, no):
                return self._branch(test, self.keep(yes), self.keep(no))
            case x.Apply(op, (left, right)) if op in (Op.EQ, Op.NE, *_ORDERS):
                return self._keep_comparison(op, left, right)
            case x.Apply(Op.DIV, (_, divisor)) if not self.reads_time(divisor):
                return self._keep_quotient(e)
            case x.Apply(Op.IN | Op.CONTAINS | Op.BAG_HAS, (one, among)) if isinstance(
                one.type, t.Int
            ) and self.reads_time(one):
                each = x.Local(own(f"member{len(x.free_names(e))}"), t.parts(among.type)[0])
                binder = x.Binder(each.name, each.type, among, x.TRUE)
                stays_defined = self._follow(one).condition  # also if there is no member
                return conj(stays_defined, self._keep_search((binder,), x.equal(one, each)))
            case x.Fold():
                return self._keep_fold(e)
            case x.Call(name) if self.reads_time(self._functions[name].body):
                return self._limit_to_one_tick()
            case _ if part := self._locate(e):
                return self._keep_counter(e, part)
            case x.IsCase(of) | x.Field(of) | x.Apply(Op.LEN | Op.BAG_LEN, (of,)):
                return self._keep_shape(of)
        return conj(*map(self.keep, x.children(e)))

    def _limit_to_one_tick(self) -> x.Expr:
        self.unsteady.append(self._span)
        return x.equal(self._elapsed, x.number(0))

    def _keep_counter(self, e: x.Expr, part: _Part) -> x.Expr:
        """A timer keeps its value only while it stands still. That costs little if it is short."""
        if not isinstance(e.type, t.Int):
            return self._limit_to_one_tick()
        if e.type.high > NARROW:
            self.unsteady.append(self._span)
        return conj(self._keep_shape(e), x.equal(e, self._advance(e, part)))

    def _keep_quotient(self, e: x.Expr) -> x.Expr:
        condition, last = self._follow(e, is_alone=True)
        if last == e:
            return condition
        if (t.size(e.type) or 0) > _MANY_PERIODS:
            self.unsteady.append(self._span)
        return conj(condition, x.equal(e, last))

    def _keep_connective(self, op: Op, left: x.Expr, right: x.Expr) -> x.Expr:
        """If one operand decides the result, the other may change."""
        may_swap = not self.reads_time(right) and op is not Op.IMPLIES
        if may_swap and total(left, self._functions) and total(right, self._functions):
            left, right = right, left
        goes_on = x.negation(left) if op is Op.OR else left
        return conj(self.keep(left), restrict(goes_on, self.keep(right)))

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

    # ------------------------------------------------------------ folds

    def _keep_fold(self, e: x.Fold) -> x.Expr:
        """A quantifier may stop before an element that is a range error, and so must the condition."""
        if e.quantifier in (x.Quantifier.THE, x.Quantifier.CHOOSE):
            is_plain = not any(self._locate(binder.domain) for binder in e.binders)
            each = self._keep_elements(e.binders, e.body)
            search = replace(e, quantifier=x.Quantifier.EXISTS, type=t.BOOL)
            is_safe = is_plain and (each == x.TRUE or total(search, self._functions))
            return each if is_safe else self._limit_to_one_tick()
        if e.quantifier not in (x.Quantifier.EXISTS, x.Quantifier.FORALL):
            return self._keep_elements(e.binders, e.body)
        is_exists = e.quantifier is x.Quantifier.EXISTS
        each = self._keep_search(e.binders, e.body if is_exists else x.negation(e.body))
        if each == x.TRUE or total(e, self._functions):
            return each
        stops_early = e if is_exists else x.negation(e)
        return x.Cond(stops_early, self._limit_to_one_tick(), each, t.BOOL)

    def _keep_search(self, binders: Sequence[x.Binder], test: x.Expr) -> x.Expr:
        """Keep whether some element passes a test. A wide range is replaced by its test points."""
        search = x.Fold(x.Quantifier.EXISTS, tuple(binders), test, t.BOOL)
        if not (binders and self.reads_time(search) and total(search, self._functions)):
            return self._keep_elements(binders, test)
        first, *others = restrict_quantifier(search, self._functions, NARROW).binders
        rest = replace(search, binders=tuple(others)) if others else test
        if self.reads_time(first.domain) and (unrolled := unroll_search(first, rest)):
            return self.keep(unrolled)
        return self._keep_elements((first,), rest)

    def _keep_elements(self, binders: Sequence[x.Binder], body: x.Expr) -> x.Expr:
        """Keep the elements of a fold, and the value of its body for each."""
        return self._require_of_elements(binders, self._enter(binders).keep(body))

    def _require_of_elements(self, binders: Sequence[x.Binder], condition: x.Expr) -> x.Expr:
        inner = self._enter(binders)
        for binder in reversed(binders):
            each = conj(inner.keep(binder.where), restrict(binder.where, condition))
            condition = conj(inner._keep_shape(binder.domain), for_each(binder, each))
        return condition

    def _enter(self, binders: Sequence[x.Binder]) -> Steadiness:
        """Return the analysis for the scope of some binders."""
        inner = copy.copy(self)
        for binder in binders:
            if part := inner._locate(binder.domain):
                inner._elements = {**inner._elements, binder.name: part}
        return inner

    def _follow_fold(self, e: x.Fold) -> _Motion:
        """A minimum or maximum is linear if the same element has it at both ends of the wait."""
        each = self._enter(e.binders)._follow(e.body)
        condition, last = (
            self._require_of_elements(e.binders, each.condition),
            replace(e, body=each.last),
        )
        if e.quantifier is not x.Quantifier.SUM and last != e:
            names = {binder.name for binder in e.binders}
            ends = (x.avoid_names(one, names) for one in (e, last))
            leads = conj(*map(x.equal, (e.body, each.last), ends))
            condition = conj(condition, x.Fold(x.Quantifier.EXISTS, e.binders, leads, t.BOOL))
        return _Motion(condition, last)

    # ------------------------------------------------------------ comparisons and arithmetic

    def _keep_comparison(self, op: Op, left: x.Expr, right: x.Expr) -> x.Expr:
        for one, other in ((left, right), (right, left)):
            if (part := self._locate(one)) and not part.counter.is_clock and _is_at_rest(other):
                return self._keep_shape(one)
        if not isinstance(left.type, t.Int):
            return self._keep_parts(left, right)
        first = self._follow(left, is_alone=not self.reads_time(right))
        second = self._follow(right, is_alone=not self.reads_time(left))
        if (first.last, second.last) == (left, right):
            return conj(first.condition, second.condition)
        outcomes = (
            apply(Op.IFF, apply(one, left, right), apply(one, first.last, second.last))
            for one in ((op,) if op in _ORDERS else (Op.LE, Op.GE))
        )
        return conj(first.condition, second.condition, *outcomes)

    def _keep_parts(self, *sides: x.Expr) -> x.Expr:
        """Options, tuples and records are compared field by field, up to the first difference."""
        left, right = (_drop_widening(inline(side, self._functions)) for side in sides)
        of = left.type
        has_time = any(isinstance(e, x.Make) or self._locate(e) for e in (left, right))
        if not (has_time and isinstance(of, t.Option | t.Tuple | t.Record)):
            return conj(self.keep(left), self.keep(right))
        case = len(t.cases(of)) - 1
        tests: list[x.Expr] = [x.IsCase(side, case) for side in (left, right) if case]
        tests += map(x.equal, _list_fields(left, case), _list_fields(right, case))
        condition: x.Expr = x.TRUE
        for test in reversed(tests):
            condition = conj(self.keep(test), restrict(test, condition))
        return condition

    def _follow(self, e: x.Expr, *, is_alone: bool = False) -> _Motion:
        """Describe an integer during a wait in which it is linear.

        If it `is_alone` in depending on time within its comparison, it only has to be monotonic.
        """
        if not self.reads_time(e):
            return _Motion(x.TRUE, e)
        e = inline(e, self._functions)
        if part := self._locate(e):
            return _Motion(self._keep_shape(e), self._advance(e, part))
        match e:
            case x.Cond(test, yes, no):
                first, second = (self._follow(one, is_alone=is_alone) for one in (yes, no))
                condition = self._branch(test, first.condition, second.condition)
                return _Motion(condition, x.Cond(test, first.last, second.last, e.type))
            case x.Convert(of, t.Int(low, high)):
                inner = self._follow(of, is_alone=is_alone)
                if fits(of.type, e.type):
                    return inner
                ends = (
                    apply(Op.GE, inner.last, x.number(low)),
                    apply(Op.LE, inner.last, x.number(high)),
                )
                return _Motion(conj(inner.condition, *ends), x.Convert(inner.last, e.type))
            case x.Fold(quantifier) if quantifier in _TOTALS:
                return self._follow_fold(e)
            case x.Apply():
                return self._follow_operation(e, is_alone=is_alone)
        return _Motion(self.keep(e), e)

    def _follow_operation(self, e: x.Apply, *, is_alone: bool) -> _Motion:
        """`min`, `max` and `mod` are linear in pieces, and the wait must lie within one piece."""
        timed = [self.reads_time(arg) for arg in e.args]
        match e.op, timed:
            case (Op.ADD | Op.SUB | Op.NEG, _) | (Op.MUL, [False, _] | [_, False]):
                piece: x.Expr = x.TRUE
            case Op.LEAST | Op.GREATEST, _:
                piece = self._keep_comparison(Op.LE, *e.args)
            case Op.DIV, [_, False] if is_alone:
                piece = x.TRUE
            case Op.MOD, [_, False]:
                piece = self.keep(calculate(Op.DIV, *e.args)) if e.args[1] != ONE else x.TRUE
            case _:
                return _Motion(self.keep(e), e)
        parts = [self._follow(arg, is_alone=is_alone and sum(timed) == 1) for arg in e.args]
        condition = conj(*(part.condition for part in parts), piece)
        return _Motion(condition, x.Apply(e.op, tuple(one.last for one in parts), e.type))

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


def _drop_widening(e: x.Expr) -> x.Expr:
    """Leave out a conversion that only widens the integer fields of a value."""
    if not (
        isinstance(e, x.Convert) and isinstance(e.type, t.VARIANTS) and fits(e.of.type, e.type)
    ):
        return e
    pairs = zip(t.parts(e.of.type), t.parts(e.type), strict=True)
    return e.of if all(old == new or isinstance(old, t.Int) for old, new in pairs) else e


def _list_fields(e: x.Expr, case: int) -> list[x.Expr]:
    assert isinstance(e.type, t.VARIANTS)
    return [x.Field(e, case, n, of) for n, of in enumerate(t.field_types(e.type, case))]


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
