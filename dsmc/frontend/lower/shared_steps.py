"""Lets a component take its `shared` actions and timeouts while none of its nodes is running.

A node that uses the component normally takes such a step for it. Needs: steps without the guards of
`on start` and of faults. Leaves: a copy without a node of each shared step that does not use `self`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.frontend.conditions import is_false
from dsmc.frontend.lower.build import all_nodes, names_of, unique
from dsmc.frontend.lower.scheduling import has_start, starting_of
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import conj, disj, me, picks, quantify, read, up_of
from dsmc.ir.faults import STOPPING
from dsmc.ir.fresh import code_of
from dsmc.ir.names import SELF, own
from dsmc.ir.protocol import Program, Step
from dsmc.ir.system import Storage


def detach_shared_steps(program: Program) -> Program:
    """Add the copies that run if a node with a shared step is down, and no other can take it."""
    # Instances in different imports can have the same name, but never the same variables.
    common = {v.name for v in program.variables if not v.owner and v.storage is Storage.SHARED}
    copies: dict[tuple[str, frozenset[str]], list[Step]] = defaultdict(list)
    for step in program.steps:
        if step.is_shared:
            copies[step.origin.text, s.assigned(step.body) & common].append(step)
    taken, added = names_of((*program.steps, *program.actions)), []
    stopping = {fault.role for fault in program.faults if fault.name in STOPPING}
    for (name, _), steps in copies.items():
        hosts = [role for role in program.roles if any(st.origin.role == role.name for st in steps)]
        if stopping.isdisjoint(hosts) or _uses_node(steps[0]) or _never_runs(steps, program):
            continue
        unattended = conj(*(_build_absence(role, role in stopping, program) for role in hosts))
        down = (
            quantify(x.Quantifier.EXISTS, [all_nodes(r)], _is_down(r))
            for r in hosts
            if r in stopping
        )
        if x.FALSE not in x.conjuncts(unattended):
            condition = conj(disj(*down), unattended)
            added.append(_detach(steps[0], unique(own(name), taken), condition))
    return replace(program, steps=(*program.steps, *added)) if added else program


def _uses_node(step: Step) -> bool:
    code = (*picks(step.params[1:]), s.Require(step.guard), *step.body)
    return SELF in s.find_block_usage(code).free


def _never_runs(steps: Sequence[Step], program: Program) -> bool:
    """Is the guard false at the start, and does no other code assign the variables that make it so?"""
    others = (block for block in code_of(program) if not any(block is st.body for st in steps))
    assigned = set[str]().union(*map(s.assigned, others))
    unchanged = (v for v in program.variables if v.name not in assigned and not v.owner)
    starts = {v.name: v.start.value for v in unchanged if v.is_hidden}

    def initialise(e: x.Expr) -> x.Expr:
        return (
            (starts.get(e.name) or e) if isinstance(e, x.Global) else x.map_children(initialise, e)
        )

    return is_false(initialise(steps[0].guard), {one.name: one for one in program.functions})


def _is_down(role: t.Role) -> x.Expr:
    return x.negation(read(up_of(role), me(role)))


def _build_absence(role: t.Role, may_stop: bool, program: Program) -> x.Expr:
    """Return the condition that no node of a role can take a step."""
    reasons = [_is_down(role)] if may_stop else []
    reasons += [read(starting_of(role), me(role))] if has_start(program, role) else []
    return quantify(x.Quantifier.FORALL, [all_nodes(role)], disj(*reasons)) if reasons else x.FALSE


def _detach(step: Step, name: str, condition: x.Expr) -> Step:
    return replace(
        step,
        name=name,
        params=step.params[1:],
        guard=conj(condition, step.guard),
        origin=replace(step.origin, node="", role=""),
        key=step.key[1:],
    )
