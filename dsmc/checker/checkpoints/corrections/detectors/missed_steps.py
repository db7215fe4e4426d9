"""Finds the specs in which releases up to 0.12.0 overlooked what a later lowering pass adds or joins."""

from __future__ import annotations

from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import read
from dsmc.ir.faults import CORRUPT, DRIFT
from dsmc.ir.features import list_features
from dsmc.ir.protocol import NetworkKind
from dsmc.ir.system import QUORUM_STANDSTILL, Construct, Fairness, Purpose, System, is_time_passes


def may_cancel_flips(_: Job, system: System) -> bool:
    """Return whether a step may flip a bit of `convergent` or `available` twice, and so saves it."""
    bits = set(map(read, Purpose.PROGRESS.select(system.variables).values()))
    statements = (statement for action in system.actions for statement in s.walk(action.body))
    return any(isinstance(statement, s.Let) and statement.value in bits for statement in statements)


def may_cycle_quorums(_: Job, system: System) -> bool:
    """Return whether quorum handlers may stop time in a spec without deadlines."""
    return any(is_time_passes(prop) and prop.doc == QUORUM_STANDSTILL for prop in system.properties)


def has_clocks_apart(job: Job, _: System) -> bool:
    """Return whether the clocks of a spec start at different times."""
    clocks = (clock for code in unchosen(job).codes for clock in code.clocks)
    return len({t.default(clock.type) for clock in clocks}) > 1


def may_lack_declared_ticks(job: Job, system: System) -> bool:
    """Return whether the fault `drift` keeps the declared ticks beside those that it adds."""
    if not any(fault.name == DRIFT for fault in unchosen(job).faults):
        return False
    ticks = [action for action in system.actions if action.origin.construct is Construct.TICK]
    has_unfair_ticks = any(tick.fairness is Fairness.NONE for tick in ticks)
    return has_unfair_ticks or has_clocks_apart(job, system)


def may_postpone_corruption(job: Job, _: System) -> bool:
    """Return whether a message in a FIFO queue may be corrupted.

    The spec need not duplicate it, because the checker adds that fault if its channels grow.
    """
    program = unchosen(job)
    corrupts = any(fault.name == CORRUPT for fault in program.faults)
    has_queues = any(message.network is NetworkKind.FIFO for message in program.messages)
    return corrupts and has_queues


def waits_for_hidden_timer(job: Job, system: System) -> bool:
    """Return whether a `shared` step that runs without a node reads a hidden timer with a first value."""
    timers = (variable for variable in system.variables if variable.name in unchosen(job).timers)
    running = {timer.name for timer in timers if timer.is_hidden and timer.start.value}
    guards = [action.guard for action in system.actions if action.origin.hosts]
    return not running.isdisjoint(looked_at(guards, system.functions_by_name))


def may_change_server_unassigned(job: Job, _: System) -> bool:
    """Return whether a client under `partition servers` may choose its server by time or by suspicion."""
    program = unchosen(job)
    changes_by_itself = not list_features(program).isdisjoint({"timer", "clock", "detector"})
    return program.server_split is not None and changes_by_itself
