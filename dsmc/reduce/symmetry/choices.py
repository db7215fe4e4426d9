"""Over-approximates `choose` by `pick`, so that it no longer prefers the first of several names.

The rewritten code has every step of the original, or a range error in its place. It may also have steps
where the original has none, so it does not preserve deadlock, quiescence or fairness.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, default, disj
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.reduce.symmetry.permute import Named, names_in

#: Additional steps can only make it easier to violate or reach one of these.
PRESERVED = (y.Invariant, y.Transition, y.Reachable, y.Assertion, y.NoError, y.Fires)

#: Puts a set of candidates under the conditions and bindings that lead to its `choose`.
_Context = Callable[[x.Expr], x.Expr]


def pick_choices(system: y.System, types: Collection[Named]) -> y.System:
    """Let each `choose` over these types in a statement take any element that fits."""
    rewriter = _Rewriter(system, types)
    actions = tuple(replace(a, body=rewriter.rewrite(a.body)) for a in system.actions)
    return replace(system, init=rewriter.rewrite(system.init), actions=actions)


class _Rewriter:
    def __init__(self, system: y.System, types: Collection[Named]) -> None:
        self._types = types
        self._functions = {f.name: f for f in system.functions}
        self._numbers = itertools.count()
        #: The statements to put before the current one.
        self._picks: list[s.Statement] = []
        #: The functions that contain a choice, and are inlined.
        self._choosing: set[str] = set()
        self._find_choosing()

    def rewrite(self, block: s.Block) -> s.Block:
        """Rewrite the code of a step. Equal code stays equal, which other reductions rely on."""
        self._numbers = itertools.count()
        return self._rewrite_block(block)

    def _rewrite_block(self, block: s.Block) -> s.Block:
        result: list[s.Statement] = []
        for st in block:
            picks: list[s.Statement] = []
            self._picks = picks
            match st:
                case s.Mark() | s.While():
                    pass
                case s.Pick():
                    st = replace(st, domain=self._hoist(st.domain, lambda e: e))
                case _:
                    st = s.map_parts(st, lambda e: self._hoist(e, lambda e: e), lambda inner: inner)
            result += (*picks, s.map_parts(st, lambda e: e, self._rewrite_block))
        return tuple(result)

    def _is_choice(self, e: x.Expr) -> bool:
        match e:
            case x.Fold(x.Quantifier.CHOOSE, (x.Binder(_, of, domain),)) if not x.is_first_of(e):
                return isinstance(domain.type, t.Set) and not names_in(of).isdisjoint(self._types)
        return False

    def _chooses(self, e: x.Expr) -> bool:
        return any(
            self._is_choice(part) or (isinstance(part, x.Call) and part.function in self._choosing)
            for part in x.walk(e)
        )

    def _find_choosing(self) -> None:
        """Go through the functions from the called to the calling ones, which leaves out recursion."""
        pending = dict(self._functions)

        def is_ready(function: y.Function) -> bool:
            return not any(
                isinstance(p, x.Call) and p.function in pending for p in x.walk(function.body)
            )

        while ready := list(filter(is_ready, pending.values())):
            self._choosing |= {f.name for f in ready if self._chooses(f.body)}
            pending = {name: f for name, f in pending.items() if f not in ready}

    def _hoist(self, e: x.Expr, context: _Context) -> x.Expr:
        """Replace the choices by picked names. Those under a quantifier stay."""

        def hoist_if(condition: x.Expr, part: x.Expr) -> x.Expr:
            return self._hoist(
                part, lambda c: context(x.Cond(condition, c, default(c.type), c.type))
            )

        if not self._chooses(e):
            return e
        match e:
            case x.Fold():
                return self._pick(e, context) if self._is_choice(e) else e
            case x.Cond(test, yes, no, of):
                test = self._hoist(test, context)
                return x.Cond(test, hoist_if(test, yes), hoist_if(x.negation(test), no), of)
            case x.Apply(Op.AND | Op.OR | Op.IMPLIES as op, (left, right)):
                left = self._hoist(left, context)
                return apply(op, left, hoist_if(x.negation(left) if op is Op.OR else left, right))
            case x.Let(name, value, body, of):
                value = self._hoist(value, context)
                body = self._hoist(body, lambda c: context(x.Let(name, value, c, c.type)))
                return x.Let(name, value, body, of)
            case x.Call(name) if name in self._choosing:
                return self._hoist(self._inline(e), context)
        return x.map_children(lambda child: self._hoist(child, context), e)

    def _inline(self, call: x.Call) -> x.Expr:
        function, suffix = self._functions[call.function], own(f".call{next(self._numbers)}")
        parameters = [name for name, _ in function.parameters]
        names = {name: name + suffix for name in (*parameters, *x.bound_in(function.body))}
        body = x.renamed(function.body, names)
        for name, argument in zip(parameters, call.args, strict=True):
            body = x.Let(names[name], argument, body, body.type)
        return body

    def _pick(self, choice: x.Fold, context: _Context) -> x.Expr:
        """Without a candidate any name is picked, and evaluating the result is a range error."""
        (binder,), number = choice.binders, next(self._numbers)
        of, sets = binder.type, t.Set(binder.type)
        fitting = replace(binder, where=apply(Op.AND, binder.where, choice.body))
        fits = x.Local(own(f"candidates{number}"), sets)
        picked, element = x.Local(own(f"chosen{number}"), of), x.Local(binder.name, of)
        is_allowed = disj(apply(Op.IN, picked, fits), x.equal(fits, default(sets)))
        self._picks += (
            s.Let(fits.name, context(x.Fold(x.Quantifier.SET, (fitting,), element, sets))),
            s.Pick(picked.name, of, x.whole(of), is_allowed).at(choice.span),
        )
        candidate = x.Binder(binder.name, of, fits, x.TRUE)
        return x.Fold(x.Quantifier.THE, (candidate,), x.equal(element, picked), of).at(choice.span)
