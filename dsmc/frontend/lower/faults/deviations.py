"""Nodes that deviate from their code: `mutate` ignores a guard, `misconfigure` changes a constant.

Needs: steps whose guards are still as written; role code reads a misconfigured constant from a variable.
Leaves: the steps of the faults.
"""

from __future__ import annotations

from typing import TypeVar

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import Budget, all_nodes, caption, names_of, unique
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import apply, assign, conj, me, read
from dsmc.ir.faults import MISCONFIGURE, MUTATE
from dsmc.ir.names import CONFIGURED, SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Fault, Hook, NetworkKind, Process, Program, RoleAction, Step
from dsmc.ir.system import Action, Construct, Fairness, Kind, Origin, Param, Variant

_Code = TypeVar("_Code", Step, Action)


def deviations(program: Program) -> Program:
    """Add the steps of `mutate` and `misconfigure`."""
    for fault in program.faults:
        if fault.name in (MUTATE, MISCONFIGURE):
            budget = Budget(fault, names_of(program.variables))
            program = (_mutate if fault.name == MUTATE else _misconfigure)(program, fault, budget)
            program = replace(program, variables=(*program.variables, *budget.variables))
    return program


def _mutate(program: Program, fault: Fault, budget: Budget) -> Program:
    taken = names_of((*program.steps, *program.actions))

    def ignore_guard(code: _Code) -> _Code:
        return replace(
            code,
            name=unique(f"{code.name}_{own(MUTATE)}", taken),
            guard=conj(budget.left, x.negation(code.guard), fault.when),
            body=(*budget.spend, *code.body),
            fairness=Fairness.NONE,
            origin=code.origin.vary(Variant.UNGUARDED, MUTATE),
        )

    if fault.role is None:
        actions = (ignore_guard(a) for a in program.actions if a.name == fault.label)
        return replace(program, actions=(*program.actions, *actions))
    if any(
        (m.kind.name, m.network) == (fault.label, NetworkKind.SYNCHRONOUS) for m in program.messages
    ) and not any(step.name == f"{fault.role.name}.{fault.label}" for step in program.steps):
        message = "the handler of a synchronous message cannot be mutated"
        raise Mistakes((Diagnostic("D405", message, fault.span, "", "use another network"),))
    role, steps = fault.role.name, list(program.steps)
    for step in program.steps:
        origin = step.origin
        is_handler = origin.construct is Construct.HANDLER and not origin.variants
        handles = is_handler and (origin.role, origin.receives) == (role, fault.label)
        if handles or step.name == f"{role}.{fault.label}":
            steps.append(ignore_guard(step))
    mutation = Hook(conj(budget.left, fault.when), budget.spend)

    def mutate_task(task: Process) -> Process:
        is_meant = _name_task(task) == fault.label
        return replace(task, mutations=(*task.mutations, mutation)) if is_meant else task

    codes = tuple(
        replace(c, processes=tuple(map(mutate_task, c.processes))) if c.role == fault.role else c
        for c in program.codes
    )
    return replace(program, steps=tuple(steps), codes=codes)


def _name_task(process: Process) -> str:
    """Return the action that a thread runs, or the message that it handles, if that has a guard."""
    match process.action, process.body[:1] if process.is_task else ():
        case RoleAction(name, _, when), _ if when != x.TRUE:
            return name
        case None, (s.Receive((s.Arm(s.Pattern(kind)),)),):
            return kind
    return ""


def _misconfigure(program: Program, fault: Fault, budget: Budget) -> Program:
    role = fault.role
    assert role is not None
    name = f"{role.name}.{CONFIGURED}.{fault.label}"
    variable = next(v for v in program.variables if v.name == name)
    now = read(variable, me(role))
    value = x.Local(own("value"), now.type)
    step = Step(
        unique(f"{role.name}.{own(MISCONFIGURE)}", names_of(program.steps)),
        (all_nodes(role), Param(value.name, value.type, fault.argument)),
        None,
        conj(budget.left, apply(Op.NE, value, now), fault.when),
        (
            *budget.spend,
            assign(variable, value, me(role)),
            caption(f"misconfiguration {fault.label} = {{}}", value),
        ),
        Fairness.NONE,
        Origin(Kind.FAULT, MISCONFIGURE, SELF, role.name, MISCONFIGURE).at(fault.span),
    )
    return replace(program, steps=(*program.steps, step.at(fault.span)))
