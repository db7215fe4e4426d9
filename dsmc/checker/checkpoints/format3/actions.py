"""Format 3 identifies a system in which a plain top-level `action` is work, as it was for those releases."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import system as y


def restore_kinds(system: y.System) -> y.System:
    """Return the system with such actions as work, and therefore among the first.

    That changes no state, and no verdict but those at rest. A system with one of those is returned as it is.
    """
    if any(isinstance(prop, y.Quiescent) for prop in system.properties):
        return system

    restored = []
    others = []
    for action in system.actions:
        origin = action.origin
        if origin.kind is y.Kind.REQUEST and not origin.role:
            restored.append(replace(action, origin=replace(origin, kind=y.Kind.ACTION)))
        else:
            others.append(action)
    return replace(system, actions=(*restored, *others)) if restored else system
