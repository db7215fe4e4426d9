"""LTL formulas in negation normal form, whose atoms are the fact bits of a state.

Each state predicate has two facts: that it may be true, and that it may be false. A predicate that
is undefined in a state has both, so it violates whatever it can.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TypeAlias, assert_never

from dsmc.base.frozen import Frozen
from dsmc.ir import temporal as f
from dsmc.ir.expr import Expr


class Fact(Frozen):
    """One of these bits is set in the current state. Without bits, it is false."""

    bits: int


class And(Frozen):
    """Conjunction."""

    left: Normal
    right: Normal


class Or(Frozen):
    """Disjunction."""

    left: Normal
    right: Normal


class Next(Frozen):
    """The operand is true after one step."""

    of: Normal


class Until(Frozen):
    """`right` eventually becomes true, and `left` is true until then."""

    left: Normal
    right: Normal


class Release(Frozen):
    """`right` is true up to and including the first state with `left`, or forever."""

    left: Normal
    right: Normal


Normal: TypeAlias = "Fact | And | Or | Next | Until | Release"

#: The bit that is set in every state.
ALWAYS_SET = 1
TRUE = Fact(ALWAYS_SET)
FALSE = Fact(0)
#: A formula with more disjuncts is not split, because one automaton is then smaller.
_MAX_DISJUNCTS = 64


def may_be(predicate: int, value: bool) -> int:
    """Return the fact bit which says that the predicate with this number may have a value.

    Bit 0 is `ALWAYS_SET`. Each predicate then has two bits: "may be true" and "may be false".
    """
    return 1 << (1 + 2 * predicate + (not value))


def negate(formula: f.Formula, get_number: Callable[[Expr], int]) -> Normal:
    """Return the negation of a property in normal form, given the numbers of its predicates."""
    return _normalise(formula, get_number, positive=False)


def _normalise(formula: f.Formula, get_number: Callable[[Expr], int], *, positive: bool) -> Normal:
    """Convert a formula, or its negation unless `positive`, by pushing negations to the atoms."""

    def convert(operand: f.Formula) -> Normal:
        return _normalise(operand, get_number, positive=positive)

    match formula:
        case f.Now(predicate):
            return Fact(may_be(get_number(predicate), positive))
        case f.Not(operand):
            return _normalise(operand, get_number, positive=not positive)
        case f.Both(left, right):
            return (And if positive else Or)(convert(left), convert(right))
        case f.Either(left, right):
            return (Or if positive else And)(convert(left), convert(right))
        case f.Next(operand):
            return Next(convert(operand))
        case f.Until(left, right):
            return (Until if positive else Release)(convert(left), convert(right))
        case f.Always(operand):
            return Release(FALSE, convert(operand)) if positive else Until(TRUE, convert(operand))
        case f.Eventually(operand):
            return Until(TRUE, convert(operand)) if positive else Release(FALSE, convert(operand))
        case _:
            assert_never(formula)


def split_disjuncts(formula: Normal) -> list[Normal]:
    """Return formulas whose disjunction is equivalent to the formula."""
    match formula:
        case Or(left, right):
            found = [*split_disjuncts(left), *split_disjuncts(right)]
        case Until(left, right):  # a U (b ∨ c) = (a U b) ∨ (a U c)
            found = [Until(left, goal) for goal in split_disjuncts(right)]
        case And(left, right):
            found = [And(a, b) for a in split_disjuncts(left) for b in split_disjuncts(right)]
        case _:
            found = [formula]
    return found if len(found) <= _MAX_DISJUNCTS else [formula]


def holds_on_lasso(formula: Normal, facts: Sequence[int], cycle_start: int) -> bool:
    """Evaluate a formula on the run whose states have these facts, and repeat from `cycle_start`."""
    return _evaluate(formula, facts, cycle_start)[0]


def _evaluate(formula: Normal, facts: Sequence[int], cycle_start: int) -> list[bool]:
    """Return the truth value of a formula at each position of a lasso."""

    def evaluate(operand: Normal) -> list[bool]:
        return _evaluate(operand, facts, cycle_start)

    match formula:
        case Fact(bits):
            return [bool(fact & bits) for fact in facts]
        case And(left, right):
            return [a and b for a, b in zip(evaluate(left), evaluate(right), strict=True)]
        case Or(left, right):
            return [a or b for a, b in zip(evaluate(left), evaluate(right), strict=True)]
        case Next(operand):
            values = evaluate(operand)
            return [*values[1:], values[cycle_start]]
        case Until(left, right):
            return _evaluate_until(evaluate(left), evaluate(right), cycle_start)
        case Release(left, right):  # the dual of `until`
            not_left = [not value for value in evaluate(left)]
            not_right = [not value for value in evaluate(right)]
            return [not value for value in _evaluate_until(not_left, not_right, cycle_start)]
        case _:
            assert_never(formula)


def _evaluate_until(left: list[bool], right: list[bool], cycle_start: int) -> list[bool]:
    """Return the least solution of `x = right ∨ (left ∧ next x)` at each position of a lasso."""
    values = [False] * len(left)
    for _ in range(2):  # the second backward pass carries the values around the cycle
        following = values[cycle_start]
        for position in reversed(range(len(left))):
            following = values[position] = right[position] or (left[position] and following)
    return values
