"""Comparisons of values whose types need not be the same: neither has to be a value of the other's type."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.expr import Quantifier
from dsmc.ir.ops import Op
from dsmc.ir.signatures import join
from dsmc.ir.simplify import certain


def same(one: x.Expr, other: x.Expr) -> x.Expr:
    """Are the two the same?"""
    both = _joined(one.type, other.type)
    return x.equal(x.Convert(one, both), x.Convert(other, both))


def is_in(one: x.Expr, domain: x.Expr) -> x.Expr:
    """Is it an element of a set? Of a range nobody asks which numbers are in it."""
    assert isinstance(domain.type, t.Set)
    ends = ends_of(domain)
    if ends is not None:
        first, last = ends
        return x.conjunction([_at_most(first, one), _at_most(one, last)])
    both = _joined(one.type, domain.type.of)
    return x.Apply(Op.IN, (x.Convert(one, both), x.Convert(domain, t.Set(both))), t.BOOL)


def _at_most(one: x.Expr, other: x.Expr) -> x.Expr:
    return x.Apply(Op.LE, (one, other), t.BOOL)


def ends_of(domain: x.Expr) -> tuple[x.Expr, x.Expr] | None:
    """The first and the last number of a range; None if the domain is none."""
    match domain:
        case x.Apply(Op.ALL, _, t.Set(t.Int(low, high))):
            return x.number(low), x.number(high)
        case x.Apply(Op.RANGE, (first, last)):
            return first, last
        case x.Lit(values, t.Set(t.Int())) if (
            len(values) == max(values, default=0) - min(values, default=0) + 1
        ):
            return x.number(min(values)), x.number(max(values))
        case _:
            return None


def _joined(one: t.Type, other: t.Type) -> t.Type:
    both = join(one, other)
    assert both is not None
    return both


def at_point(e: x.Expr) -> x.Expr:
    """`exists n in S: n == e and b` without going through S: `e in S and b`, with e in the place of n."""
    match e:
        case x.Fold(Quantifier.EXISTS, binders, body):
            parts = [
                part for one in (*(b.where for b in binders), body) for part in x.conjuncts(one)
            ]
            for binder in (
                binders if all(map(certain, (*parts, *(b.domain for b in binders)))) else ()
            ):
                value = _value_of(binder, binders, parts)
                if value is not None:
                    return _at(binder, value, binders, parts)
            if not parts and all(isinstance(b.domain, x.Lit) and b.domain.value for b in binders):
                return x.TRUE
    return e


def _at(
    binder: x.Binder, value: x.Expr, binders: tuple[x.Binder, ...], parts: list[x.Expr]
) -> x.Expr:
    """The same with a value in the place of one of the names."""
    is_number = isinstance(value.type, t.Int)  # numbers are compared whatever their ranges are
    known = {binder.name: value if is_number else x.Convert(value, binder.type)}
    others = tuple(replace(b, where=x.TRUE) for b in binders if b != binder)
    asked = x.conjunction(
        [p for p in parts if p != x.equal(x.Local(binder.name, binder.type), value)]
    )
    rest = x.Fold(Quantifier.EXISTS, others, asked, t.BOOL) if others else asked
    return x.conjunction([is_in(value, binder.domain), at_point(x.substitute(rest, known))])


def _value_of(
    binder: x.Binder, binders: tuple[x.Binder, ...], parts: list[x.Expr]
) -> x.Expr | None:
    """What it must be equal to, if that and its domain speak of none of the names."""
    names = {one.name for one in binders}
    if not isinstance(binder.domain.type, t.Set) or x.free_names(binder.domain) & names:
        return None
    for part in parts:
        match part:
            case x.Apply(Op.EQ, (x.Local(name), value) | (value, x.Local(name))) if (
                name == binder.name
            ):
                if certain(value) and not x.free_names(value) & names:
                    return value
    return None
