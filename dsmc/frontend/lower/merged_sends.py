"""Makes a merged send a step, if the program `counts_merges`.

A send changes the state of the real system. One that merges with an identical message in flight (see
`faults.copies`) does not, so a step that does nothing else looks like stuttering: it neither enables nor
satisfies a fairness constraint, and its state looks quiescent. This can double the number of states, so
it is asked for only where a verdict depends on it (see `plan.variants`). A throw that spends no
budget is treated alike: a call may fail forever, although its retries change nothing. In a process,
that throw is an unfair action of its own, so it gets a fair copy that counts as a step of the thread.

Example: `timeout t { either { send Ping to S } or { gave_up := true } }` may send forever. If the merged
sends were no steps, fairness would force it to give up. No guard or property reads the added bit, so it
changes only which steps count.

Needs: the final actions. Leaves: a bit that every such step flips.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterator
from itertools import count

from dsmc.base.frozen import replace
from dsmc.frontend.lower.analyses.stuttering import always_writes, consumes
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.fairness import restrict_to_enabled
from dsmc.frontend.lower.faults.unforced import (
    find_budgets,
    is_unlimited_emit,
    may_strike_forever,
    spends_budget,
)
from dsmc.frontend.lower.trial import declare_passed
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import assign, internal, read
from dsmc.ir.channels import is_merge
from dsmc.ir.faults import THROWING
from dsmc.ir.fresh import Fresh
from dsmc.ir.names import own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Fairness, Kind, Purpose, System, Temporal
from dsmc.ir.temporal import has_next
from dsmc.ir.traversal import filter_block, map_blocks

_PARITY = internal(own("merges"), t.BOOL)
_BEFORE = x.Local(own("merges_before"), t.BOOL)


def count_merges(program: Program) -> Program:
    """Flip a bit in each step that merges a message and might change nothing else."""
    if not program.counts_merges:
        return program
    budgets = find_budgets(program)

    def count_as_step(action: Action) -> Action:
        if not _may_stutter(action, budgets):
            return action
        # Each flip starts from the saved bit, so that two merges do not cancel out.
        save = s.Let(_BEFORE.name, read(_PARITY))
        return replace(action, body=(save, *_flip(action.body, budgets)))

    actions = tuple(map(count_as_step, _add_fair_throws(program, budgets)))
    variables = (*program.variables, _PARITY)
    return declare_passed(replace(program, variables=variables, actions=actions))


def may_miss_runs(system: System, prop: Temporal) -> bool:
    """Might a fair run that violates a property be missed unless merges are counted?

    `next` counts steps. And a run may satisfy a fairness constraint by merged sends alone, unless the
    constraint is weak and has one step per state: it is then disabled wherever that step merges. A thread
    may also do nothing but throw.
    """
    budgets = find_budgets(system)
    stuttering = [action for action in system.actions if _may_stutter(action, budgets)]
    if system.has_backlogs:  # its graph has an edge for each merged send
        stuttering = [step for step in stuttering if _throws_freely(step, budgets)]
    sharing = Counter(action.owed or action.name for action in system.actions)

    def has_one_step(action: Action) -> bool:
        chooses = any(isinstance(st, s.Pick | s.Choose) for st in s.walk(action.body))
        is_keyed = all(param.name in action.key for param in action.params)
        return is_keyed and not chooses and sharing[action.owed or action.name] == 1

    for action in system.actions:
        if _is_unlimited_throw(action, budgets) or may_strike_forever(action, budgets):
            return True
    for action in stuttering:
        if has_next(prop.formula) or action.fairness is Fairness.STRONG:
            return True
        if action.fairness is Fairness.WEAK and not has_one_step(action):
            return True
    return False


def _throws_freely(action: Action, budgets: Container[str]) -> bool:
    """Can a fault without a budget occur within the step?"""
    without_merges = filter_block(action.body, lambda statement: not is_merge(statement))
    return _has_unrecorded(without_merges, budgets)


def _is_unlimited_throw(action: Action, budgets: Container[str]) -> bool:
    """Is it the step in which a process throws, without spending a budget?"""
    is_throw = action.origin.kind is Kind.FAULT and action.origin.fault in THROWING
    is_emit = bool(action.origin.faultless_kind and action.owed)
    return (is_throw or is_emit) and _has_unrecorded(action.body, budgets)


def _add_fair_throws(program: Program, budgets: Container[str]) -> Iterator[Action]:
    """Yield all actions, and a weakly fair copy of each throw that spends no budget.

    The copy counts as a step of its thread. It is enabled only where the thread has another step, so
    fairness never forces a call to fail.
    """
    numbers = count(1)
    taken = names_of(program.actions)
    fresh = Fresh(action.body for action in program.actions)
    for action in program.actions:
        yield action
        if _is_unlimited_throw(action, budgets):
            steps = _list_alternatives(action, program)
            thread = {p.name: x.Local(p.name, p.type) for p in action.params}
            copy = restrict_to_enabled(action, thread, steps, program, numbers, fresh)
            name = unique(f"{action.name}_{own('fair')}", taken)
            yield replace(copy, name=name, fairness=Fairness.WEAK)


def _list_alternatives(throw: Action, program: Program) -> list[Action]:
    """Return the fair steps that the thread of a throw can take from the same control point."""
    counters = Purpose.COUNTER.select(program.variables).keys()
    point_tests = {test for test in x.conjuncts(throw.guard) if counters & variables_in([test])}
    of_thread = (a for a in program.actions if a.owed == throw.owed and a.fairness is Fairness.WEAK)
    return [action for action in of_thread if point_tests.issubset(x.conjuncts(action.guard))]


def _flip(block: s.Block, budgets: Container[str]) -> s.Block:
    flipped: list[s.Statement] = []
    for statement in block:
        flipped.append(map_blocks(statement, lambda inner: _flip(inner, budgets)))
        if _is_unrecorded(statement, block, budgets):
            flipped.append(assign(_PARITY, x.negation(_BEFORE)))
    return tuple(flipped)


def _is_unrecorded(statement: s.Statement, block: s.Block, budgets: Container[str]) -> bool:
    """Is this statement of the block a merge, or a throw without a budget?"""
    if not isinstance(statement, s.Mark):
        return False
    if statement.kind in THROWING:
        return not spends_budget(block, budgets)
    return is_merge(statement) or is_unlimited_emit(statement, block, budgets)


def _has_unrecorded(block: s.Block, budgets: Container[str]) -> bool:
    blocks = (block, *(inner for st in s.walk(block) for inner in s.blocks_of(st)))
    return any(_is_unrecorded(st, inner, budgets) for inner in blocks for st in inner)


def _may_stutter(action: Action, budgets: Container[str]) -> bool:
    return _has_unrecorded(action.body, budgets) and not (consumes(action) or always_writes(action))
