"""Nodes that deviate from their code: `mutate` ignores a guard, `misconfigure` changes a constant.

Example: under `mutate vote at most 1`, `action vote when not voted` gets a copy with the guard `voted`,
which spends the budget. The original stays and the copy has no fairness, so the fault only adds runs. The
pass comes before crashes add their guards, because negating those would let a crashed node act.

Needs: steps whose guards are still as written; role code reads a misconfigured constant from a variable.
Leaves: the steps of the faults.
"""

from __future__ import annotations

from typing import TypeVar

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.analyses.inspection import find_synchronous_kinds
from dsmc.frontend.lower.build import Budget, all_nodes, caption, names_of, unique
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import apply, assign, conj, me, read
from dsmc.ir.faults import MISCONFIGURE, MUTATE
from dsmc.ir.names import CONFIGURED, SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Fault, Hook, Process, Program, Step
from dsmc.ir.system import Action, Construct, Fairness, Kind, Origin, Param, Variant

_Code = TypeVar("_Code", Step, Action)


def deviations(program: Program) -> Program:
    """Add the steps of `mutate` and `misconfigure`."""
    for fault in program.faults:
        if fault.name in (MUTATE, MISCONFIGURE):
            budget = Budget(fault, names_of(program.variables))
            add_steps = _mutate if fault.name == MUTATE else _misconfigure
            program = add_steps(program, fault, budget)
            program = replace(program, variables=(*program.variables, *budget.variables))
    return program


def _mutate(program: Program, fault: Fault, budget: Budget) -> Program:
    """Copy the code that the fault names, for the states in which its guard is false."""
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
    _reject_synchronous_handler(program, fault, fault.role.name)
    copies = [
        ignore_guard(st) for st in program.steps if _is_named(st, fault.role.name, fault.label)
    ]
    return _mutate_tasks(replace(program, steps=(*program.steps, *copies)), fault, budget)


def _reject_synchronous_handler(program: Program, fault: Fault, role: str) -> None:
    names_action = f"{role}.{fault.label}" in names_of(program.steps)
    if fault.label in find_synchronous_kinds(program) and not names_action:
        message = "the handler of a synchronous message cannot be mutated"
        raise Mistakes((Diagnostic("D405", message, fault.span, "", "use another network"),))


def _is_named(step: Step, role: str, label: str) -> bool:
    """Return whether a step is the role's action of this name, or its handler of such messages."""
    origin = step.origin
    is_handler = origin.construct is Construct.HANDLER and not origin.variants
    handles = is_handler and origin.role == role and origin.receives == label
    return handles or step.name == f"{role}.{label}"


def _mutate_tasks(program: Program, fault: Fault, budget: Budget) -> Program:
    """Note the fault on the actions and handlers that wait, whose steps a later pass builds."""
    mutation = Hook(conj(budget.left, fault.when), budget.spend)

    def mutate_task(task: Process) -> Process:
        is_meant = _name_task(task) == fault.label
        return replace(task, mutations=(*task.mutations, mutation)) if is_meant else task

    codes = tuple(
        replace(c, processes=tuple(map(mutate_task, c.processes))) if c.role == fault.role else c
        for c in program.codes
    )
    return replace(program, codes=codes)


def _name_task(process: Process) -> str:
    """Return the action that a thread runs, or the message that it handles, if that has a guard."""
    if process.action:
        return process.action.name if process.action.when != x.TRUE else ""
    match process.body:
        case (s.Receive((s.Arm(s.Pattern(kind)),)), *_) if process.is_task:
            return kind
    return ""


def _misconfigure(program: Program, fault: Fault, budget: Budget) -> Program:
    """Add the step in which a node switches to another value of the constant."""
    role = fault.role
    assert role is not None
    name = f"{role.name}.{CONFIGURED}.{fault.label}"
    variable = next(v for v in program.variables if v.name == name)
    current = read(variable, me(role))
    value = x.Local(own("value"), current.type)
    step = Step(
        name=unique(f"{role.name}.{own(MISCONFIGURE)}", names_of(program.steps)),
        params=(all_nodes(role), Param(value.name, value.type, fault.argument)),
        receive=None,
        guard=conj(budget.left, apply(Op.NE, value, current), fault.when),
        body=(
            *budget.spend,
            assign(variable, value, me(role)),
            caption(f"misconfiguration {fault.label} = {{}}", value),
        ),
        fairness=Fairness.NONE,
        origin=Origin(Kind.FAULT, MISCONFIGURE, SELF, role.name, MISCONFIGURE).at(fault.span),
    )
    return replace(program, steps=(*program.steps, step.at(fault.span)))
