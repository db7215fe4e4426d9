"""Which threads are punctual.

That depends only on the text and the declared constants. If it depended on what can be reached, a fault
that leads to a `sleep` would make a thread punctual, and so remove runs.
"""

from __future__ import annotations

from dsmc.frontend.lower.flow.merging import Constants
from dsmc.frontend.lower.flow.waits import decide, is_timed
from dsmc.frontend.lower.procs import procs
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.names import written
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Process, Program
from dsmc.ir.system import Purpose


def list_punctual_threads(program: Program) -> tuple[tuple[str, str], ...]:
    """Return the role and the name of each punctual process of a checked program."""
    bodies = [process.body for code in program.codes for process in code.processes]
    if not any(map(_has_duration, (*bodies, *(proc.body for proc in program.procs)))):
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
    if not _has_duration(process.body):
        return False
    settings = Purpose.SETTING.select(program.variables)

    def undo_misconfiguration(e: x.Expr) -> x.Expr:
        match e:
            case x.Apply(Op.GET, (x.Global(name), _)) if name in settings:
                return settings[name].start.value or e
        return x.map_children(undo_misconfiguration, e)

    body = s.map_exprs(process.body, undo_misconfiguration)
    return _can_wait(body, Constants(process.thread, program))


def _has_duration(block: s.Block) -> bool:
    return any(isinstance(st, s.Receive) and any(map(is_timed, st.arms)) for st in s.walk(block))


def _can_wait(block: s.Block, constants: Constants) -> bool:
    for statement in constants.fold(block):
        blocks = s.blocks_of(statement)
        if isinstance(statement, s.If) and (value := decide(statement.condition)) is not None:
            blocks = [statement.then if value else statement.orelse]
        elif isinstance(statement, s.Receive):
            arms = [arm for arm in statement.arms if decide(arm.when) is not False]
            if any(map(is_timed, arms)):
                return True
            blocks = [arm.body for arm in arms]
        if any(_can_wait(inner, constants) for inner in blocks):
            return True
    return False
