"""Why an expression has a value that passes a test: as a formula over facts about the state.

What is said is enough: in every run in which the formula is true, the expression has a value there, and the
value passes the test. Where nothing better is known, all that it is made of is what it is.
"""

from __future__ import annotations

from abc import ABC, abstractmethod

from dsmc.backends.python.worlds import make_world
from dsmc.checker.strategies.lineage.facts import (
    Fact,
    OneOf,
    Test,
    equal,
    parts_of_bag,
    parts_of_set,
)
from dsmc.checker.strategies.lineage.slots import Slot, Slots
from dsmc.checker.strategies.lineage.things import Made, Scope, Thing
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import evaluate
from dsmc.ir.expr import Expr
from dsmc.ir.ops import Op
from dsmc.ir.system import System
from dsmc.ir.total import total as has_value
from dsmc.ir.types import Value
from dsmc.smt.monotone import TRUE, Formulas, Id


class Reasons(ABC):
    """Reasons of expressions: the same wherever the state is the same."""

    def __init__(self, system: System, slots: Slots) -> None:
        self.formulas: Formulas[Fact] = Formulas()
        self.functions = system.functions_by_name
        self._system = system
        self._slots = slots
        self._known: dict[int, tuple[Expr, bool]] = {}
        self.all, self.any = self.formulas.all, self.formulas.any
        self.at_least = self.formulas.at_least

    def total(self, e: Expr) -> bool:
        """Has it always a value?"""
        if id(e) not in self._known:
            self._known[id(e)] = (e, has_value(e, self.functions))
        return self._known[id(e)][1]

    # ------------------------------------------------------------ values

    def value(self, e: Expr, scope: Scope) -> Value:
        """What it is. Raises `RangeError`."""
        return evaluate(e, make_world(self._system, scope.values), scope.plain)

    def thing(self, e: Expr, scope: Scope) -> Thing:
        """The value with its reasons."""
        return Made(self.value(e, scope), lambda test: self.why(e, scope, test))

    def slot(self, slot: Slot, scope: Scope) -> Thing:
        """What stands in a slot."""
        if slot in scope.written:
            return scope.written[slot]
        value = self._slots.value(scope.values, slot)
        return Made(value, lambda test: self.fact(slot, test))

    def fact(self, slot: Slot, test: Test) -> Id:
        """The fact that a slot passes a test; to be just a set, or some messages, is several facts."""
        facts = (Fact(slot, part) for part in self._parts(slot, test))
        return self.all(self.formulas.literal(fact, positive=True) for fact in facts)

    def _parts(self, slot: Slot, test: Test) -> list[Test]:
        match test, self._slots.type(slot):
            case OneOf(values), t.Bag() if len(values) == 1 and self._slots.is_bag(slot.variable):
                return parts_of_bag(next(iter(values)))
            case OneOf(values), t.Set(of) if len(values) == 1:
                return parts_of_set(next(iter(values)), of)
            case _:
                return [test]

    def exact(self, e: Expr, scope: Scope) -> Id:
        """Why it is just what it is."""
        return self.why(e, scope, equal(self.value(e, scope)))

    def truth(self, e: Expr, scope: Scope, *, wanted: bool) -> Id:
        """Why a condition is true, or false."""
        return self.why(e, scope, equal(wanted))

    # ------------------------------------------------------------ reasons

    @abstractmethod
    def why(self, e: Expr, scope: Scope, test: Test) -> Id:
        """Return the reasons why its value passes a test, which it does."""

    def parts(self, e: Expr, scope: Scope) -> Id:
        """Because all that it is made of is what it is."""
        return self.all([self.exact(child, scope) for child in x.children(e)])

    def unless_total(self, e: Expr, scope: Scope) -> Id:
        """Why it has a value at all."""
        return TRUE if self.total(e) else self.exact(e, scope)

    # ------------------------------------------------------------ places

    def way(self, e: Expr) -> tuple[str, list[Expr]] | None:
        """The variable and the keys, if the expression is a place."""
        match e:
            case x.Global(name):
                return name, []
            case x.Apply(Op.GET, (of, key)):
                way = self.way(of)
                return way and (way[0], [*way[1], key])
            case _:
                return None
