"""`slow R`: nobody can wait for a node. What it does may come after any time-out, or never.

Needs: steps, no network yet. Leaves: the variable `R.slow`; each step that such a node owes is there once
more, for when it is slow: then nothing is owed, and who waits for it alone has nothing left to do.

A synchronous handler runs inside its sender's step. It only records that it ran on a slow node, and
`slow_receivers` splits the sender's action once the handlers are inlined.
"""

from __future__ import annotations

from collections.abc import Container

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import (
    Budget,
    all_nodes,
    build_condition,
    make_unfair,
    names_of,
    unique,
)
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, internal, me, read, status_of
from dsmc.ir.faults import SLOW
from dsmc.ir.names import SELF, own
from dsmc.ir.protocol import Fault, NetworkKind, Program, Step
from dsmc.ir.system import Action, Fairness, Kind, Origin, Purpose, Variable
from dsmc.ir.traversal import insert_after

#: Set within a step that ran a synchronous handler on a slow node; false between steps.
_WAITED = internal(own("slow_receiver"), t.BOOL, x.FALSE)


def slow(program: Program) -> Program:
    """Let nodes become slow."""
    for role in dict.fromkeys(f.role for f in program.faults if f.name == SLOW):
        assert role is not None
        program = _of(
            program, role, [f for f in program.faults if (f.name, f.role) == (SLOW, role)]
        )
    return program


def _of(program: Program, role: t.Role, faults: list[Fault]) -> Program:
    taken = names_of(program.steps)
    who = status_of(role, SLOW)
    is_slow = read(who, me(role))
    steps: list[Step] = []
    for step in program.steps:
        network = step.receive and program.message(step.receive.kind).network
        if (step.origin.role, step.origin.node) != (role.name, SELF) or step.is_shared:
            steps.append(step)
        elif network is NetworkKind.SYNCHRONOUS:
            record = s.If(is_slow, (assign(_WAITED, x.TRUE),))
            steps.append(replace(step, body=(record, *step.body)))
        elif step.origin.kind.is_work:
            steps.append(replace(step, guard=conj(x.negation(is_slow), step.guard)))
            steps.append(make_unfair(replace(step, guard=conj(is_slow, step.guard)), SLOW, taken))
        else:
            steps.append(step)
    return add_flag_faults(replace(program, steps=tuple(steps)), who, faults, "becomes slow")


def slow_receivers(program: Program) -> Program:
    """Remove fairness from the steps that wait for a slow receiver. Needs: the network."""
    taken, actions = names_of(program.actions), list[Action]()
    waited, reset = read(_WAITED), assign(_WAITED, x.FALSE)

    def end(action: Action, *last: s.Statement) -> Action:
        return replace(action, body=append_to_exits(action.body, last))

    for action in program.actions:
        if _WAITED.name not in s.assigned(action.body):
            actions.append(action)
        elif action.origin.kind.is_work:
            marked = replace(
                action, body=_mark_faults(action.body, Purpose.BUDGET.select(program.variables))
            )
            actions.append(end(marked, s.Require(x.negation(waited))))
            actions.append(make_unfair(end(marked, s.Require(waited), reset), SLOW, taken))
        else:
            actions.append(end(action, reset))
    if not any(_WAITED.name in s.assigned(b) for b in (program.init, *(a.body for a in actions))):
        return program
    return replace(program, actions=tuple(actions), variables=(_WAITED, *program.variables))


def _mark_faults(block: s.Block, budgets: Container[str]) -> s.Block:
    """Treat a branch that spends a fault budget as waiting, or fairness would force that fault on a
    step whose receiver is slow. It runs finitely often, so no fair run depends on it.
    """

    def spends_budget(statement: s.Statement) -> bool:
        return isinstance(statement, s.Assign) and statement.place.base.name in budgets

    return insert_after(block, spends_budget, (assign(_WAITED, x.TRUE),))


def add_flag_faults(program: Program, flag: Variable, faults: list[Fault], title: str) -> Program:
    """Add a Boolean role variable, and for each fault a step that sets it on one node."""
    role, variables, steps = flag.owner, [*program.variables, flag], list(program.steps)
    assert role is not None
    nodes = (all_nodes(role),)
    for fault in faults:
        budget = Budget(fault, names_of(variables))
        variables += budget.variables
        name = unique(f"{role.name}.{own(title.replace(' ', '_'))}", names_of(steps))
        guard = conj(budget.left, x.negation(read(flag, me(role))), build_condition(fault, program))
        body = (assign(flag, x.TRUE, me(role)), *budget.spend)
        origin = Origin(Kind.FAULT, title, SELF, role.name, fault.name).at(fault.span)
        steps.append(Step(name, nodes, None, guard, body, Fairness.NONE, origin).at(fault.span))
    return replace(program, steps=tuple(steps), variables=tuple(variables))
