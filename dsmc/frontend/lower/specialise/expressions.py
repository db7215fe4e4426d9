"""Simplifies expressions, given the possible values of hidden variables. Range errors are preserved.

Example: if no entry of `level` is ever `serializable`, then `level[me] == serializable` becomes false. An
expression is replaced by its predicted value only if it cannot fail. The folder records the values that
it has relied on, so the caller folds again when they grow.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypeAlias

from dsmc.frontend.conditions import fold_constant
from dsmc.frontend.lower.specialise.values import PossibleValues
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.total import Functions, total

#: What is known of a local: its value, or the `some(…)` that shows that it is not `none`.
Binding: TypeAlias = x.Lit | x.Make

#: The value of a quantifier over the empty set.
_OVER_NOTHING: dict[x.Quantifier, t.Value] = {
    x.Quantifier.FORALL: True,
    x.Quantifier.EXISTS: False,
    x.Quantifier.SET: frozenset(),
}


def is_empty_set(e: x.Expr) -> bool:
    """Return whether an expression is the literal `{}` of a set."""
    return type(e) is x.Lit and isinstance(e.type, t.Set) and not e.value


class ExpressionFolder:
    """Folds the expressions of one action, and records what the results rely on."""

    def __init__(self, values: PossibleValues, functions: Functions) -> None:
        self._values = values
        self._functions = functions
        #: The possible values of each variable when a result first relied on them.
        self.assumed: dict[str, frozenset[t.Value]] = {}

    def fold(self, e: x.Expr, known: Mapping[str, Binding]) -> x.Expr:
        """Return an expression that has the same value, or range error, in every reachable state."""
        if type(e) is x.Lit:
            return e
        if type(e) is x.Local:
            value = known.get(e.name)
            return value if type(value) is x.Lit else e

        folded = self._fold_operands(e, known)
        if type(folded) is x.Lit:
            return folded
        result = self._predict(folded, known)
        if result is not None and total(folded, self._functions):
            return x.Lit(result, e.type).at(e.span)
        return simplify(folded)

    def _fold_operands(self, e: x.Expr, known: Mapping[str, Binding]) -> x.Expr:
        """Fold the parts of an expression, and skip those that are never evaluated."""
        operands = x.children(e)
        if not operands:
            return e
        first = self.fold(operands[0], known)
        if type(first) is x.Lit:
            match e:
                case x.Apply(Op.AND) if not first.value:
                    return first
                case x.Apply(Op.OR) if first.value:
                    return first
                case x.Cond(_, yes, no):
                    return self.fold(yes if first.value else no, known)
                case x.Let(name, _, body):
                    return self.fold(body, {**known, name: first})
                case x.Fold(quantifier) if quantifier in _OVER_NOTHING and is_empty_set(first):
                    return x.Lit(_OVER_NOTHING[quantifier], e.type)

        others = [self.fold(operand, known) for operand in operands[1:]]
        is_set_update = type(e) is x.Apply and e.op in (Op.UNION, Op.MINUS)
        if is_set_update and is_empty_set(others[0]) and first.type == e.type:
            return first
        replacements = iter((first, *others))
        return x.map_children(lambda _: next(replacements), e)

    def _predict(self, e: x.Expr, known: Mapping[str, Binding]) -> t.Value | None:
        """Return the value that an expression with folded parts has unless it fails, if that is known.

        Failure is left to the caller, because `key? in {}` can fail, but `key != none and key? in {}` cannot.
        """
        match e:
            case x.Apply():
                return self._predict_operation(e, known)
            case x.Global():
                return self._predict_entry(e)
            case x.Lit(value):
                return value
            case x.Let(_, _, body):
                return self._predict(body, known)
            case x.Cond(_, x.Lit() as yes, no) if yes == no:
                return yes.value
            case x.IsCase(x.Local(name), case) if isinstance(option := known.get(name), x.Make):
                return option.case == case
            case x.Call(_, args) if all(type(arg) is x.Lit for arg in args):
                constant = fold_constant(e, self._functions, {})
                return constant.value if constant else None
        return None

    def _predict_operation(self, e: x.Apply, known: Mapping[str, Binding]) -> t.Value | None:
        match e.op, e.args:
            case Op.GET, _:
                return self._predict_entry(e)
            case Op.EQ | Op.NE, (left, x.Lit(value)) if self._excludes(left, value, known):
                return e.op is Op.NE
            case Op.AND, (_, right) if self._predict(right, known) is False:
                return False
            case Op.IN, (_, right) if is_empty_set(right):
                return False
            case Op.MINUS, (left, _) if is_empty_set(left):
                return frozenset()
            case Op.INTERSECT, operands if any(map(is_empty_set, operands)):
                return frozenset()
        return None

    def _predict_entry(self, e: x.Expr) -> t.Value | None:
        variable = self._values.find_variable(e)
        if variable is None or len(self._values.entries[variable]) != 1:
            return None
        self._rely_on(variable)
        (value,) = self._values.entries[variable]
        return value

    def _excludes(self, e: x.Expr, value: t.Value, known: Mapping[str, Binding]) -> bool:
        """Return whether an expression never has this value."""
        if isinstance(e, x.Local) and isinstance(option := known.get(e.name), x.Make):
            case, *_fields = value
            return bool(case != option.case)
        variable = self._values.find_variable(e)
        if variable is None or value in self._values.entries[variable]:
            return False
        self._rely_on(variable)
        return True

    def _rely_on(self, variable: str) -> None:
        self.assumed.setdefault(variable, self._values.entries[variable])
