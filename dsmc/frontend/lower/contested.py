"""Finds the kinds of message for whose fairness it matters which step takes the last copy.

Under an unlimited `duplicate`, copies that were really sent merge too. All their deliveries but the last
then look like duplicates, which satisfy no fairness constraint. No fair run is lost if the last delivery
satisfies the same constraints as the others. Otherwise the kind is *contested* (see `backlogs`).

Example: a client sends `Job` twice in each round. A handler takes the first, which is fair, and a restart
interrupts the handling of the second. After merging, no step of that run satisfies the handler's fairness.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from dsmc.base.source import Span
from dsmc.ir import stmt as s
from dsmc.ir.faults import CORRUPT, FAULTS, Trait
from dsmc.ir.marks import list_message_kinds
from dsmc.ir.names import FROM, SELF
from dsmc.ir.protocol import Fault
from dsmc.ir.system import Action, Fairness, Origin, Variant


class _Step(NamedTuple):
    """What the actions for one step have in common."""

    origin: Origin
    span: Span
    #: Threads that call one procedure have the same origin, but other program counters.
    assigned: frozenset[str]


def find_contested(actions: Iterable[Action], faults: Sequence[Fault]) -> set[str]:
    """Return the kinds of message that two steps take with different constraints, or one with none."""
    takers = defaultdict[str, list[Action]](list)
    for action in actions:
        if _may_keep_taking(action, faults):
            for kind in _list_taken_kinds(action):
                takers[kind].append(action)
    return {kind for kind, steps in takers.items() if _differ_in_constraints(steps)}


def _may_keep_taking(action: Action, faults: Sequence[Fault]) -> bool:
    """Could the action take the last copy again and again, while other steps take the earlier ones?"""
    origin = action.origin
    if origin.fault == "duplicate":
        return False  # it leaves the message in flight
    if Variant.SLOW in origin.variants:
        return False  # a slow node stays slow, and has no constraints to satisfy
    lines = [fault for fault in faults if fault.name == origin.fault]
    if not lines:
        return True
    is_permanent = Trait.PERMANENT in FAULTS[origin.fault].traits
    return not is_permanent and any(line.limit is None for line in lines)


def _list_taken_kinds(action: Action) -> frozenset[str]:
    """A loss does not count. It has no effect, so the delivery before it can remove the message."""
    event = "lose" if action.origin.fault == CORRUPT else "receive"
    return list_message_kinds(action.body, event)


def _differ_in_constraints(takers: Sequence[Action]) -> bool:
    """Could two of the actions take copies of one message, and satisfy different constraints?"""
    fair = [action for action in takers if action.fairness is not Fairness.NONE]
    if not fair:
        return False
    if len(fair) < len(takers) or any(map(_has_constraint_per_thread, fair)):
        return True

    # A step that satisfies several constraints is an action for each of them.
    constraints = defaultdict[_Step, set[str]](set)
    for action in fair:
        step = _Step(action.origin, action.origin.span, frozenset(s.assigned(action.body)))
        constraints[step].add(action.owed or action.name)

    # All copies of a message go to one node, so only the steps of one role compete.
    of_role = defaultdict[str, set[frozenset[str]]](set)
    for step, names in constraints.items():
        of_role[step.origin.role].add(frozenset(names))
    return any(len(alternatives) > 1 for alternatives in of_role.values())


def _has_constraint_per_thread(action: Action) -> bool:
    """Does its constraint depend on a choice that the message does not determine?"""
    choices = {param.name for param in action.params} - {SELF, FROM}
    return not choices.isdisjoint(action.key)
