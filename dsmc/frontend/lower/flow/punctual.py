"""Which threads are punctual.

That depends only on the text and the declared constants. If it depended on the reachable states, a fault
that leads to a `sleep` would make a thread punctual, and so remove runs.
"""

from __future__ import annotations

from dsmc.frontend.lower.flow.reachable import can_reach_timed_wait
from dsmc.frontend.lower.flow.waits import is_timed
from dsmc.frontend.lower.procs import procs
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import SELF, written
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Process, Program
from dsmc.ir.system import Purpose


def list_punctual_threads(program: Program) -> tuple[tuple[str, str], ...]:
    """Return the role and the name of each punctual process of a checked program."""
    bodies = [process.body for code in program.codes for process in code.processes]
    if not any(map(has_duration, (*bodies, *(proc.body for proc in program.procs)))):
        return ()
    inlined = procs(program)
    return tuple(
        (code.role.name, written(process.name))
        for code in inlined.codes
        for process in code.processes
        if is_punctual(process, code.role, inlined)
    )


def is_punctual(process: Process, role: t.Role, program: Program) -> bool:
    """Do the constants let it reach a `sleep` or a `timeout after`? Needs: no procedures."""
    if not has_duration(process.body):
        return False
    settings = Purpose.SETTING.select(program.variables)

    def undo_misconfiguration(e: x.Expr) -> x.Expr:
        match e:
            case x.Apply(Op.GET, (x.Global(name), _)) if name in settings:
                return settings[name].start.value or e
        return x.map_children(undo_misconfiguration, e)

    body = s.map_exprs(process.body, undo_misconfiguration)
    functions = {function.name: function for function in program.functions}
    threads = (
        {SELF: node, process.thread: n} for node in t.values(role) for n in range(process.count)
    )
    return can_reach_timed_wait(body, functions, threads)


def has_duration(block: s.Block) -> bool:
    """Return whether some code has a `sleep` or a `timeout after`, even one that is turned off."""
    return any(isinstance(st, s.Receive) and any(map(is_timed, st.arms)) for st in s.walk(block))
