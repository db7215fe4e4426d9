"""Conditions that say when an action is enabled."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.ir import expr as x
from dsmc.ir.build import conj, exists
from dsmc.ir.system import Action, Param


def inline_guard(action: Action) -> x.Expr:
    """Return the condition on the action's parameters under which it is enabled."""
    guard = action.guard
    for name, value in reversed(action.names):
        guard = x.substitute(guard, {name: value})
    return conj(*(param.where for param in action.params), guard)


def quantify(params: Iterable[Param], condition: x.Expr) -> x.Expr:
    """Return that the condition holds for some parameters. Those of one name count as one."""
    for param in reversed({param.name: param for param in params}.values()):
        condition = exists(x.Local(param.name, param.type), param.domain, condition)
    return condition


def build_enabled(action: Action) -> x.Expr:
    """Return that the action's guard is true for some parameters."""
    return quantify(action.params, inline_guard(action))
