"""A fault inside a step, such as a throw or an `emit fault`, never has to occur.

Example: under `fail knock`, `timeout enter { try { knock: require open } catch { … } }` can always run,
because it may throw. It becomes a timeout with the guard `open`, and a fault step with `not open`.
Together they have the same transitions, but a door that stays shut now leaves no work to do.

Needs: actions with all their guards, and with core statements only. Leaves: where an action could
only change the state with such a fault, a copy that counts as a fault step runs in its place.
Otherwise fairness would force the fault, and the fault would hide a deadlock.

If a condition on the state says when that is, the action is split by this condition. Otherwise it is
split by the path through its body, into the runs with a fault and those without.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from itertools import count, takewhile

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE
from dsmc.frontend.lower.analyses.inspection import find_direction
from dsmc.frontend.lower.analyses.stuttering import always_changes
from dsmc.frontend.lower.build import make_unfair, names_of, unique
from dsmc.frontend.lower.enabled import Precondition, block_faults, is_fault
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.frontend.lower.trial import PASSED, build_trial, declare_passed
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import assign, conj, read
from dsmc.ir.fresh import Fresh
from dsmc.ir.names import own, split_qualified
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.system import (
    AT_REST,
    Action,
    Construct,
    Fairness,
    Fires,
    Kind,
    NoDeadlock,
    Property,
    Purpose,
    System,
    Temporal,
    order_actions,
)
from dsmc.ir.traversal import list_assignments, map_blocks, rewrite_block


def unforce_faults(program: Program) -> Program:
    """Split each action that a fault inside it can unblock."""
    for mark in filter(s.find_faulty_instance, s.walk(program.init)):
        message = "no fault can occur in the initial state"
        help = "move this code into a step"
        raise Mistakes((Diagnostic("D540", message, mark.span, help=help),))
    taken = names_of(program.actions)
    allowed = (_remove_reliable_faults(a, program.reliable_instances) for a in program.actions)
    parts = {action.name: tuple(_split(action, program, taken)) for action in allowed}

    def add_copies(prop: Property) -> Property:
        if not isinstance(prop, Fires):
            return prop
        copies = (part.name for name in prop.actions for part in parts.get(name, ())[1:])
        return replace(prop, actions=(*prop.actions, *copies))

    actions = tuple(part for group in parts.values() for part in group)
    properties = tuple(map(add_copies, program.properties))
    return declare_passed(replace(program, actions=actions, properties=properties))


def separate_inner_faults(system: System) -> System:
    """Return a system with the same transitions, in which only fault steps have a fault inside them.

    `unforce_faults` splits an action only as far as the spec's properties need it. An analysis that
    ignores faults uses this system, so that its result does not depend on the other properties.
    """
    taken = names_of(system.actions)
    actions = []
    for action in system.actions:
        has_fault = _emits_fault(action) or any(map(is_fault, s.walk(action.body)))
        if action.origin.kind.is_own and has_fault and not _ends_outage(action):
            actions += [block_inner_faults(action), _make_fault(action, taken)]
        else:
            actions.append(action)
    if len(actions) == len(system.actions):
        return system
    return replace(system, actions=order_actions(actions))


def block_inner_faults(action: Action) -> Action:
    """Return an action without the paths on which a fault occurs."""
    if _ends_outage(action):
        return action
    body = _map_emits(block_faults(action.body), lambda _: (s.Require(x.FALSE),))
    return replace(action, body=simplify_block(body))


def _ends_outage(action: Action) -> bool:
    """The crashes in such a step are no new fault. Their outage has begun, so they must occur."""
    return action.origin.construct is Construct.OUTAGE_END


def may_strike_forever(action: Action, budgets: Container[str]) -> bool:
    """Is it the faulty part of an action that was split by path, with a fault that has no budget?"""
    return PASSED.name in s.assigned(action.body) and _has_unlimited_fault(action.body, budgets)


def spends_budget(block: s.Block, budgets: Container[str]) -> bool:
    """Does the block of a fault count it against a budget?"""
    return any(isinstance(st, s.Assign) and st.place.base.name in budgets for st in block)


def find_budgets(system: Program | System) -> set[str]:
    """Return the variables that limit faults: those of fault lines, and hidden ones that only count up."""
    writes = (write for action in system.actions for write in list_assignments(action.body))
    others = {write.place.base.name for write in writes if find_direction(write) is not Op.ADD}
    counters = {v.name for v in system.variables if v.is_hidden} - others
    return {*Purpose.BUDGET.select(system.variables), *counters}


def is_unlimited_emit(statement: s.Statement, block: s.Block, budgets: Container[str]) -> bool:
    """Is this statement of the block an `emit fault` that does not follow the spending of a budget?"""
    before = takewhile(lambda st: st is not statement, block)
    return bool(s.find_faulty_instance(statement)) and not spends_budget(tuple(before), budgets)


def _map_emits(block: s.Block, rewrite: Callable[[s.Statement], s.Block]) -> s.Block:
    """Return the block with the mark of each `emit fault` replaced."""
    return rewrite_block(block, lambda st: rewrite(st) if s.find_faulty_instance(st) else (st,))


def _remove_reliable_faults(action: Action, instances: frozenset[str]) -> Action:
    """Block the paths on which one of these instances would emit a fault."""

    def block(mark: s.Statement) -> s.Block:
        return (s.Require(x.FALSE) if s.find_faulty_instance(mark) in instances else mark,)

    return replace(action, body=_map_emits(action.body, block)) if instances else action


def _emits_fault(action: Action) -> bool:
    return any(map(s.find_faulty_instance, s.walk(action.body)))


def _has_faults_turned_off(action: Action, program: Program) -> bool:
    """Is each `emit fault` that of a standard component, in an `if` that its constants make false?

    The steps of a user's component are split even then, because checkpoints depend on their actions.
    """
    of_user = {instance.name for instance in program.instances if not instance.is_standard}
    emitters = filter(None, map(s.find_faulty_instance, s.walk(action.body)))
    # An instance has the name in its `use` line, without that of an import or an outer instance.
    written_names = {split_qualified(emitter)[1] for emitter in emitters}
    return of_user.isdisjoint(written_names) and not can_reach_emit(action.body)


def can_reach_emit(block: s.Block) -> bool:
    """Does the block have an `emit fault` that its constants do not turn off?"""
    for statement in block:
        if s.find_faulty_instance(statement):
            return True
        match statement:
            case s.If(condition, _, otherwise) if simplify(condition) == x.FALSE:
                branches = [otherwise]
            case _:
                branches = list(s.blocks_of(statement))
        if any(map(can_reach_emit, branches)):
            return True
    return False


def _make_fault(action: Action, taken: set[str]) -> Action:
    """Return a copy of the action that counts as a fault step."""
    copy = make_unfair(action, "blocked", taken, Kind.FAULT)
    kind = action.origin.kind if _emits_fault(action) else None
    return replace(copy, origin=replace(copy.origin, faultless_kind=kind))


def _split(action: Action, program: Program, taken: set[str]) -> Iterator[Action]:
    """Yield the parts of an action. The first keeps its name."""
    kind = action.origin.kind
    # These properties depend on whether the action can run without a fault.
    observers = (*AT_REST, Temporal) if kind.is_work else (NoDeadlock,)
    is_observed = kind.is_own and any(isinstance(prop, observers) for prop in program.properties)
    blocking_matters = kind.is_work or is_observed
    may_be_forced = blocking_matters and any(map(is_fault, s.walk(action.body)))
    emits = kind.is_own and _emits_fault(action) and not _has_faults_turned_off(action, program)
    if not (emits or may_be_forced) or _ends_outage(action):
        yield action
        return

    faultless = block_inner_faults(action)
    needs_no_fault = _find_fault_free_condition(action, faultless.body)
    if emits and needs_no_fault == x.FALSE:
        yield _turn_into_fault(action, taken)
    elif not blocking_matters:
        yield action
    elif is_observed and (needs_no_fault is None or not always_changes(faultless, program)):
        yield from _split_by_path(action, faultless, program, taken)
    elif needs_no_fault is None or needs_no_fault == x.TRUE:
        yield action
    else:
        if emits:
            needs_no_fault = _remove_places(needs_no_fault)
        yield replace(action, guard=conj(action.guard, needs_no_fault))
        blocked = replace(action, guard=conj(action.guard, x.negation(needs_no_fault)))
        yield _make_fault(blocked, taken)


def _turn_into_fault(action: Action, taken: set[str]) -> Action:
    """Return the fault step that replaces an action with an `emit fault` on every path."""
    # Like the throw of a process, it can satisfy the fairness that it shares with other steps.
    is_keyed = action.key == tuple(param.name for param in action.params)
    constraint = action.owed if is_keyed and action.fairness is Fairness.WEAK else ""
    return replace(_make_fault(action, taken), name=action.name, owed=constraint)


def _remove_places(e: x.Expr) -> x.Expr:
    """Return a condition that traces do not quote. They would show the internals of a component."""
    return replace(x.map_children(_remove_places, e)).at(NOWHERE)


def _find_fault_free_condition(action: Action, faultless: s.Block) -> x.Expr | None:
    """When can the body run without a fault? True if faults make no difference; None if unknown."""
    try:
        without_faults = simplify(Precondition(action.span, count(1)).of_body(faultless))
        with_faults = simplify(Precondition(action.span, count(1)).of_body(action.body))
    except Mistakes:
        return None
    return x.TRUE if without_faults == with_faults else without_faults


def _split_by_path(
    action: Action, faultless: Action, program: Program, taken: set[str]
) -> Iterator[Action]:
    """Separate the runs with a fault.

    A fault with a budget occurs finitely often, so no fair run depends on it. One without may strike
    every attempt. If the program `counts_merges`, those attempts satisfy the action's fairness, but only
    where it is enabled anyway.
    """
    require_fault = (s.Require(read(PASSED)), assign(PASSED, x.FALSE))
    recorded = _map_emits(_record_faults(action.body), lambda mark: (assign(PASSED, x.TRUE), mark))
    faulty = replace(action, body=append_to_exits(recorded, require_fault))
    is_fair = action.fairness is not Fairness.NONE
    budgets = find_budgets(program) if program.counts_merges else set()
    if program.counts_merges and is_fair and _has_unlimited_fault(action.body, budgets):
        owed = action.owed or action.name
        name = unique(f"{action.name}_{own('fair')}", taken)
        trial = build_trial(faultless.body, Fresh([action.body]))
        yield replace(faultless, owed=owed)
        yield replace(faulty, name=name, body=(*trial, *faulty.body), owed=owed)
    else:
        yield faultless
    yield _make_fault(faulty, taken)


def _has_unlimited_fault(block: s.Block, budgets: Container[str]) -> bool:
    if any(map(is_fault, block)) and not spends_budget(block, budgets):
        return True
    if any(is_unlimited_emit(statement, block, budgets) for statement in block):
        return True
    return any(_has_unlimited_fault(inner, budgets) for st in block for inner in s.blocks_of(st))


def _record_faults(block: s.Block) -> s.Block:
    mapped = tuple(map_blocks(statement, _record_faults) for statement in block)
    return (assign(PASSED, x.TRUE), *mapped) if any(map(is_fault, block)) else mapped
