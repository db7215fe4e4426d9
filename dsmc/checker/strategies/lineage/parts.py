"""The parts of a condition, all of which have to be true."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import chain

from dsmc.ir import expr as x
from dsmc.ir.evaluate import World, evaluate, members
from dsmc.ir.expr import Expr, Quantifier
from dsmc.ir.ops import Op
from dsmc.ir.types import Value

#: A part, and what names stand for in it.
Part = tuple[Expr, Mapping[str, Value]]


def conjuncts(e: Expr, names: Mapping[str, Value]) -> Iterator[Part]:
    """The parts of a condition; also of one that is asked for all values that do not depend on the state."""
    match e:
        case x.Apply(Op.AND, (left, right)):
            yield from chain(conjuncts(left, names), conjuncts(right, names))
        case x.Fold(Quantifier.FORALL, binders, body) if not _depends(binders):
            for inner in _choices(binders, names):
                yield from conjuncts(body, inner)
        case _:
            yield e, names


def _depends(binders: tuple[x.Binder, ...]) -> bool:
    parts = (part for b in binders for e in (b.domain, b.where) for part in x.walk(e))
    return any(isinstance(part, x.Global | x.Call | x.Observe) for part in parts)


def _choices(
    binders: tuple[x.Binder, ...], names: Mapping[str, Value]
) -> Iterator[Mapping[str, Value]]:
    if not binders:
        yield names
        return
    first, rest = binders[0], binders[1:]
    for value in members(first.domain.type, evaluate(first.domain, World(), names)):
        inner = {**names, first.name: value}
        if evaluate(first.where, World(), inner):
            yield from _choices(rest, inner)
