"""Finds the specs whose crashes, partitions or faults of messages earlier versions checked wrongly."""

from __future__ import annotations

from dsmc.base.frozen import Node
from dsmc.checker.checkpoints.corrections.detectors.spec_features import (
    has_fault,
    has_property,
    list_nodes,
    list_words,
)
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import is_majority
from dsmc.frontend.lower.backlogs import may_miss_receipts
from dsmc.frontend.lower.faults.torn import get_entry_type
from dsmc.frontend.lower.faults.torn_elements import has_elements
from dsmc.frontend.lower.network.synchronous import list_synchronous_sends
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.pitfalls.disks import list_overwritten
from dsmc.frontend.pitfalls.traffic import list_routine_bodies
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import children
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.faults import LOSE_REPLY, STOPPING, TORN
from dsmc.ir.features import list_features
from dsmc.ir.flow import list_jumps_out
from dsmc.ir.names import FIRST_ASKED, HEALS, KEEPS_LINKS
from dsmc.ir.protocol import Program
from dsmc.ir.system import Purpose, System, Temporal


def splits_servers(job: Job, _: System) -> bool:
    """Return whether the spec has `partition servers`, which once cut other links of the clients."""
    return unchosen(job).server_split is not None


def mixes_partitions(_: Job, system: System) -> bool:
    """Return whether only some partitions heal, or clients keep links across only some."""
    return any(variable.name in (HEALS, KEEPS_LINKS) for variable in system.variables)


def keeps_links_of_sessions(_: Job, system: System) -> bool:
    """Return whether a client with several sessions keeps links across a partition."""
    for variable in system.variables:
        match variable.type:
            case t.Map(_, t.Map(sessions)) if variable.name == FIRST_ASKED:
                return t.size(sessions) != 1
    return False


def infers_servers(job: Job, _: System) -> bool:
    """Return whether a partition or a majority depends on which roles are servers."""
    program = unchosen(job)
    return bool(program.server_split) or any(map(is_majority, program.promises))


def has_staggered_outage(_: Job, system: System) -> bool:
    """Return whether an outage can stop its nodes one by one, as it could not in earlier versions."""
    return bool(Purpose.OUTAGE.select(system.variables))


def may_miss_crash_point(job: Job, system: System) -> bool:
    """Return whether anything could tell a crash within a step from one beside it."""
    features = list_features(unchosen(job))
    can_tell = {"synchronous", "outage"}
    # Without those two, each crash point is in an interrupted step. If there is none, none was missing.
    has_crash_points = any(action.origin.is_interrupted for action in system.actions)
    if has_crash_points:
        can_tell |= {"Transition", "Scenario", "explore while"}
    if has_crash_points and "Temporal" in features:
        # Earlier versions kept the crash points before the assignments that a temporal property sees.
        can_tell |= {"strong fair", "fair", "unlimited restart", "network", "enabled", "next"}
        if any(map(_may_end_without_effect, list_nodes(job))):
            can_tell.add("Temporal")
    return has_fault(job, "crash", "restart", "outage") and bool(features & can_tell)


def may_jump_past_crash_point(job: Job, _: System) -> bool:
    """Return whether a step that a crash can interrupt has a `try`, or jumps out of an `atomic` block.

    Up to 0.14.0, no crash point followed such a jump if the code that it skipped ended without an effect.
    """
    if not has_fault(job, "crash", "restart", "outage"):
        return False
    program = procs(unchosen(job))
    faults = (fault for fault in program.faults if "between steps" not in fault.flags)
    struck = {fault.role for fault in faults if fault.name in STOPPING}
    bodies: list[s.Block] = []
    for code in (code for code in program.codes if code.role in struck):
        routines = (code.handlers, code.quorum_handlers, code.actions, code.on_restart)
        bodies += (routine.body for group in routines for routine in group)
    return any(_has_hidden_jump(statement) for body in bodies for statement in s.walk(body))


def _has_hidden_jump(statement: s.Statement) -> bool:
    """Is it a statement that may end in a jump, before which the node cannot crash?"""
    if isinstance(statement, s.Atomic):
        return bool(list_jumps_out(statement.body))
    return isinstance(statement, s.Try)


