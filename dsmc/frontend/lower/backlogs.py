"""Prepares the abstraction of unbounded channels for the search for fair cycles.

In that abstraction, a message in flight stands for a *backlog* of one or more copies. A delivery either
takes the last copy, or leaves the message in flight (see `faults.copies`). Both stand for the same real
step, so both must satisfy its fairness constraint. The second kind also *drains* the backlog, which
cannot go on forever unless the message is sent again (see `engine.liveness.fairness`).

Needs: the final fairness constraints. Leaves: `Action.drains` on each delivery that leaves its message,
and such a delivery for each fair one that takes it. The reachable states stay the same.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.faults.copies import BACKLOG, JOINED, leave_in_flight
from dsmc.ir import stmt as s
from dsmc.ir.faults import CORRUPT, FAULTS, Trait
from dsmc.ir.marks import list_message_kinds
from dsmc.ir.names import FROM, SELF
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Action, Fairness, Origin, Supply, System, Temporal, Variant
from dsmc.ir.temporal import has_next


def has_backlogs(program: Program) -> bool:
    """Return whether a program is such an abstraction, and its temporal properties can use the rule.

    A step of a backlog may change no state, so `next` could not count it.
    """
    formulas = [prop.formula for prop in program.properties if isinstance(prop, Temporal)]
    if not formulas or any(map(has_next, formulas)):
        return False
    return program.drains_backlogs and bool(_list_backlogs(program))


def may_miss_receipts(program: Program, system: System) -> bool:
    """Might a fair run be missed, because a step takes merged copies without satisfying its fairness?"""
    copied = {a.origin.receives for a in system.actions if a.origin.fault == "duplicate"}
    drained = {action.origin.receives for action in system.actions if action.drains}
    undrained = copied - drained
    if not undrained:
        return False
    return not undrained.isdisjoint(find_contested(system.actions, program.faults))


def _list_backlogs(program: Program) -> list[Fault]:
    """Return a fault for each kind of message whose deliveries drain a backlog."""
    unlimited = [f for f in program.faults if f.name == "duplicate" and f.limit is None]
    backlogs = [fault for fault in unlimited if BACKLOG in fault.flags]
    if not program.counts_merges:
        return backlogs

    # This is the finer program for `may_miss_receipts`: declared duplicates merge with real copies too.
    declared = [fault for fault in unlimited if fault.flags.isdisjoint({BACKLOG, JOINED})]
    for kind in sorted(find_contested(program.actions, program.faults)):
        for fault in declared:
            if fault.message in ("", kind):
                backlogs.append(replace(fault, message=kind, flags=fault.flags | {BACKLOG}))
    return backlogs


def drain_backlogs(program: Program) -> Program:
    """Mark the deliveries that drain a backlog, and give them the fairness of the real steps."""
    if not has_backlogs(program):
        return program

    actions = {action.name: action for action in program.actions}
    taken = names_of(program.actions)
    for copy in _list_fair_copies(program):
        unfair = actions.get(copy.name)
        if unfair and unfair.origin.copy_of and _has_same_steps(unfair, copy):
            actions[copy.name] = copy
        else:  # a declared duplicate stays, or a later pass has split the real action
            name = unique(copy.name, taken)
            actions[name] = replace(copy, name=name)
    return replace(program, actions=tuple(map(_mark_drain, actions.values())))


def _list_fair_copies(program: Program) -> list[Action]:
    """Return, for each fair delivery from a backlog, one that leaves the message in flight."""
    channels = {channel.variable for channel in program.channels}
    backlogs = _list_backlogs(program)
    copies = []
    for action in program.actions:
        if action.fairness is Fairness.NONE:
            continue
        constraint = action.owed or action.name
        for fault in backlogs:
            if copy := leave_in_flight(action, fault, channels, program.alike):
                copies.append(replace(copy, fairness=action.fairness, owed=constraint))
    return copies


def _has_same_steps(first: Action, second: Action) -> bool:
    has_same_labels = first.params == second.params and first.names == second.names
    return has_same_labels and first.guard == second.guard and first.body == second.body


def _mark_drain(action: Action) -> Action:
    if action.origin.copy_of is None:
        return action  # this includes a declared `duplicate`, whose copies never run out
    return replace(action, drains=Supply.BACKLOG)


# ---------------------------------------------------------------- contested
# Finds the kinds of message for whose fairness it matters which step takes the last copy.
#
# Under an unlimited `duplicate`, copies that were really sent merge too. All their deliveries but the last
# then look like duplicates, which satisfy no fairness constraint. No fair run is lost if the last delivery
# satisfies the same constraints as the others. Otherwise the kind is *contested* (see `backlogs`).
#
# Example: a client sends `Job` twice in each round. A handler takes the first, which is fair, and a restart
# interrupts the handling of the second. After merging, no step of that run satisfies the handler's fairness.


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
