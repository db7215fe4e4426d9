"""Finds the invocations and responses that may be moved, although a guarantee reads their history.

A history that violates a consistency model still does so if its operations start later and end earlier.
"""

from __future__ import annotations

from dsmc.base.frozen import Frozen
from dsmc.ir import system as y
from dsmc.reduce.symmetry.observed import find_events


class Operations(Frozen):
    """The variables that follow the histories, and the actions that only begin or only end operations."""

    variables: frozenset[str] = frozenset()
    invocations: frozenset[str] = frozenset()
    responses: frozenset[str] = frozenset()


def find_operations(original: y.System, monitored: y.System) -> Operations:
    """Return nothing unless all histories consist of operations, each recorded by its client's process."""
    if not original.observers:
        return Operations()
    from dsmc.reduce.monitors.rewrite import is_sequential  # it loads every history checker

    observers = {observer.variable: observer for observer in original.observers}
    if not all(one.refines is None and is_sequential(original, one) for one in observers.values()):
        return Operations()
    if any(one.history.is_database for one in observers.values()):
        return Operations()
    invocations, responses = set(), set()
    for action in original.actions:
        kinds = {observers[e.observer].occasions[e.event].kind for e in find_events(action.body)}
        # Whether a step that completes a whole operation changes the state depends on the history.
        is_whole = "begin" in kinds and len(kinds) > 1
        if "does" in kinds or (
            is_whole and any(isinstance(p, y.AT_REST) for p in original.properties)
        ):
            return Operations()
        if kinds == {"begin"}:
            invocations.add(action.name)
        elif kinds and kinds <= {"end", "refused", "unknown"}:
            responses.add(action.name)
    added = {v.name for v in monitored.variables} - {v.name for v in original.variables}
    return Operations(frozenset({*observers, *added}), frozenset(invocations), frozenset(responses))
