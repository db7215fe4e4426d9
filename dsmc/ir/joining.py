"""Comparisons of values whose types need not be the same: neither has to be a value of the other's type."""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.signatures import join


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
