"""A flag that says whether any fault has occurred in a run, for the programs that declare it.

The effects of a fault can outlast it: a message stays lost, and a node that has restarted has forgotten
what it was to answer. So the flag is never cleared.

Two faults otherwise have no step, because nothing else could tell when they occur. They get one that only
sets the flag: an unlimited `duplicate` of a message that has yet to arrive, and the loss of one among
several copies that the checker has merged.

Needs: the steps of all faults. Leaves: each fault sets the flag.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.frontend.lower.enabled import is_fault
from dsmc.frontend.lower.faults.channel import Message, striking
from dsmc.frontend.lower.faults.copies import BACKLOG, is_added_by_checker, spare_copy
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, internal, read
from dsmc.ir.faults import FROM_START
from dsmc.ir.names import FAULT_FLAG
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Kind
from dsmc.ir.traversal import insert_after

FAULT_OCCURRED = replace(internal(FAULT_FLAG, t.BOOL, x.FALSE), is_hidden=True)
_SET = assign(FAULT_OCCURRED, x.TRUE)
_IS_FIRST = x.negation(read(FAULT_OCCURRED))
_MAY_SET = s.Choose(((_SET,), ()))


def record_faults(program: Program) -> Program:
    """Set the flag in each step that is a fault, and wherever one occurs within a step."""
    if FAULT_OCCURRED not in program.variables:
        return program
    program = replace(program, actions=(*program.actions, *_list_partial_losses(program)))
    for fault in program.faults:
        if fault.name == "duplicate" and fault.limit is None and not is_added_by_checker(fault):
            program = striking(program, fault, _copy_early, ())

    init = program.init
    if any(FROM_START in fault.flags for fault in program.faults):
        init = (*init, _MAY_SET)
    return replace(program, init=init, actions=tuple(map(_record, program.actions)))


def _copy_early(message: Message) -> tuple[x.Expr, s.Block]:
    """The copy merges with its message, whose delivery can leave it in flight anyway."""
    return _IS_FIRST, (message.marked("duplicate"),)


def _list_partial_losses(program: Program) -> Iterator[Action]:
    """Yield the steps that lose one copy from a backlog, as the first fault of a run."""
    channels = {channel.variable for channel in program.channels}
    for backlog in (fault for fault in program.faults if BACKLOG in fault.flags):
        for action in program.actions:
            if action.origin.fault == "lose" and _has_loss_budget(program, backlog.message):
                continue  # the backlog keeps more copies than can be lost
            if partial := spare_copy(action, backlog, channels, program.alike):
                yield replace(partial, guard=conj(_IS_FIRST, partial.guard))


def _has_loss_budget(program: Program, kind: str) -> bool:
    losses = (f for f in program.faults if f.name == "lose" and f.message in ("", kind))
    return not program.message(kind).lossy and all(fault.limit is not None for fault in losses)


def _record(action: Action) -> Action:
    origin = action.origin
    is_copy_delivered = origin.fault == "duplicate" and bool(origin.receives)
    if origin.kind is Kind.FAULT and not is_copy_delivered:
        return replace(action, body=(_SET, *action.body))

    body = insert_after(action.body, _marks_fault, (_SET,))
    if origin.copy_of is Kind.FAULT:
        body = (_SET, *body)  # the copy was really sent, but the step that takes it is a fault
    elif is_copy_delivered and origin.copy_of is None:
        # Copies that were really sent merge with the duplicates, so this one may be either.
        body = (_MAY_SET, *body)
    return replace(action, body=body)


def _marks_fault(statement: s.Statement) -> bool:
    return is_fault(statement) or bool(s.find_faulty_instance(statement))
