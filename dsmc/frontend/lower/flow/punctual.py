"""Which threads are punctual.

That depends only on the text and the declared constants. If it depended on what can be reached, a fault
that leads to a `sleep` would make a thread punctual, and so remove runs.
"""

from __future__ import annotations

from dsmc.frontend.conditions import Known, bind, decide
from dsmc.frontend.lower.flow.waits import is_timed
from dsmc.frontend.lower.procs import procs
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.names import written
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Process, Program
from dsmc.ir.system import Purpose
from dsmc.ir.total import Functions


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
        if is_punctual(process, inlined)
    )


def is_punctual(process: Process, program: Program) -> bool:
    """Has it a `sleep` or a `timeout after` that no constant turns off? Needs: no procedures."""
    if not has_duration(process.body):
        return False
    settings = Purpose.SETTING.select(program.variables)

    def undo_misconfiguration(e: x.Expr) -> x.Expr:
        match e:
            case x.Apply(Op.GET, (x.Global(name), _)) if name in settings:
                return settings[name].start.value or e
        return x.map_children(undo_misconfiguration, e)

    body = s.map_exprs(process.body, undo_misconfiguration)
    return _can_wait(body, {function.name: function for function in program.functions}, {})


def has_duration(block: s.Block) -> bool:
    """Return whether some code has a `sleep` or a `timeout after`, even one that is turned off."""
    return any(isinstance(st, s.Receive) and any(map(is_timed, st.arms)) for st in s.walk(block))


def _can_wait(block: s.Block, functions: Functions, known: Known) -> bool:
    if not has_duration(block):
        return False
    for statement in block:
        blocks = s.blocks_of(statement)
        match statement:
            case s.Let(name, value):
                known = {**known, **bind(name, value, functions, known)}
            case s.If(condition, then, orelse) if has_duration((statement,)):
                if (is_taken := decide(condition, functions, known)) is not None:
                    blocks = [then if is_taken else orelse]
            case s.Receive(arms) if has_duration((statement,)):
                possible = [arm for arm in arms if decide(arm.when, functions, known) is not False]
                if any(map(is_timed, possible)):
                    return True
                blocks = [arm.body for arm in possible]
        if any(_can_wait(inner, functions, known) for inner in blocks):
            return True
    return False
