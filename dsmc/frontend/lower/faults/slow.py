"""`slow R`: nobody can wait for a node. What it does may come after any time-out, or never.

Needs: steps, no network yet. Leaves: the variable `R.slow`; each step that such a node owes is there once
more, for when it is slow: then nothing is owed, and who waits for it alone has nothing left to do.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import Budget, all_nodes, names_of, unique
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, me, of_role, read
from dsmc.ir.faults import SLOW
from dsmc.ir.names import SELF, own
from dsmc.ir.protocol import Fault, Program, Step
from dsmc.ir.system import Fairness, Kind, Origin, Storage, Variable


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
    who = of_role(f"{role.name}.{own(SLOW)}", role, t.BOOL, Storage.INTERNAL, x.FALSE)
    is_slow = read(who, me(role))
    steps = tuple(one for step in program.steps for one in _steps(step, role, is_slow, taken))
    return add_flag_faults(replace(program, steps=steps), who, faults, "becomes slow")


def add_flag_faults(program: Program, flag: Variable, faults: list[Fault], title: str) -> Program:
    """Add a Boolean role variable, and for each fault a step that sets it on one node."""
    role, variables, steps = flag.owner, [*program.variables, flag], list(program.steps)
    assert role is not None
    nodes = (all_nodes(role),)
    for fault in faults:
        budget = Budget(fault, names_of(variables))
        variables += budget.variables
        name = unique(f"{role.name}.{own(title.replace(' ', '_'))}", names_of(steps))
        guard = conj(budget.left, x.negation(read(flag, me(role))), fault.when)
        body = (assign(flag, x.TRUE, me(role)), *budget.spend)
        origin = Origin(Kind.FAULT, title, SELF, role.name, fault.name).at(fault.span)
        steps.append(Step(name, nodes, None, guard, body, Fairness.NONE, origin).at(fault.span))
    return replace(program, steps=tuple(steps), variables=tuple(variables))


def _steps(step: Step, role: t.Role, is_slow: x.Expr, taken: set[str]) -> Iterator[Step]:
    origin = step.origin
    if (origin.role, origin.node) != (role.name, SELF) or not origin.kind.is_work:
        yield step
        return
    yield replace(step, guard=conj(x.negation(is_slow), step.guard))
    yield replace(
        step, name=unique(f"{step.name}_{own(SLOW)}", taken), guard=conj(is_slow, step.guard),
        fairness=Fairness.NONE, owed="", origin=replace(origin, kind=Kind.REQUEST),
    )  # fmt: skip
