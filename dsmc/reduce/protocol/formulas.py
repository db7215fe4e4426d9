"""Building and taking apart the expressions that the protocol reductions work with."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from dsmc.frontend.lower.build import apply, conj, disj
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify


def any_of(parts: Iterable[x.Expr]) -> x.Expr:
    """The disjunction; false if there are no parts."""
    return simplify(disj(x.FALSE, *parts))


def implies(premise: x.Expr, conclusion: x.Expr) -> x.Expr:
    """The conclusion is evaluated only where the premise holds."""
    return apply(Op.OR, x.negation(premise), conclusion)


def defined(*values: x.Expr) -> x.Expr:
    """True, unless evaluating one of the values is a range error."""
    return conj(*(x.equal(value, value) for value in values))


def quantify(quantifier: x.Quantifier, params: Iterable[y.Param], body: x.Expr) -> x.Expr:
    """`forall` or `exists` over parameters, of which there may be none."""
    binders = tuple(x.Binder(p.name, p.type, p.domain, p.where) for p in params)
    return x.Fold(quantifier, binders, body, t.BOOL) if binders else body


def ranging(local: x.Local) -> y.Param:
    """A parameter that takes every value of its type."""
    return y.Param(local.name, local.type, x.whole(local.type))


def picks(params: Iterable[y.Param]) -> s.Block:
    """The statements that choose the parameters."""
    return tuple(s.Pick(p.name, p.type, p.domain, p.where) for p in params)


def unbound(e: x.Expr) -> set[str]:
    """The local names that an expression uses and does not bind."""
    return x.free_names(e).difference(x.bound_in(e))


def rewrite(e: x.Expr, replacements: Mapping[x.Expr, x.Expr]) -> x.Expr:
    """Replace subexpressions."""
    if e in replacements:
        return replacements[e]
    return x.map_children(lambda child: rewrite(child, replacements), e)


def fields_of(value: x.Expr, case: int = 0) -> tuple[x.Expr, ...]:
    """The fields of a tuple or record, or of one case of a message."""
    if isinstance(value, x.Make):
        return value.args
    assert isinstance(value.type, t.Tuple | t.Record | t.Message)
    types = t.field_types(value.type, case)
    return tuple(simplify(x.Field(value, case, n, of)) for n, of in enumerate(types))


def evaluated(block: s.Block) -> list[x.Expr]:
    """The expressions that a search evaluates in a block: all but those of marks."""
    return [e for st in s.walk(block) if not isinstance(st, s.Mark) for e in s.exprs_of(st)]


def has_mark(block: s.Block, *kinds: str) -> bool:
    """Is there a mark of one of these kinds in the block?"""
    return any(isinstance(st, s.Mark) and st.kind in kinds for st in s.walk(block))
