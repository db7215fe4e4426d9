"""Rewrites conditions into equivalent ones in which `steady.py` can follow each timer."""

from __future__ import annotations

from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.access import find_called
from dsmc.ir.build import conj, disj
from dsmc.ir.ops import Op
from dsmc.ir.total import Functions, total


class Exclusion(NamedTuple):
    """A conjunct of the tick's guard: no choice for the `binders` passes all `tests`."""

    binders: tuple[x.Binder, ...]
    tests: tuple[x.Expr, ...]


def list_exclusions(guard: x.Expr) -> list[Exclusion]:
    """Split the guard of a tick, and join the branches of each decision.

    Time waits for both branches of an `if` in a punctual thread, so it does not depend on the condition.
    """
    found = [_build_exclusion(_negate(part)) for part in x.conjuncts(guard)]
    waiting = list(found)
    while waiting:
        binders, tests = one = waiting.pop()
        if not tests or one not in found:
            continue
        other = Exclusion(binders, (*tests[:-1], *x.conjuncts(_negate(tests[-1]))))
        if other in found:
            found[found.index(one)] = joined = Exclusion(binders, tests[:-1])
            found.remove(other)
            waiting += (each for each in found if each.tests[:1] == joined.tests[:1])
    return found


def _build_exclusion(e: x.Expr) -> Exclusion:
    match e:
        case x.Fold(x.Quantifier.EXISTS, binders, body):
            inner = _build_exclusion(body)
            return Exclusion((*binders, *inner.binders), inner.tests)
    return Exclusion((), tuple(x.conjuncts(e)))


def _negate(e: x.Expr) -> x.Expr:
    return e.args[0] if isinstance(e, x.Apply) and e.op is Op.NOT else x.negation(e)


def inline(e: x.Expr, functions: Functions) -> x.Expr:
    """Return an expression that is no `let`, call, or field of a new value. A recursive call stays."""
    match e:
        case x.Let(name, value, body):
            return inline(x.substitute(body, {name: value}), functions)
        case x.Call(name, args) if name not in find_called((functions[name].body,), functions):
            function = functions[name]
            values = dict(zip((name for name, _ in function.parameters), args, strict=True))
            return inline(x.substitute(function.body, values), functions)
        case x.Field(of, case) | x.IsCase(of, case):
            made = inline(of, functions)
            if isinstance(made, x.Make) and made.case == case and total(made, functions):
                return inline(made.args[e.index], functions) if isinstance(e, x.Field) else x.TRUE
    return e


def unroll_search(binder: x.Binder, body: x.Expr) -> x.Expr | None:
    """Return `exists binder: body` with the elements of the domain in the body, if the domain lists them.

    This may change the order of evaluation, so the quantifier must cause no range error.
    """

    def instantiate(element: x.Expr) -> x.Expr:
        return x.substitute(conj(binder.where, body), {binder.name: element})

    def quantify_over(domain: x.Expr) -> x.Expr:
        return x.Fold(x.Quantifier.EXISTS, (replace(binder, domain=domain),), body, t.BOOL)

    match x.avoid_names(binder.domain, x.free_names(body) | x.free_names(binder.where)):
        case x.Make(_, elements):
            return disj(*map(instantiate, elements))
        case x.Apply(Op.CONCAT, halves):
            return disj(*map(quantify_over, halves))
        case x.Convert(inner) if isinstance(binder.type, t.Int):
            return quantify_over(inner)
        case x.Fold(x.Quantifier.BAG | x.Quantifier.SEQ | x.Quantifier.SET, binders, element):
            return x.Fold(x.Quantifier.EXISTS, binders, instantiate(element), t.BOOL)
    return None
