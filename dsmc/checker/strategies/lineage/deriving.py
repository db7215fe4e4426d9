"""Derives the reasons for each kind of expression, or hands it to the module for that kind."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.checker.strategies.lineage.facts import (
    Has,
    Lacks,
    Least,
    Most,
    NoneOf,
    OneOf,
    Only,
    Test,
    holds,
)
from dsmc.checker.strategies.lineage.reasons import Reasons
from dsmc.checker.strategies.lineage.slots import Slot, Slots
from dsmc.checker.strategies.lineage.things import Known, Scope, exactly
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import members
from dsmc.ir.expr import Expr, Quantifier
from dsmc.ir.ops import Op, RangeError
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


# ---------------------------------------------------------------- folds
# Why what a quantifier or a sum gives passes a test.


class Folds:
    """Reasons of folds, from those of what they go through."""

    def __init__(self, reasons: Reasons) -> None:
        self._of = reasons

    def why(self, e: x.Fold, scope: Scope, test: Test) -> Id:
        """The reasons for what a fold gives passing a test."""
        wheres = [part for binder in e.binders for part in (binder.where, binder.domain)]
        simple = len(e.binders) == 1 and isinstance(e.binders[0].domain.type, t.Set)
        if not all(map(self._of.total, (*wheres, e.body))):
            return self._every(e, scope)
        match e.quantifier:
            case Quantifier.EXISTS | Quantifier.FORALL:
                witness = e.quantifier is Quantifier.EXISTS
                if bool(self._of.value(e, scope)) is witness:
                    return self._some(e.binders, e.body, scope, wanted=witness)
                return self._none(e.binders, e.body, scope, unwanted=witness)
            case Quantifier.SUM if simple and e.body == x.Lit(1, e.body.type):
                return self._number(e, scope, test)
            case Quantifier.SET if simple and not isinstance(test, OneOf | NoneOf):
                return self._collected(e, scope, test)
            case _:
                return self._every(e, scope)

    def _each(self, binder: x.Binder, scope: Scope) -> Iterator[tuple[Value, Scope, bool]]:
        """The members of a domain, each with its scope, and whether it is looked at."""
        domain = self._of.value(binder.domain, scope)
        for value in dict.fromkeys(members(binder.domain.type, domain)):
            inner = scope.named(binder.name, Known(value))
            yield value, inner, bool(self._of.value(binder.where, inner))

    def _some(self, binders: tuple[x.Binder, ...], body: Expr, scope: Scope, *, wanted: bool) -> Id:
        """Why the body is as wanted for some values."""
        if not binders:
            return self._of.truth(body, scope, wanted=wanted)
        first, rest = binders[0], binders[1:]
        return self._of.any([
            self._of.all([
                self._of.why(first.domain, scope, Has(value)),
                self._of.truth(first.where, inner, wanted=True),
                self._some(rest, body, inner, wanted=wanted),
            ])
            for value, inner, looked_at in self._each(first, scope)
            if looked_at and self._is_some_value(rest, body, inner, wanted=wanted)
        ])  # fmt: skip

    def _is_some_value(
        self, binders: tuple[x.Binder, ...], body: Expr, scope: Scope, *, wanted: bool
    ) -> bool:
        if not binders:
            return bool(self._of.value(body, scope)) is wanted
        first, rest = binders[0], binders[1:]
        return any(
            looked_at and self._is_some_value(rest, body, inner, wanted=wanted)
            for _, inner, looked_at in self._each(first, scope)
        )

    def _none(
        self, binders: tuple[x.Binder, ...], body: Expr, scope: Scope, *, unwanted: bool
    ) -> Id:
        """Why the body is as unwanted for no values."""
        if not binders:
            return self._of.truth(body, scope, wanted=not unwanted)
        first, rest = binders[0], binders[1:]
        whole = self._of.value(first.domain, scope)
        parts = [self._of.why(first.domain, scope, Only(frozenset(whole)))]
        for _, inner, looked_at in self._each(first, scope):
            if looked_at:
                parts.append(self._none(rest, body, inner, unwanted=unwanted))
            else:
                parts.append(self._of.truth(first.where, inner, wanted=False))
        return self._of.all(parts)

    def _every(self, e: x.Fold, scope: Scope) -> Id:
        """All that is looked at is what it is."""
        ends = {Quantifier.EXISTS: True, Quantifier.FORALL: False}.get(e.quantifier)
        return self._of.all(self._seen(e.binders, e.body, scope, ends))

    def _seen(
        self, binders: tuple[x.Binder, ...], body: Expr, scope: Scope, ends: bool | None
    ) -> list[Id]:
        """Why each part is what it is, up to the first body that `ends` it: that comes as the last."""
        if not binders:
            return [self._of.exact(body, scope)]
        first, rest = binders[0], binders[1:]
        parts = [self._of.exact(first.domain, scope)]
        for _, inner, looked_at in self._each(first, scope):
            parts.append(self._of.truth(first.where, inner, wanted=looked_at))
            if looked_at:
                parts += self._seen(rest, body, inner, ends)
                if ends is not None and self._is_some_value(rest, body, inner, wanted=ends):
                    break
        return parts

    def _number(self, e: x.Fold, scope: Scope, test: Test) -> Id:
        """How many members of a set there are that are looked at."""
        binder = e.binders[0]
        seen = list(self._each(binder, scope))
        there = [
            self._of.all([
                self._of.why(binder.domain, scope, Has(value)),
                self._of.truth(binder.where, inner, wanted=True),
            ])
            for value, inner, looked_at in seen if looked_at
        ]  # fmt: skip
        away = [
            self._of.truth(binder.where, inner, wanted=False) for _, inner, looked_at in seen
            if not looked_at
        ]  # fmt: skip
        only = self._of.why(binder.domain, scope, Only(frozenset(value for value, _, _ in seen)))
        match test:
            case Least(number):
                return self._of.at_least(number, there)
            case Most(number):
                return self._of.all([only, self._of.at_least(len(seen) - number, away)])
            case _:
                return self._of.all([only, *there, *away])

    def _collected(self, e: x.Fold, scope: Scope, test: Test) -> Id:
        """A set of the values of the body."""
        binder = e.binders[0]
        seen = list(self._each(binder, scope))
        if isinstance(test, Has):
            return self._of.any([
                self._of.all([
                    self._of.why(binder.domain, scope, Has(value)),
                    self._of.truth(binder.where, inner, wanted=True),
                    self._of.exact(e.body, inner),
                ])
                for value, inner, looked_at in seen
                if looked_at and self._of.value(e.body, inner) == test.element
            ])  # fmt: skip
        one = OneOf(test.elements) if isinstance(test, Only) else NoneOf(frozenset({test.element}))  # type: ignore[union-attr]
        parts = [self._of.why(binder.domain, scope, Only(frozenset(value for value, _, _ in seen)))]
        for _, inner, looked_at in seen:
            if looked_at:
                parts.append(self._of.why(e.body, inner, one))
            else:
                parts.append(self._of.truth(binder.where, inner, wanted=False))
        return self._of.all(parts)


# ---------------------------------------------------------------- operators
# Why what an operator gives passes a test.

_CONNECTIVES = (Op.AND, Op.OR, Op.IMPLIES)


class Operators:
    """Reasons of operators, from those of their arguments."""

    def __init__(self, reasons: Reasons, slots: Slots) -> None:
        self._of = reasons
        self._slots = slots

    def apply(self, e: x.Apply, scope: Scope, test: Test) -> Id:
        """The reasons for what an operator gives passing a test."""
        match e.op, e.args, test:
            case Op.NOT, (of,), _:
                return self._of.truth(of, scope, wanted=not self._of.value(e, scope))
            case op, (left, right), _ if op in _CONNECTIVES:
                return self._connective(op, left, right, scope)
            case Op.EQ | Op.NE, (left, right), _:
                return self._equation(left, right, scope)
            case Op.LT | Op.LE | Op.GT | Op.GE, (left, right), _:
                return self._comparison(e.op, left, right, scope)
            case Op.ADD | Op.SUB, (left, right), Least() | Most():
                return self._sum(e.op, left, right, scope, test)
            case Op.IN | Op.CONTAINS | Op.BAG_HAS, (element, of), _:
                return self._membership(element, of, scope)
            case Op.SUBSET, (left, right), _:
                return self._subset(left, right, scope)
            case Op.COUNT, (of,), _:
                return self._count(e, of, scope, test)
            case Op.UNION | Op.MINUS | Op.INTERSECT, (left, right), Has() | Lacks() | Only():
                return self._combined(e.op, left, right, scope, test)
            case _:
                return self._of.parts(e, scope)

    def _connective(self, op: Op, left: Expr, right: Expr, scope: Scope) -> Id:
        """Both sides, or the one that decides."""
        first = bool(self._of.value(left, scope))
        decided = not first if op is Op.IMPLIES else first
        decides = op is not Op.AND  # what a side that decides makes of the whole
        left_why = self._of.truth(left, scope, wanted=first)
        second = self._truth_of(right, scope)
        right_decides = second is not None and second is decides and self._of.total(left)
        alone = [self._of.truth(right, scope, wanted=decides)] if right_decides else []
        if decided is decides:
            return self._of.any([left_why, *alone])
        assert second is not None
        return self._of.any(
            [self._of.all([left_why, self._of.truth(right, scope, wanted=second)]), *alone]
        )

    def _truth_of(self, e: Expr, scope: Scope) -> bool | None:
        try:
            return bool(self._of.value(e, scope))
        except RangeError:
            return None

    def _equation(self, left: Expr, right: Expr, scope: Scope) -> Id:
        a, b = self._of.value(left, scope), self._of.value(right, scope)
        if a == b:
            return self._of.all([self._of.exact(left, scope), self._of.exact(right, scope)])
        if isinstance(left.type, t.Set) and isinstance(right.type, t.Set):
            return self._different(left, right, scope)
        one, other = NoneOf(frozenset({b})), NoneOf(frozenset({a}))
        return self._of.any([
            self._of.all([self._of.exact(right, scope), self._of.why(left, scope, one)]),
            self._of.all([self._of.exact(left, scope), self._of.why(right, scope, other)]),
        ])  # fmt: skip

    def _different(self, left: Expr, right: Expr, scope: Scope) -> Id:
        """Why two sets differ: one has an element that the other lacks."""
        a, b = self._of.value(left, scope), self._of.value(right, scope)
        return self._of.any([
            self._of.all([
                self._of.unless_total(left, scope), self._of.unless_total(right, scope),
                self._of.why(left, scope, Has(one) if one in a else Lacks(one)),
                self._of.why(right, scope, Has(one) if one in b else Lacks(one)),
            ])
            for one in sorted(a ^ b, key=repr)
        ])  # fmt: skip

    def _comparison(self, op: Op, left: Expr, right: Expr, scope: Scope) -> Id:
        if op in (Op.GT, Op.GE):
            return self._comparison(Op.LT if op is Op.GT else Op.LE, right, left, scope)
        a, b = self._of.value(left, scope), self._of.value(right, scope)
        true = a < b if op is Op.LT else a <= b
        if true:
            return self._below(left, right, scope, int(op is Op.LT))
        return self._below(right, left, scope, int(op is Op.LE))

    def _below(self, small: Expr, large: Expr, scope: Scope, gap: int) -> Id:
        """Why one number is so much less than another."""
        a, b = self._of.value(small, scope), self._of.value(large, scope)
        least, most = Least(a + gap), Most(b - gap)
        if isinstance(large, x.Lit):
            return self._of.why(small, scope, most)
        if isinstance(small, x.Lit):
            return self._of.why(large, scope, least)
        return self._of.any([
            self._of.all([self._of.exact(small, scope), self._of.why(large, scope, least)]),
            self._of.all([self._of.exact(large, scope), self._of.why(small, scope, most)]),
        ])  # fmt: skip

    def _sum(self, op: Op, left: Expr, right: Expr, scope: Scope, test: Least | Most) -> Id:
        a, b = self._of.value(left, scope), self._of.value(right, scope)
        same, other = type(test), Most if isinstance(test, Least) else Least
        if op is Op.ADD:
            first, second = same(test.number - b), same(test.number - a)
        else:
            first, second = same(test.number + b), other(a - test.number)
        return self._of.any([
            self._of.all([self._of.exact(right, scope), self._of.why(left, scope, first)]),
            self._of.all([self._of.exact(left, scope), self._of.why(right, scope, second)]),
        ])  # fmt: skip

    def _membership(self, element: Expr, of: Expr, scope: Scope) -> Id:
        value, whole = self._of.value(element, scope), self._of.value(of, scope)
        inside = value in whole
        listed = frozenset(whole)
        known = self._of.all([
            self._of.exact(element, scope),
            self._of_collection(of, scope, value, Has(value) if inside else Lacks(value)),
        ])  # fmt: skip
        among = OneOf(listed) if inside else NoneOf(listed)
        if self._of.way(of) is not None and self._slots.is_bag(self._of.way(of)[0]):  # type: ignore[index]
            return known
        return self._of.any(
            [known, self._of.all([self._of.exact(of, scope), self._of.why(element, scope, among)])]
        )

    def _of_collection(self, of: Expr, scope: Scope, value: Value, test: Test) -> Id:
        """Of messages in flight only those between the same nodes matter."""
        way = self._of.way(of)
        if way is not None and not way[1] and self._slots.is_bag(way[0]):
            return self._of.slot(self._slots.of_message(way[0], value), scope).why(test)
        return self._of.why(of, scope, test)

    def _subset(self, left: Expr, right: Expr, scope: Scope) -> Id:
        a, b = self._of.value(left, scope), self._of.value(right, scope)
        if a <= b:
            has = [self._of.why(right, scope, Has(one)) for one in sorted(a, key=repr)]
            return self._of.any([
                self._of.all([self._of.exact(left, scope), self._of.unless_total(right, scope), *has]),
                self._of.all([self._of.exact(right, scope), self._of.why(left, scope, Only(b))]),
            ])  # fmt: skip
        return self._of.any(
            self._of.all(
                [self._of.why(left, scope, Has(one)), self._of.why(right, scope, Lacks(one))]
            )
            for one in sorted(a - b, key=repr)
        )

    def _count(self, e: Expr, of: Expr, scope: Scope, test: Test) -> Id:
        value = self._of.value(of, scope)
        has = [self._of.why(of, scope, Has(one)) for one in sorted(value, key=repr)]
        enough = self._of.unless_total(of, scope)
        match test:
            case Least(number):
                return self._of.all([enough, self._of.at_least(number, has)])
            case Most():
                return self._of.why(of, scope, Only(value))
            case _:
                return self._of.exact(of, scope)

    def _combined(
        self, op: Op, left: Expr, right: Expr, scope: Scope, test: Has | Lacks | Only
    ) -> Id:
        """Sets made of two: what one of them has, or both, or one alone."""
        sides = [(left, test), (right, test)]
        if op is Op.MINUS:
            match test:
                case Only(elements):
                    rest = frozenset(self._of.value(left, scope)) - elements
                    has = [self._of.why(right, scope, Has(one)) for one in sorted(rest, key=repr)]
                    only = self._of.why(left, scope, Only(elements | rest))
                    return self._of.all([only, self._of.unless_total(right, scope), *has])
                case Has(element):
                    sides[1] = (right, Lacks(element))
                case Lacks(element):
                    sides[1] = (right, Has(element))
        good = [
            self._of.all([self._of.why(e, scope, one), self._of.unless_total(other, scope)])
            for (e, one), other in zip(sides, (right, left), strict=True)
            if holds(one, self._of.value(e, scope))
        ]
        if (op is Op.UNION) == isinstance(test, Has):  # one side is enough
            return self._of.any(good)
        return self._of.all(good) if len(good) == len(sides) else self._both(left, right, scope)

    def _both(self, left: Expr, right: Expr, scope: Scope) -> Id:
        return self._of.all([self._of.exact(left, scope), self._of.exact(right, scope)])
