"""Derives the reasons for each kind of expression, or hands it to the module for that kind."""

from __future__ import annotations

from dsmc.checker.strategies.lineage.facts import (
    Has,
    Lacks,
    NoneOf,
    OneOf,
    Only,
    Test,
    holds,
)
from dsmc.checker.strategies.lineage.folds import Folds
from dsmc.checker.strategies.lineage.operators import Operators
from dsmc.checker.strategies.lineage.reasons import Reasons
from dsmc.checker.strategies.lineage.slots import Slot, Slots
from dsmc.checker.strategies.lineage.things import Scope, exactly
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.expr import Expr
from dsmc.ir.ops import RangeError
from dsmc.ir.system import System
from dsmc.ir.types import Value, rank
from dsmc.smt.monotone import TRUE, Id


class Deriver(Reasons):
    """The complete implementation of `Reasons`."""

    def __init__(self, system: System, slots: Slots) -> None:
        super().__init__(system, slots)
        self._operators = Operators(self, slots)
        self._folds = Folds(self)

    def why(self, e: Expr, scope: Scope, test: Test) -> Id:
        """Return a formula over facts of the state that guarantees that the value of `e` passes a `test`.

        The value must pass it in the present state. Example: if `a` and `b` are true, the formula for `a or
        b` being true is "`a` is true, or `b` is". The fallback requires all operands to keep their present
        values.
        """
        match e, test:
            case x.Lit(), _:
                return TRUE
            case x.Local(name), _:
                return scope.names[name].why(test)
            case _, OneOf(values) if isinstance(e.type, t.Set) and len(values) == 1:
                return self._why_set_equals(e, scope, next(iter(values)))
            case x.Apply(), _:
                if entry := self.way(e):  # it has the form `variable[keys]`
                    variable, keys = entry
                    return self._why_entry(variable, keys, scope, test)
                return self._operators.apply(e, scope, test)
            case x.Global(name), _:
                return self._why_entry(name, [], scope, test)
            case x.Fold(), _:
                return self._folds.why(e, scope, test)
            case x.Cond(), _:
                return self._why_conditional(e, scope, test)
            case x.Let(name, value, body), _:
                inner = scope.named(name, self.thing(value, scope))
                return self.all([self.unless_total(value, scope), self.why(body, inner, test)])
            case x.Call(), _:
                return self._why_call(e, scope, test)
            case x.IsCase(of, case), _ if isinstance(of.type, t.Option):
                return self._why_present(of, scope, wanted=self.value(e, scope) is (case == 1))
            case x.Field(of, 1, 0), OneOf(values) if isinstance(of.type, t.Option):
                return self.why(of, scope, OneOf(frozenset((1, v) for v in values)))
            case x.Make(t.Set(), args), _:
                return self._why_set_literal(args, scope, test)
            case x.Make(t.Option(), _, 1), NoneOf(values) if values == {(0,)}:
                return self.unless_total(e, scope)
            case x.Convert(of, _), _ if isinstance(e.type, t.Int) and self.total(e):
                return self.why(of, scope, test)
            case _:
                return self.parts(e, scope)

    def _why_set_equals(self, e: Expr, scope: Scope, value: frozenset[Value]) -> Id:
        """Return the reasons why a set has exactly this value: it has each of its elements, and no others."""
        elements = [self.why(e, scope, Has(element)) for element in sorted(value, key=repr)]
        assert isinstance(e.type, t.Set)
        is_full = len(value) == t.size(e.type.of)
        if is_full and value:
            return self.all(elements)  # no other element exists
        return self.all([*elements, self.why(e, scope, Only(value))])

    def _why_entry(self, variable: str, keys: list[Expr], scope: Scope, test: Test) -> Id:
        """Return the reasons why `variable[keys]` passes a test: the keys stay, and the entry passes.

        An entry that is stored in several slots must keep its exact value in each.
        """
        ranks = tuple(rank(key.type, self.value(key, scope)) for key in keys)
        keys_stay = [self.exact(key, scope) for key in keys]
        slots = list(self._slots.under(variable, ranks))
        if slots == [Slot(variable, ranks)]:
            return self.all([*keys_stay, self.slot(slots[0], scope).why(test)])
        return self.all([*keys_stay, *(exactly(self.slot(slot, scope)) for slot in slots)])

    def _why_conditional(self, e: x.Cond, scope: Scope, test: Test) -> Id:
        """Return the reasons why `if c then a else b` passes a test.

        The condition keeps its value and the chosen branch passes. If both branches pass and the condition
        cannot fail, it is also enough that both do.
        """
        chosen = bool(self.value(e.condition, scope))
        branch = self.why(e.yes if chosen else e.no, scope, test)
        condition = self.truth(e.condition, scope, wanted=chosen)
        alternatives = [self.all([condition, branch])]
        try:
            other = e.no if chosen else e.yes
            if self.total(e.condition) and holds(test, self.value(other, scope)):
                alternatives.append(self.all([branch, self.why(other, scope, test)]))
        except RangeError:
            pass
        return self.any(alternatives)

    def _why_call(self, e: x.Call, scope: Scope, test: Test) -> Id:
        """Return the reasons why a call passes a test: its arguments are defined, and its body passes."""
        function = self.functions[e.function]
        arguments = [self.thing(arg, scope) for arg in e.args]
        names = {
            name: thing for (name, _), thing in zip(function.parameters, arguments, strict=True)
        }
        are_defined = [self.unless_total(arg, scope) for arg in e.args]
        return self.all([*are_defined, self.why(function.body, scope.only(names), test)])

    def _why_set_literal(self, args: tuple[Expr, ...], scope: Scope, test: Test) -> Id:
        """Return the reasons why a set literal such as `{a, b}` passes a test.

        It has a value if any argument equals that, and lacks it if all differ.
        """
        match test:
            case Has(element):
                are_defined = self.all([self.unless_total(arg, scope) for arg in args])
                matching = [
                    self.exact(arg, scope) for arg in args if self.value(arg, scope) == element
                ]
                return self.all([are_defined, self.any(matching)])
            case Lacks(element):
                differs = NoneOf(frozenset({element}))
                return self.all([self.why(arg, scope, differs) for arg in args])
            case Only(elements):
                return self.all([self.why(arg, scope, OneOf(elements)) for arg in args])
            case _:
                return self.all([self.exact(arg, scope) for arg in args])

    def _why_present(self, of: Expr, scope: Scope, *, wanted: bool) -> Id:
        """Return the reasons why an optional value is present (if `wanted`), or absent."""
        nothing: frozenset[Value] = frozenset({(0,)})
        return self.why(of, scope, NoneOf(nothing) if wanted else OneOf(nothing))
