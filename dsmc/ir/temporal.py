"""What is said of whole runs: formulas of linear temporal logic over conditions on states.

A run that ends stays in its last state for ever; a step that changes nothing is no step.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TypeAlias, assert_never

from dsmc.base.frozen import Node
from dsmc.ir.expr import Expr


class Now(Node):
    """A condition on the present state."""

    expr: Expr


class Not(Node):
    """The opposite."""

    of: Formula


class Both(Node):
    """`and`"""

    left: Formula
    right: Formula


class Either(Node):
    """`or`"""

    left: Formula
    right: Formula


class Next(Node):
    """After one step."""

    of: Formula


class Until(Node):
    """`right` becomes true, and `left` is true before."""

    left: Formula
    right: Formula


class Always(Node):
    """From now on."""

    of: Formula


class Eventually(Node):
    """Now or later."""

    of: Formula


Formula: TypeAlias = "Now | Not | Both | Either | Next | Until | Always | Eventually"


def implies(left: Formula, right: Formula) -> Formula:
    """`left implies right`"""
    return Either(Not(left), right)


def leads_to(trigger: Formula, goal: Formula) -> Formula:
    """Whenever `trigger` is true, `goal` is then or later."""
    return Always(implies(trigger, Eventually(goal)))


def map_conditions(f: Callable[[Expr], Expr], formula: Formula) -> Formula:
    """The formula with `f` applied to each condition."""

    def inside(part: Formula) -> Formula:
        return map_conditions(f, part)

    match formula:
        case Now(e):
            return Now(f(e)).at(formula.span)
        case Not(of) | Next(of) | Always(of) | Eventually(of):
            return type(formula)(inside(of)).at(formula.span)
        case Both(left, right) | Either(left, right) | Until(left, right):
            return type(formula)(inside(left), inside(right)).at(formula.span)
        case _:
            assert_never(formula)


def list_conjuncts(formula: Formula) -> Iterator[Formula]:
    """Yield formulas whose conjunction is equivalent. `always` is distributed over `and`."""
    match formula:
        case Both(left, right):
            yield from list_conjuncts(left)
            yield from list_conjuncts(right)
        case Always(of):
            yield from map(Always, list_conjuncts(of))
        case _:
            yield formula


def is_liveness(formula: Formula, *, is_negated: bool = False) -> bool:
    """Return whether a formula's shape shows that it only waits, so that no finite run refutes it."""
    match formula:
        case Now():
            return False
        case Not(of):
            return is_liveness(of, is_negated=not is_negated)
        case Next(of):
            return is_liveness(of, is_negated=is_negated)
        case Eventually(of):
            return not is_negated or is_liveness(of, is_negated=True)
        case Always(of):
            return is_negated or is_liveness(of)
        case Until(left, right):
            if is_negated:
                return is_liveness(right, is_negated=True)
            return is_liveness(left) or is_liveness(right)
        case Both(left, right) | Either(left, right):
            sides = [is_liveness(side, is_negated=is_negated) for side in (left, right)]
            needs_both = isinstance(formula, Both) != is_negated
            return all(sides) if needs_both else any(sides)
        case _:
            assert_never(formula)


def has_next(formula: Formula) -> bool:
    """Does it count steps?"""
    return any(isinstance(part, Next) for part in _walk(formula))


def conditions(formula: Formula) -> Iterator[Expr]:
    """The conditions of a formula, from left to right."""
    return (part.expr for part in _walk(formula) if isinstance(part, Now))


def _walk(formula: Formula) -> Iterator[Formula]:
    """Yield a formula and all its parts, from left to right."""
    yield formula
    match formula:
        case Now():
            pass
        case Not(of) | Next(of) | Always(of) | Eventually(of):
            yield from _walk(of)
        case Both(left, right) | Either(left, right) | Until(left, right):
            yield from _walk(left)
            yield from _walk(right)
        case _:
            assert_never(formula)
