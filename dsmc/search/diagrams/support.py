"""Lists what the diagrams can decide. They decline everything else.

They search a lowered system exactly, so roles, messages, faults and components need no permission.
"""

from __future__ import annotations

from dsmc.backends.c.codegen.support import find_obstacle as find_obstacle_to_c
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.width import list_wide_choices

_ALLOWED_PROPERTIES = (
    y.Invariant,
    y.Assertion,
    y.NoError,
    y.NoDeadlock,
    y.Quiescent,
    y.Reachable,
    y.Fires,
)


def can_decide(prop: y.Property) -> bool:
    """Return whether the set of reachable states and their steps decides a property."""
    return isinstance(prop, _ALLOWED_PROPERTIES) and y.find_refinement(prop) is None


def find_obstacle(system: y.System) -> str:
    """Say why the diagrams decline a system, or return "" if they do not."""
    if system.within != x.TRUE or system.expanded != x.TRUE:
        return "the spec has `explore while`"
    if list_wide_choices(system):
        return "a choice has a wide range"
    if any(observer.refines for observer in system.observers):
        return "the spec has `refines`"
    return find_obstacle_to_c(system)
