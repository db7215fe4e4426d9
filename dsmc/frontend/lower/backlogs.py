"""Prepares the abstraction of unbounded channels for the search for fair cycles.

In that abstraction, a message in flight stands for a *backlog* of one or more copies. A delivery either
takes the last copy, or leaves the message in flight (see `faults.copies`). Both stand for the same real
step, so both must satisfy its fairness constraint. The second kind also *drains* the backlog, which
cannot go on forever unless the message is sent again (see `engine.liveness.fairness`).

Needs: the final fairness constraints. Leaves: `Action.drains` on each delivery that leaves its message,
and such a delivery for each fair one that takes it. The reachable states stay the same.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.contested import find_contested
from dsmc.frontend.lower.faults.copies import BACKLOG, JOINED, leave_in_flight
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Action, Fairness, Supply, System, Temporal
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
