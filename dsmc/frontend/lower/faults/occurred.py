"""A flag that says whether any fault has occurred in a run, for the programs that declare it.

The effects of a fault can outlast it: a message stays lost, and a node that has restarted has forgotten
what it was to answer. So the flag is never cleared.

Needs: the steps of all faults. Leaves: each fault sets the flag.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.enabled import is_fault
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, internal
from dsmc.ir.faults import FROM_START
from dsmc.ir.names import FAULT_FLAG
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Kind
from dsmc.ir.traversal import insert_after

FAULT_OCCURRED = replace(internal(FAULT_FLAG, t.BOOL, x.FALSE), is_hidden=True)
_SET = assign(FAULT_OCCURRED, x.TRUE)
_MAY_SET = s.Choose(((_SET,), ()))


def record_faults(program: Program) -> Program:
    """Set the flag in each step that is a fault, and wherever one occurs within a step."""
    if FAULT_OCCURRED not in program.variables:
        return program
    init = program.init
    if any(FROM_START in fault.flags for fault in program.faults):
        init = (*init, _MAY_SET)
    return replace(program, init=init, actions=tuple(map(_record, program.actions)))


def _record(action: Action) -> Action:
    origin = action.origin
    if origin.copy_of is not None:
        return action  # it takes a copy that was really sent
    if origin.fault == "duplicate" and origin.receives:
        # This may be such a copy too, since they merge under an unlimited `duplicate`.
        return replace(action, body=(_MAY_SET, *action.body))
    if origin.kind is Kind.FAULT:
        return replace(action, body=(_SET, *action.body))
    return replace(action, body=insert_after(action.body, _marks_fault, (_SET,)))


def _marks_fault(statement: s.Statement) -> bool:
    return is_fault(statement) or bool(s.find_faulty_instance(statement))
