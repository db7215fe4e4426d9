"""Finds the specs whose verdicts in release 0.6.0 depended on how a design was written."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.faults.disk import has_log
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.lower.recorders import note_recorders
from dsmc.frontend.lower.requests.paths import list_reached
from dsmc.frontend.project import Job
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.faults import PAUSE, SLOW, STOPPING
from dsmc.ir.fresh import code_of, list_blocks
from dsmc.ir.protocol import Program, Recorder
from dsmc.ir.simplify import simplify_block
from dsmc.ir.system import NoDeadlock, Storage, System

#: The events that make a role a member of a group, or a replica.
_OF_MEMBERS = ("deliver", "show", "apply")


def compares_in_alternatives(job: Job, _: System) -> bool:
    """Return whether the alternatives of a message pattern compare a value that can change."""
    program = unchosen(job)
    statements = list(_list_statements(program))
    mutable = {one.name for one in statements if isinstance(one, s.SetLocal)}
    patterns = [handler.pattern for code in program.codes for handler in code.handlers]
    arms = (arm for one in statements if isinstance(one, s.Receive) for arm in one.arms)
    patterns += [arm.pattern for arm in arms if arm.pattern]
    return any(reads_state(e) or x.free_names(e) & mutable for one in patterns for e in one.tests)


def has_idle_member(job: Job, _: System) -> bool:
    """Return whether a role belongs to the group of a history only by code that cannot run."""
    program = note_recorders(unchosen(job))
    members = {one for one in program.recorders if one.method in _OF_MEMBERS}
    for code in procs(program).codes if members else ():
        reached = (
            one for block in list_blocks(code) for one in list_reached(simplify_block(block))
        )
        members -= {
            Recorder(e.history, e.method, code.role) for e in reached if isinstance(e, s.Event)
        }
    return bool(members)


def has_nested_log(job: Job, _: System) -> bool:
    """Return whether a node that can crash has a sequence inside a buffered variable."""
    program = unchosen(job)
    stopping = {fault.role for fault in program.faults if fault.name in STOPPING}
    buffered = (
        v for v in program.variables if v.storage is Storage.BUFFERED and v.owner in stopping
    )
    return any(
        has_log(of) and not isinstance(of, t.Seq) for of in (t.parts(v.type)[1] for v in buffered)
    )


def may_stall_server(job: Job, system: System) -> bool:
    """Return whether a fault of a node could keep a component from taking a `shared` step."""
    program = unchosen(job)
    delayed = {f.role.name for f in program.faults if f.role and f.name in (PAUSE, SLOW)}
    shared = {action.name for code in program.codes for action in code.actions if action.is_shared}
    origins = (action.origin for action in system.actions if action.origin.text in shared)
    may_stop = any(fault.name in STOPPING for fault in program.faults)
    return any(origin.role in delayed if origin.role else may_stop for origin in origins)


def repeats_atomic_events(job: Job, system: System) -> bool:
    """Return whether a loop that exchanges no messages records events in an `atomic` block."""
    program = unchosen(job)
    if not (program.histories and any(isinstance(p, NoDeadlock) for p in system.properties)):
        return False
    loops = (one for one in _list_statements(procs(program)) if isinstance(one, s.Loop | s.While))
    kinds = (set(map(type, s.walk(loop.body))) for loop in loops)
    traffic = {s.Send, s.Broadcast, s.Receive}
    return any({s.Atomic, s.Event} <= some and traffic.isdisjoint(some) for some in kinds)


def _list_statements(program: Program) -> Iterator[s.Statement]:
    return (statement for block in code_of(program) for statement in s.walk(block))