def may_reorder_broadcast(job: Job, _: System) -> bool:
    """Return whether a crash may interrupt a synchronous broadcast in a step that can block later.

    To see whether that step was possible, 0.13.0 tried the remaining receivers last, and not in node order.
    """
    program = unchosen(job)
    if "synchronous" not in list_features(program) or not has_fault(
        job, "crash", "restart", "outage"
    ):
        return False
    program = procs(program)
    faults = (fault for fault in program.faults if "between steps" not in fault.flags)
    struck = {fault.role for fault in faults if fault.name in STOPPING}
    for code in (code for code in program.codes if code.role in struck):
        for body in (*list_routine_bodies(code), *(hook.body for hook in code.on_restart)):
            if _may_block_around_broadcast(body, program):
                return True
    return False


def _may_block_around_broadcast(body: s.Block, program: Program) -> bool:
    """Does code have a synchronous broadcast, and a condition after a synchronous send?"""
    broadcasts = tuple(s.find_all(body, s.Broadcast))
    if not list_synchronous_sends(broadcasts, program):
        return False
    has_sent = False
    for statement in s.walk(body):
        if has_sent and isinstance(statement, s.Require | s.Pick):
            return True
        # All of a loop follows the sends of its previous iteration.
        if isinstance(statement, s.Send | s.Broadcast | s.For | s.While):
            has_sent |= bool(list_synchronous_sends((statement,), program))
    return False


def _may_end_without_effect(node: Node) -> bool:
    """Return whether a node is the code of a step whose last statement may have no effect."""
    if not isinstance(node, ast.Handler | ast.QuorumHandler | ast.Action | ast.Timeout | ast.Hook):
        return False
    match node.body.items[-1:]:
        case () | (ast.Assign() | ast.Send() | ast.Broadcast() | ast.Reply() | ast.Sync(),):
            return False
        case (ast.ReturnStatement(value),):
            return value is None  # only a callback returns a value, and that runs in a thread
        case _:
            return True


def may_merge_call(job: Job, _: System) -> bool:
    """Return whether a call that loses its reply may have an access that earlier versions did not count.

    Those are the fault's condition, a read in a `return`, and the blocks of a further `try`.
    """
    if not has_fault(job, LOSE_REPLY):
        return False
    if list_features(unchosen(job)) & {f"conditional {LOSE_REPLY}", "next"}:
        return True
    tries = [
        node for node in list_nodes(job) if isinstance(node, ast.TryStatement | ast.Interruptible)
    ]
    return len(tries) > 1 or "return" in list_words(job)


def may_crash_before_hook(job: Job, system: System) -> bool:
    """Return whether a crash can interrupt a hook that begins with a loop, a `match` or a call.

    In earlier versions, a crash before the first statement of `on start` or `on restart` could skip that
    code.
    """

    def begins_with_control_flow(node: Node) -> bool:
        match node:
            case ast.CallStatement(ast.Call(ast.Name())) | ast.MatchStatement():
                return True
            case ast.ForStatement() | ast.WhileStatement():
                return True
            case ast.Block(items):
                return bool(items) and begins_with_control_flow(items[0])
        return any(map(begins_with_control_flow, children(node)))

    has_interrupted_action = any(action.origin.whole for action in system.actions)
    if not has_interrupted_action:
        return False
    hooks = (node for node in list_nodes(job) if isinstance(node, ast.Hook))
    bodies = (hook.body for hook in hooks if hook.event != "crash")
    return any(map(begins_with_control_flow, bodies))


def may_miss_last_copy(job: Job, system: System) -> bool:
    """Return whether liveness may depend on which step takes the last copy of a duplicated message.

    Earlier versions could miss such a fair run under an unlimited `duplicate`.
    """
    return has_property(system, Temporal) and may_miss_receipts(unchosen(job), system)


def tears_by_default(job: Job, _: System) -> bool:
    """Return whether a crash without a modifier may tear a variable, which earlier versions left whole."""
    program = unchosen(job)
    tearing = {fault.role for fault in program.faults if fault.tears and TORN not in fault.flags}
    return any(variable.owner in tearing for variable in list_overwritten(program))


def tears_elements(job: Job, _: System) -> bool:
    """Return whether a crash may tear a set or bag, which earlier versions wrote back at once."""
    program = unchosen(job)
    tearing = {fault.role for fault in program.faults if fault.tears}
    torn = (variable for variable in list_overwritten(program) if variable.owner in tearing)
    return any(has_elements(get_entry_type(variable.type)) for variable in torn)
