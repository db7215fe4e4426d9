"""Notes which roles contain which events, because that defines the group and the replicas of a history.

Needs: the code as it is written. Later passes drop what constants turn off, but a role whose `deliver`
is turned off still belongs to the group. Leaves: the `recorders` of the program.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.fresh import code_of, list_blocks
from dsmc.ir.protocol import Program, Recorder, RoleCode


def note_recorders(program: Program) -> Program:
    """Add a recorder for each event in the code of a role, or in a procedure that this code calls."""
    if not program.histories or program.keeps_earlier_states:
        return program
    found = (
        Recorder(event.history, event.method, code.role)
        for code in program.codes
        for event in _list_events(code, program)
        if x.children(event.client)[0].type == code.role
    )
    return replace(program, recorders=frozenset(found))


def list_recorders(program: Program, history: str) -> set[Recorder]:
    """Return the recorders of a history that were noted, and those in the present code."""
    events = (
        one for block in code_of(program) for one in s.walk(block) if isinstance(one, s.Event)
    )
    present = (Recorder(e.history, e.method, x.children(e.client)[0].type) for e in events)
    return {one for one in (*program.recorders, *present) if one.history == history}


def _list_events(code: RoleCode, program: Program) -> Iterator[s.Event]:
    uncalled = {proc.name: proc.body for proc in program.procs}
    blocks = list(list_blocks(code))
    while blocks:
        for statement in s.walk(blocks.pop()):
            if isinstance(statement, s.Event):
                yield statement
            elif isinstance(statement, s.CallProc):
                blocks.append(uncalled.pop(statement.procedure, ()))
