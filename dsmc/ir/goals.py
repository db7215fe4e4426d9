"""Splits a property that is judged at rest into the goals that work must be able to reach.

Example: two workers share a lock, and their role says `never stuck can_enter { inside }`. Each must
always be able to enter, but they need not be inside together. So there is one goal for each worker.

At rest nothing changes any more, so there the `forall` over all nodes says the same as the goals.
"""

from __future__ import annotations

from typing import NamedTuple

from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import SELF
from dsmc.ir.show import node_name
from dsmc.ir.system import Observer, Quiescent, System


class Goal(NamedTuple):
    """A condition for which no state may be stuck."""

    condition: x.Expr
    #: The condition before it was simplified, which explanations quote.
    shown: x.Expr
    #: The name of the node that it is about, or "" if it is the whole property.
    node: str = ""


def list_goals(prop: Quiescent) -> list[Goal]:
    """Return a goal for each node of the role that declares a property, or else a single one."""
    shown = prop.shown or prop.expr
    role = prop.declared_in
    condition = _find_body(prop.expr, role)
    if role is None or role.size == 1 or condition is None:
        return [Goal(prop.expr, shown)]

    shown_body = _find_body(shown, role) or condition
    goals = []
    for ordinal in range(role.size):
        node = x.Lit(ordinal, role)
        goals.append(
            Goal(_bind(node, condition), _bind(node, shown_body), node_name(role, ordinal))
        )
    return goals


def find_saga_observer(system: System, prop: Quiescent) -> Observer | None:
    """Return the observer behind a property, if that requires the end of each saga that has begun."""
    for observer in system.observers:
        if prop.name in observer.properties and observer.history.is_saga:
            return observer
    return None


def _find_body(condition: x.Expr, role: t.Role | None) -> x.Expr | None:
    """Return what a condition says of each node. The `forall` is gone if simplification decided it."""
    match condition:
        case x.Fold(x.Quantifier.FORALL, (binder,), body):
            return body if (binder.name, binder.type) == (SELF, role) else None
    return None


def _bind(node: x.Lit, condition: x.Expr) -> x.Expr:
    return x.Let(SELF, node, condition, t.BOOL).at(condition.span)
