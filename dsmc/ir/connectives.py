"""Splits a condition into disjuncts or conjuncts, through negations and small quantifiers."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import evaluate, members
from dsmc.ir.expr import Quantifier
from dsmc.ir.ops import Op
from dsmc.ir.simplify import certain, simplify

#: A quantifier over more values is a condition of its own.
_MOST_VALUES = 16


def alternatives(e: x.Expr) -> Iterator[x.Expr]:
    """What it is the disjunction of."""
    match _inward(e):
        case x.Apply(Op.OR, args):
            for arg in args:
                yield from alternatives(arg)
        case x.Fold(Quantifier.EXISTS) as fold if (values := _instances(fold)) is not None:
            for one in values:
                yield from alternatives(one)
        case x.FALSE:
            return
        case other:
            yield other


def conjuncts(e: x.Expr) -> list[x.Expr]:
    """What it is the conjunction of: `not (a or b)` is two."""
    parts = [_inward(part) for part in x.conjuncts(e)]
    deeper = [x.conjuncts(part) for part in parts]
    if all(len(d) <= 1 for d in deeper):
        return parts
    return [one for d in deeper for part in d for one in conjuncts(part)]


def _inward(e: x.Expr) -> x.Expr:
    """A negation, brought one step inward."""
    if not (isinstance(e, x.Apply) and e.op is Op.NOT):
        return e
    match e.args[0]:
        case x.Apply(Op.NOT, (of,)):
            return _inward(of)
        case x.Apply(Op.AND, args):
            return x.Apply(Op.OR, tuple(map(x.negation, args)), t.BOOL)
        case x.Apply(Op.OR, args):
            return x.Apply(Op.AND, tuple(map(x.negation, args)), t.BOOL)
        case x.Apply(Op.IMPLIES, (first, second)):
            return x.Apply(Op.AND, (first, x.negation(second)), t.BOOL)
        case x.Fold(Quantifier.FORALL, binders, body, of):
            return x.Fold(Quantifier.EXISTS, binders, x.negation(body), of)
        case x.Fold(Quantifier.EXISTS, binders, body, of):
            return x.Fold(Quantifier.FORALL, binders, x.negation(body), of)
        case _:
            return e


def _instances(e: x.Fold) -> list[x.Expr] | None:
    """The body for each value of the first binder, if these are few and known."""
    binder, rest = e.binders[0], e.binders[1:]
    values = list_values(binder.domain, _MOST_VALUES)
    if values is None:
        return None
    inner = x.Fold(e.quantifier, rest, e.body, t.BOOL) if rest else e.body
    joined = x.Apply(Op.AND, (binder.where, inner), t.BOOL)
    found = (x.substitute(joined, {binder.name: x.Lit(v, binder.type)}) for v in values)
    return [simplify(one) for one in found]


def list_values(domain: x.Expr, most: int) -> list[object] | None:
    """Return the values of a domain that is the same in every state, if there are at `most` so many."""
    plain = all(isinstance(part, x.Lit | x.Apply | x.Make) for part in x.walk(domain))
    if not (plain and certain(domain) and isinstance(domain.type, t.Set)):
        return None
    if _at_sight(domain) > most:
        return None
    found = list(members(domain.type, evaluate(domain)))
    return found if len(found) <= most else None


def _at_sight(domain: x.Expr) -> int:
    """How many values a type or a range has, which may be too many to be listed; 0 of anything else."""
    match domain:
        case x.Apply(Op.ALL, _, t.Set(of)):
            return t.size(of) or 0
        case x.Apply(Op.RANGE, (x.Lit(int(low)), x.Lit(int(high)))):
            return high - low + 1
        case _:
            return 0
