"""Over-approximate `choose` by `pick`, so that it no longer prefers the first of several names.

Example: `leader := choose p in Peer: p.up` takes the lowest peer that is up, which breaks symmetry. A `pick`
is a statement, so it is *hoisted* out of the expression:

    let candidates = {p for p in Peer if p.up}
    pick chosen in Peer where chosen in candidates or candidates == {}
    leader := the p in candidates: p == chosen

The rewritten code has every step of the original, or a range error in its place, because:

1. the first fitting element is a candidate, and the `pick` never blocks (`_replace_by_pick`);
2. a `choose` is hoisted only if its statement evaluates it at most once (`_hoist_from_statement`, `_hoist`).

It may also have steps where the original has none. So it does not preserve deadlock, quiescence or fairness,
and is used only for the kinds of property in `PRESERVED`.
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
from dsmc.ir.traversal import map_blocks
from dsmc.reduce.symmetry.permute import Named, names_in

#: Additional steps can only make it easier to violate or reach one of these.
PRESERVED = (y.Invariant, y.Transition, y.Reachable, y.Assertion, y.NoError, y.Fires)

#: Wraps a set of candidates in the conditions and bindings that lead to its `choose`, so that the set can
#: be evaluated before the statement. It is empty where the `choose` is not reached.
_Context = Callable[[x.Expr], x.Expr]


def pick_choices(system: y.System, types: Collection[Named]) -> y.System:
    """Let each `choose` over these types in a statement take any element that fits."""
    rewriter = _Rewriter(system, types)
    actions = [replace(action, body=rewriter.rewrite(action.body)) for action in system.actions]
    return replace(system, init=rewriter.rewrite(system.init), actions=tuple(actions))


class _Rewriter:
    """Replaces each *choice*, a `choose` from a set of one of the given types, by a picked name."""

    def __init__(self, system: y.System, types: Collection[Named]) -> None:
        self._symmetric_types = types
        self._functions = system.functions_by_name
        self._name_suffixes = itertools.count()
        #: The statements to put before the current one.
        self._hoisted: list[s.Statement] = []
        #: The functions that contain a choice, and are inlined.
        self._choosing_functions: set[str] = set()
        self._find_choosing_functions()

    def rewrite(self, block: s.Block) -> s.Block:
        """Rewrite the code of a step."""
        # Each step numbers its new names from 0. So equal code stays equal, as other reductions need.
        self._name_suffixes = itertools.count()
        return self._rewrite_block(block)

    def _rewrite_block(self, block: s.Block) -> s.Block:
        """Put the picks for each statement's choices directly before it, at any depth."""
        result: list[s.Statement] = []
        for statement in block:
            self._hoisted = []
            statement = self._hoist_from_statement(statement)
            result += self._hoisted
            result.append(map_blocks(statement, self._rewrite_block))
        return tuple(result)

    def _hoist_from_statement(self, statement: s.Statement) -> s.Statement:
        """Replace each `choose` that a statement evaluates at most once by a name that is picked before it.

        The picks are appended to `_hoisted`. A `choose` that is evaluated repeatedly stays, since one pick
        could not stand for all its results.
        """

        def hoist(expression: x.Expr) -> x.Expr:
            return self._hoist(expression, context=lambda candidates: candidates)

        match statement:
            case s.Mark():
                return statement  # it only labels the step for traces
            case s.While():
                return statement  # its condition is evaluated again after each iteration
            case s.Pick():
                # Its `where` is evaluated for each element.
                return replace(statement, domain=hoist(statement.domain))
        return s.map_parts(statement, hoist, lambda inner_block: inner_block)

    def _is_choice(self, expression: x.Expr) -> bool:
        """Return whether an expression is a `choose` whose result depends on the order of the types."""
        match expression:
            case x.Fold(x.Quantifier.CHOOSE, (binder,)):
                if x.is_first_of(expression):
                    return False  # `any_order` handles the loops of processes
                is_from_set = isinstance(binder.domain.type, t.Set)
                return is_from_set and not names_in(binder.type).isdisjoint(self._symmetric_types)
        return False

    def _contains_choice(self, expression: x.Expr) -> bool:
        """Return whether an expression has a choice, or calls a function that is known to have one."""
        for part in x.walk(expression):
            if self._is_choice(part):
                return True
            if isinstance(part, x.Call) and part.function in self._choosing_functions:
                return True
        return False

    def _find_choosing_functions(self) -> None:
        """Fill `_choosing_functions`, visiting each function after all those that it calls.

        This never reaches a recursive function, which could not be inlined.
        """
        pending = dict(self._functions)

        def is_ready(function: y.Function) -> bool:
            calls = x.find_all(function.body, x.Call)
            return not any(call.function in pending for call in calls)

        while ready := list(filter(is_ready, pending.values())):
            for function in ready:
                if self._contains_choice(function.body):
                    self._choosing_functions.add(function.name)
                del pending[function.name]

    def _hoist(self, expression: x.Expr, context: _Context) -> x.Expr:
        """Replace each `choose` in an expression by a picked name, and append the picks to `_hoisted`.

        `context` wraps an expression in the conditions and bindings under which this one is evaluated. In
        `if c then (choose …) else …`, the candidates are computed only where `c` holds, since elsewhere
        they might be undefined.
        """
        if not self._contains_choice(expression):
            return expression

        match expression:
            case x.Fold() if self._is_choice(expression):
                return self._replace_by_pick(expression, context)
            case x.Fold():
                return expression  # a choice under a quantifier is made once for each element
            case x.Cond(test, then, orelse, of):
                test = self._hoist(test, context)
                then = self._hoist(then, _add_condition(context, test))
                orelse = self._hoist(orelse, _add_condition(context, x.negation(test)))
                return x.Cond(test, then, orelse, of)
            case x.Apply(Op.AND | Op.OR | Op.IMPLIES as op, (left, right)):
                left = self._hoist(left, context)
                evaluates_right = x.negation(left) if op is Op.OR else left
                right = self._hoist(right, _add_condition(context, evaluates_right))
                return apply(op, left, right)
            case x.Let(name, value, body, of):
                value = self._hoist(value, context)
                body = self._hoist(body, _add_binding(context, name, value))
                return x.Let(name, value, body, of)
            case x.Call(name) if name in self._choosing_functions:
                return self._hoist(self._inline(expression), context)
        return x.map_children(lambda child: self._hoist(child, context), expression)

    def _inline(self, call: x.Call) -> x.Expr:
        """Return the body of the called function, with fresh names and a `let` for each argument."""
        function = self._functions[call.function]
        parameters = [name for name, _ in function.parameters]
        suffix = own(f".call{next(self._name_suffixes)}")
        fresh_names = {name: name + suffix for name in (*parameters, *x.bound_in(function.body))}

        body = x.renamed(function.body, fresh_names)
        for name, argument in zip(parameters, call.args, strict=True):
            body = x.Let(fresh_names[name], argument, body, body.type)
        return body

    def _replace_by_pick(self, choice: x.Fold, context: _Context) -> x.Expr:
        """Append a `pick` that stands for a `choose` to `_hoisted`, and return the expression for its result.

        `choose p in Peer: p.up` prefers the first peer, which breaks symmetry. The pick takes any that
        fits. If none does, it takes any peer, and reading the result is a range error, as the `choose` was.
        """
        (binder,) = choice.binders
        element = x.Local(binder.name, binder.type)
        number = next(self._name_suffixes)
        candidates = x.Local(own(f"candidates{number}"), t.Set(element.type))
        chosen = x.Local(own(f"chosen{number}"), element.type)

        # let candidates = {p for p in Peer if p.up}
        each_fitting = replace(binder, where=apply(Op.AND, binder.where, choice.body))
        all_fitting = x.Fold(x.Quantifier.SET, (each_fitting,), element, candidates.type)
        self._hoisted.append(s.Let(candidates.name, context(all_fitting)))

        # pick chosen in Peer where chosen in candidates or candidates == {}
        has_no_candidate = x.equal(candidates, default(candidates.type))
        is_allowed = disj(apply(Op.IN, chosen, candidates), has_no_candidate)
        pick = s.Pick(chosen.name, chosen.type, x.whole(chosen.type), is_allowed)
        self._hoisted.append(pick.at(choice.span))

        # the p in candidates: p == chosen
        each_candidate = x.Binder(element.name, element.type, candidates, x.TRUE)
        result = x.Fold(x.Quantifier.THE, (each_candidate,), x.equal(element, chosen), element.type)
        return result.at(choice.span)


def _add_condition(context: _Context, condition: x.Expr) -> _Context:
    """Extend a *context*, which wraps a set of candidates in the conditions that lead to its `choose`.

    The new one gives `if condition then candidates else {}` inside the old one, so the candidates are not
    evaluated where the `choose` would not be.
    """

    def wrap(candidates: x.Expr) -> x.Expr:
        empty = default(candidates.type)
        return context(x.Cond(condition, candidates, empty, candidates.type))

    return wrap


def _add_binding(context: _Context, name: str, value: x.Expr) -> _Context:
    """Extend a wrapper of the candidates of a `choose`, so that they can use `let name = value`."""
    return lambda candidates: context(x.Let(name, value, candidates, candidates.type))
