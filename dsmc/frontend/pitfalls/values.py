"""Finds the values that an expression can take, by enumerating its inputs.

Example: `phase == idle and phase == voting` is false for every phase, so two handlers with these guards never
compete. Variables, map entries and calls count as independent inputs. That includes every real state, so a
value that is not found cannot occur. The exception is a call under a quantifier (`_has_varying_call`).
"""

from __future__ import annotations

import itertools
import math

from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.simplify import simplify

UNDEFINED = object()
_MAX_EVALUATIONS = 4096


def list_values(expr: x.Expr) -> set[t.Value] | None:
    """Return the values of an expression, perhaps with `UNDEFINED`, or None if it has too many inputs."""
    expr, inputs = _name_inputs(simplify(expr))
    types = [local.type for local in inputs]
    folds = list(x.find_all(expr, x.Fold))
    bound_types = [binder.type for fold in folds for binder in fold.binders]
    sizes = [t.size(of) or _MAX_EVALUATIONS + 1 for of in (*types, *bound_types)]
    if math.prod(sizes) > _MAX_EVALUATIONS:
        return None

    results = set()
    for values in itertools.product(*map(t.values, types)):
        names = {local.name: value for local, value in zip(inputs, values, strict=True)}
        try:
            results.add(evaluate(expr, names=names))
        except RangeError:
            results.add(UNDEFINED)
    return results


def _name_inputs(expr: x.Expr) -> tuple[x.Expr, list[x.Local]]:
    """Return an expression with a new local in place of each input, and those locals."""
    bound = set(x.bound_in(expr))
    inputs: dict[x.Expr, x.Local] = {}

    def is_input(part: x.Expr) -> bool:
        match part:
            case x.Global() | x.Local() | x.Apply(Op.GET, (x.Global(), x.Local() | x.Lit())):
                return bound.isdisjoint(x.free_names(part))
        return isinstance(part, x.Call)

    def rename(part: x.Expr) -> x.Expr:
        if is_input(part):
            return inputs.setdefault(part, x.Local(str(len(inputs)), part.type))
        return x.map_children(rename, part)

    return rename(expr), list(inputs.values())


def _has_varying_call(expr: x.Expr) -> bool:
    """Return whether a call depends on a bound name, so that no single input can stand for it."""
    bound = set(x.bound_in(expr))
    calls = x.find_all(expr, x.Call)
    return any(bound & x.free_names(call) for call in calls)


def may_hold(condition: x.Expr) -> bool:
    """Return False only if a condition is certainly never true."""
    values = None if _has_varying_call(condition) else list_values(condition)
    if values is not None:
        return True in values

    # Two of the conjuncts may still contradict each other.
    conjuncts = x.conjuncts(condition)
    if len(conjuncts) <= 2:
        return True
    pairs = itertools.combinations(conjuncts, 2)
    return all(may_hold(x.conjunction(list(pair))) for pair in pairs)
