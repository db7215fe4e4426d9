"""Which expressions cannot cause a range error. Earlier tests count, as in `x != none and x? > 0`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from math import inf, prod
from typing import TypeAlias, assert_never

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import OPS, Op
from dsmc.ir.system import Action, Function, Param, System
from dsmc.ir.types import Type

#: Variants with the case that they are known to have, and sequences with an index below their length.
Facts: TypeAlias = "frozenset[tuple[x.Expr, int | x.Expr]]"
Functions: TypeAlias = Mapping[str, Function]

NO_FACTS: Facts = frozenset()
_ENDS = (x.Quantifier.THE, x.Quantifier.CHOOSE, x.Quantifier.MIN, x.Quantifier.MAX)
_ZERO = x.number(0)


def total(e: x.Expr, functions: Functions, facts: Facts = NO_FACTS) -> bool:
    """Is evaluating it never a range error, where the facts hold?"""

    def has(part: x.Expr, more: Facts = NO_FACTS) -> bool:
        return total(part, functions, facts | more if more else facts)

    match e:
        case x.Lit() | x.Local() | x.Global():
            return True
        case x.Field(of, case):
            return (len(_cases(of)) == 1 or (of, case) in facts) and has(of)
        case x.Convert(of, to):
            return fits(of.type, to) and has(of)
        case x.Apply(op) if OPS[op].lazy:
            for operand in _list_operands(e):
                if not has(operand):
                    return False
                facts |= facts_of(operand, op is not Op.OR)
            return True
        case x.Apply(op, args):
            can_fail = OPS[op].can_fail(tuple(arg.type for arg in args))
            return (not can_fail or _is_in_bounds(e, facts)) and all(map(has, args))
        case x.Cond(condition, yes, no):
            parts = (yes, True), (no, False)
            return has(condition) and all(has(p, facts_of(condition, c)) for p, c in parts)
        case x.Fold(quantifier, binders, body):
            for binder in binders:
                if not (has(binder.domain) and has(binder.where, _facts_of_domain(binder))):
                    return False
                facts |= _facts_of_domain(binder) | facts_of(binder.where, True)
            return quantifier not in _ENDS and _has_room(e) and has(body)
        case x.Observe():
            return False
        case x.Call(function, args):
            others = {name: f for name, f in functions.items() if name != function}
            known = function in functions
            return known and all(map(has, args)) and total(functions[function].body, others)
        case x.Make() | x.IsCase() | x.Let():
            return all(map(has, x.children(e)))
        case _:
            assert_never(e)


def take_total(
    tests: Sequence[x.Expr], functions: Functions, facts: Facts = NO_FACTS
) -> list[x.Expr]:
    """The conjuncts before the first that can fail. Only these may be reordered or skipped."""
    for done, test in enumerate(tests):
        if not total(test, functions, facts):
            return list(tests[:done])
        facts |= facts_of(test, True)
    return list(tests)


class HeadPart(Frozen):
    """An expression that an action evaluates before its body. A false test disables the action."""

    e: x.Expr
    is_test: bool
    can_fail: bool


def split_head(action: Action, functions: Functions) -> Iterator[HeadPart]:
    """The domains, names and conjuncts of an action's head, in the order of their evaluation."""
    facts = NO_FACTS

    def split(condition: x.Expr) -> Iterator[HeadPart]:
        nonlocal facts
        for test in x.conjuncts(condition):
            yield HeadPart(test, True, not total(test, functions, facts))
            facts |= facts_of(test, True)

    for param in action.params:
        yield HeadPart(param.domain, False, not total(param.domain, functions, facts))
        facts |= _facts_of_domain(param)
        yield from split(param.where)
    for _, value in action.names:
        yield HeadPart(value, False, not total(value, functions, facts))
    yield from split(action.guard)


def can_head_fail(action: Action, functions: Functions) -> bool:
    """Can the parameters, the names or the guard of an action cause a range error?"""
    return any(part.can_fail for part in split_head(action, functions))


def has_undefined_fault(system: System, bag: str) -> bool:
    """Return whether the `when` of a fault such as `lose` may have a range error for a message in a bag."""
    for action in system.actions:
        domains = (param.domain for param in action.params)
        takes_message = any(bag in x.collect_names(domain).variables for domain in domains)
        is_network_fault = takes_message and not action.origin.node
        if is_network_fault and can_head_fail(action, system.functions_by_name):
            return True
    return False


