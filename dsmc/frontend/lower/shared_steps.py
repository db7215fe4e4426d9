"""Lets a component take its `shared` actions and timeouts while none of its nodes is running.

A node that uses the component normally takes such a step for it. Needs: steps without the guards of
`on start` and of faults. Leaves: a copy without a node of each shared step that does not use `self`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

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
from dsmc.ir.system import Fairness, Storage


def detach_shared_steps(program: Program) -> Program:
    """Add the copies that run while every node with a shared step is down, or has yet to start."""
    steps = list(program.steps)
    taken = names_of((*program.steps, *program.actions))
    for group in _group_shared_steps(program):
        hosts = [role for role in program.roles if any(st.origin.role == role.name for st in group)]
        absences = [_build_absence(role, program) for role in hosts]
        if x.FALSE in absences or _uses_node(group[0]) or _never_runs(group, program):
            continue
        copy = _detach(group[0], unique(own(group[0].origin.text), taken), conj(*absences))
        # With a constraint for each of them, a node that keeps restarting could starve them all.
        steps = [_join_fairness(step, copy.name) if step in group else step for step in steps]
        steps.append(_join_fairness(copy, copy.name))
    return replace(program, steps=tuple(steps))


def _group_shared_steps(program: Program) -> Iterable[list[Step]]:
    """Return for each shared action or timeout its steps in all roles."""
    # Instances in different imports can have the same name, but never the same variables.
    common = {v.name for v in program.variables if not v.owner and v.storage is Storage.SHARED}
    groups: dict[tuple[str, frozenset[str]], list[Step]] = defaultdict(list)
    for step in program.steps:
        if step.is_shared:
            groups[step.origin.text, s.assigned(step.body) & common].append(step)
    return groups.values()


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


def _build_absence(role: t.Role, program: Program) -> x.Expr:
    """Return the condition that no node of a role can take a step."""
    may_stop = any(fault.name in STOPPING and fault.role == role for fault in program.faults)
    reasons = [x.negation(read(up_of(role), me(role)))] if may_stop else []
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


def _join_fairness(step: Step, constraint: str) -> Step:
    if step.fairness is Fairness.NONE:
        return step
    return replace(step, key=tuple(name for name in step.key if name != SELF), owed=constraint)
