"""A fault inside a step, such as a throw, never has to occur.

Needs: actions with all their guards, and with core statements only. Leaves: where an action could
only change the state with such a fault, a copy that counts as a fault step runs in its place.
Otherwise fairness would force the fault, and the fault would hide a deadlock.

If a condition on the state says when that is, the action is split by this condition. Otherwise it is
split by the path through its body, into the runs with a fault and those without.
"""

from __future__ import annotations

from collections.abc import Container, Iterator
from itertools import count

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import make_unfair, names_of, unique
from dsmc.frontend.lower.enabled import Precondition, block_faults, is_fault
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.frontend.lower.stuttering import always_changes
from dsmc.frontend.lower.trial import PASSED, build_trial, declare_passed
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import assign, conj, read
from dsmc.ir.fresh import Fresh
from dsmc.ir.names import own
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.system import (
    AT_REST,
    Action,
    Fairness,
    Fires,
    Kind,
    NoDeadlock,
    Property,
    Purpose,
    Temporal,
)


def unforce_faults(program: Program) -> Program:
    """Split each action that a fault inside it can unblock."""
    taken = names_of(program.actions)
    parts = {action.name: tuple(_split(action, program, taken)) for action in program.actions}

    def add_copies(prop: Property) -> Property:
        if not isinstance(prop, Fires):
            return prop
        more = (part.name for name in prop.actions for part in parts.get(name, ())[1:])
        return replace(prop, actions=(*prop.actions, *more))

    actions = tuple(part for group in parts.values() for part in group)
    properties = tuple(map(add_copies, program.properties))
    return declare_passed(replace(program, actions=actions, properties=properties))


def may_strike_forever(action: Action, budgets: Container[str]) -> bool:
    """Is it the faulty part of an action that was split by path, with a fault that has no budget?"""
    return PASSED.name in s.assigned(action.body) and _has_unlimited_fault(action.body, budgets)


def spends_budget(block: s.Block, budgets: Container[str]) -> bool:
    """Does the block of a fault count it against a budget?"""
    return any(isinstance(st, s.Assign) and st.place.base.name in budgets for st in block)


def _split(action: Action, program: Program, taken: set[str]) -> Iterator[Action]:
    """Yield the parts of an action. The first keeps its name."""
    kind = action.origin.kind
    observers = (*AT_REST, Temporal) if kind.is_work else (NoDeadlock,)
    is_observed = kind.is_own and any(isinstance(prop, observers) for prop in program.properties)
    if not ((kind.is_work or is_observed) and any(map(is_fault, s.walk(action.body)))):
        yield action
        return
    free = replace(action, body=simplify_block(block_faults(action.body)))
    is_free = _find_fault_free_condition(action, free.body)
    if is_observed and (is_free is None or not always_changes(free, program)):
        yield from _split_by_path(action, free, program, taken)
    elif is_free in (None, x.TRUE):
        yield action
    else:
        yield replace(action, guard=conj(action.guard, is_free))
        blocked = replace(action, guard=conj(action.guard, x.negation(is_free)))
        yield make_unfair(blocked, "blocked", taken, Kind.FAULT)


def _find_fault_free_condition(action: Action, free: s.Block) -> x.Expr | None:
    """When can the body run without a fault? True if faults make no difference; None if unknown."""
    try:
        without, with_faults = (
            simplify(Precondition(action.span, count(1)).of_body(body))
            for body in (free, action.body)
        )
    except Mistakes:
        return None
    return x.TRUE if without == with_faults else without


def _split_by_path(
    action: Action, free: Action, program: Program, taken: set[str]
) -> Iterator[Action]:
    """Separate the runs with a fault.

    A fault with a budget occurs finitely often, so no fair run depends on it. One without may strike
    every attempt. If the program `counts_merges`, those attempts satisfy the action's fairness, but only
    where it is enabled anyway.
    """
    last = (s.Require(read(PASSED)), assign(PASSED, x.FALSE))
    faulty = replace(action, body=append_to_exits(_record_faults(action.body), last))
    is_fair = action.fairness is not Fairness.NONE
    budgets = Purpose.BUDGET.select(program.variables)
    if program.counts_merges and is_fair and _has_unlimited_fault(action.body, budgets):
        owed, name = action.owed or action.name, unique(f"{action.name}_{own('fair')}", taken)
        trial = build_trial(free.body, Fresh([action.body]))
        yield replace(free, owed=owed)
        yield replace(faulty, name=name, body=(*trial, *faulty.body), owed=owed)
    else:
        yield free
    yield make_unfair(faulty, "blocked", taken, Kind.FAULT)


def _has_unlimited_fault(block: s.Block, budgets: Container[str]) -> bool:
    if any(map(is_fault, block)) and not spends_budget(block, budgets):
        return True
    return any(_has_unlimited_fault(inner, budgets) for st in block for inner in s.blocks_of(st))


def _record_faults(block: s.Block) -> s.Block:
    mapped = tuple(s.map_parts(statement, lambda e: e, _record_faults) for statement in block)
    return (assign(PASSED, x.TRUE), *mapped) if any(map(is_fault, block)) else mapped