def _list_operands(e: x.Apply) -> list[x.Expr]:
    """The operands of a whole chain of `and` or of `or`, which can have thousands."""
    left, *later = e.args
    while isinstance(left, x.Apply) and left.op is e.op is not Op.IMPLIES:
        left, right = left.args
        later.append(right)
    return [left, *reversed(later)]


def _is_in_bounds(e: x.Apply, facts: Facts) -> bool:
    """Does it access a sequence at an index that is known to be valid?"""
    match e.op, e.args:
        case Op.FIRST | Op.LAST, (sequence,):
            return (sequence, _ZERO) in facts
        case Op.AT | Op.REMOVE | Op.REPLACE, (sequence, index, *_):
            is_natural = isinstance(index.type, t.Int) and index.type.low >= 0
            return is_natural and (sequence, index) in facts
    return False


def _facts_of_domain(name: x.Binder | Param) -> Facts:
    match name.domain:
        case x.Apply(Op.RANGE, (_, x.Apply(Op.SUB, (x.Apply(Op.LEN, (sequence,)), x.Lit(1))))):
            return frozenset({(sequence, x.Local(name.name, name.type))})
    return NO_FACTS


def _has_room(e: x.Fold) -> bool:
    """Are there no more elements than a sequence or bag of them may have?"""
    if not isinstance(e.type, t.Seq | t.Bag) or e.type.bound is None:
        return True
    return prod(_most(binder.domain.type) for binder in e.binders) <= e.type.bound


def _most(type: Type) -> float:
    """How many elements has a collection at most?"""
    most = t.size(type.of) if isinstance(type, t.Set) else getattr(type, "bound", None)
    return inf if most is None else most


def _cases(e: x.Expr) -> tuple[object, ...]:
    assert isinstance(e.type, t.Option | t.Tuple | t.Record | t.Message)
    return t.cases(e.type)


def facts_of(e: x.Expr, truth: bool) -> Facts:
    """What is known where a condition is true (or false)."""
    match e:
        case x.Apply(Op.NOT, (inner,)):
            return facts_of(inner, not truth)
        case x.Apply(Op.AND, (left, right)) if truth:
            return facts_of(left, True) | facts_of(right, True)
        case x.Apply(Op.OR, (left, right)) if not truth:
            return facts_of(left, False) | facts_of(right, False)
        case x.Apply(Op.GT, (x.Apply(Op.LEN, (of,)), index)) | x.Apply(
            Op.LT, (index, x.Apply(Op.LEN, (of,)))
        ) if truth:
            return frozenset({(of, index)})
        case x.Apply(Op.EQ | Op.NE, (of, x.Lit((), t.Seq()))) if truth is (e.op is Op.NE):
            return frozenset({(of, _ZERO)})
        case x.IsCase(of, case):
            return _is_case(of, case, truth)
        case x.Apply(Op.EQ | Op.NE, (of, x.Lit(value))) if isinstance(of.type, t.VARIANTS):
            return _is_value(of, value, truth is (e.op is Op.EQ))
        case _:
            return NO_FACTS


def _is_case(of: x.Expr, case: int, truth: bool) -> Facts:
    if truth:
        return frozenset({(of, case)})
    return frozenset({(of, 1 - case)}) if len(_cases(of)) == 2 else NO_FACTS


def _is_value(of: x.Expr, value: tuple[int, ...], truth: bool) -> Facts:
    """It is (not) a constant: whatever is not `none` is `some`, but not the other way round."""
    if truth:
        return frozenset({(of, value[0])})
    return frozenset({(of, 1)}) if value == (0,) and len(_cases(of)) == 2 else NO_FACTS


def fits(source: Type, target: Type) -> bool:
    """Is every value of one type one of the other?"""
    match source, target:
        case _ if source == target:
            return True
        case t.Int(a, b), t.Int(low, high):
            return low <= a and b <= high
        case t.Role(), t.NodeId(roles):
            return source in roles
        case (t.Seq(a, m), t.Seq(b, n)) | (t.Bag(a, m), t.Bag(b, n)):
            return fits(a, b) and (n is None or (m is not None and m <= n))
        case (t.Set(a), t.Set(b)) | (t.Option(a), t.Option(b)) | (t.Map(_, a), t.Map(_, b)):
            return fits(a, b)
        case t.Tuple(items), t.Tuple(others):
            return all(map(fits, items, others))
        case _:
            return False
