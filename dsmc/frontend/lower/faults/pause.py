"""`pause R`: a node takes no step until it resumes, so time passes its deadlines.

Needs: steps, no crashes yet, because a crash ends a pause. Leaves: the variable `R.paused`.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import all_nodes, restrict
from dsmc.frontend.lower.faults.slow import add_flag_faults
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import assign, me, read, status_of
from dsmc.ir.faults import MISCONFIGURE, PAUSE
from dsmc.ir.names import SELF, own
from dsmc.ir.protocol import Fault, Program, Step
from dsmc.ir.system import Fairness, Kind, Origin, Storage


def pause(program: Program) -> Program:
    """Let nodes pause and resume."""
    for role in program.roles:
        if faults := [f for f in program.faults if (f.name, f.role) == (PAUSE, role)]:
            program = _pause_role(program, role, faults)
    return program


def _pause_role(program: Program, role: t.Role, faults: list[Fault]) -> Program:
    paused = replace(status_of(role, "paused"), storage=Storage.CONTROL)
    is_paused, nodes = read(paused, me(role)), (all_nodes(role),)
    steps = tuple(
        restrict(st, x.negation(is_paused), program)
        if st.origin.role == role.name and st.origin.fault != MISCONFIGURE and not st.is_shared
        else st
        for st in program.steps
    )
    program = add_flag_faults(replace(program, steps=steps), paused, faults, PAUSE)
    origin = Origin(Kind.RECOVERY, "resume", SELF, role.name).at(faults[0].span)
    name, body = f"{role.name}.{own('resume')}", (assign(paused, x.FALSE, me(role)),)
    resume = Step(name, nodes, None, is_paused, body, Fairness.WEAK, origin, key=(SELF,))
    return replace(program, steps=(*program.steps, resume))
