"""Builds the condition under which an expression has a value.

The goal of `asked leads to leader? == self` has none until there is a leader. A formula may wait for such a
condition, but code that evaluates it has a range error. So a monitor tests `leader != none` first.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, implies
from dsmc.ir.ops import Op
from dsmc.ir.signatures import UNBOUNDED
from dsmc.ir.total import Functions, total


def build_definedness(e: x.Expr, functions: Functions) -> x.Expr:
    """Return a condition that is false if an expression opens a wrong case or reads a missing element.

    It does not foresee other range errors. Those end a matching run, and leave the verdict unknown.
    """

    def is_defined(part: x.Expr) -> x.Expr:
        return build_definedness(part, functions)

    if total(e, functions):
        return x.TRUE
    match e:
        case x.Field(whole, case) if not isinstance(whole.type, t.Tuple | t.Record):
            return conj(is_defined(whole), x.IsCase(whole, case))
        case x.Apply(Op.FIRST | Op.LAST, (sequence,)):
            return conj(is_defined(sequence), _has_index(sequence, x.number(0)))
        case x.Apply(Op.AT, (sequence, index)):
            return conj(is_defined(sequence), is_defined(index), _has_index(sequence, index))
        case x.Apply(Op.AND | Op.IMPLIES, (left, right)):
            return conj(is_defined(left), implies(left, is_defined(right)))
        case x.Apply(Op.OR, (left, right)):
            return conj(is_defined(left), apply(Op.OR, left, is_defined(right)))
        case x.Cond(test, yes, no):
            return conj(is_defined(test), x.Cond(test, is_defined(yes), is_defined(no), t.BOOL))
        case x.Let(name, value, body):
            return conj(is_defined(value), x.Let(name, value, is_defined(body), t.BOOL))
        case x.Fold():
            # Whether its body is evaluated for an element depends on the elements before it.
            return is_defined(e.binders[0].domain)
        case _:
            return conj(*map(is_defined, x.children(e)))


def _has_index(sequence: x.Expr, index: x.Expr) -> x.Expr:
    length = x.Apply(Op.LEN, (sequence,), t.Int(0, UNBOUNDED))
    return conj(apply(Op.LE, x.number(0), index), apply(Op.LT, index, length))
