"""`pause R`: a node takes no step until it resumes, so time passes its deadlines.

Example: a paused leader does not run `deadline step_down`, and still leads when its lease has expired.
Each of its steps gets the guard `not paused`. That is enough, because time waits only for enabled steps.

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
    is_paused = read(paused, me(role))

    def suspend(step: Step) -> Step:
        if step.origin.role != role.name or step.origin.fault == MISCONFIGURE or step.is_shared:
            return step
        return restrict(step, x.negation(is_paused), program)

    steps = tuple(map(suspend, program.steps))
    program = add_flag_faults(replace(program, steps=steps), paused, faults, PAUSE)
    resume = Step(
        name=f"{role.name}.{own('resume')}",
        params=(all_nodes(role),),
        receive=None,
        guard=is_paused,
        body=(assign(paused, x.FALSE, me(role)),),
        fairness=Fairness.WEAK,
        origin=Origin(Kind.RECOVERY, "resume", SELF, role.name).at(faults[0].span),
        key=(SELF,),
    )
    return replace(program, steps=(*program.steps, resume))
