"""Recognises the specs in which earlier versions judged wrongly whether a remote call is only slow."""

from __future__ import annotations

from graphlib import CycleError, TopologicalSorter

from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.network.wire import can_be
from dsmc.frontend.lower.optional import limits_slow_timeouts
from dsmc.frontend.lower.serve_waits import note_serve_waits
from dsmc.frontend.project import Job
from dsmc.ir.features import list_features
from dsmc.ir.protocol import Program, ServeWaits
from dsmc.ir.system import System
from dsmc.ir.types import Role


def may_lack_timeouts(job: Job, _: System) -> bool:
    """Return whether a fault could leave `serve` blocked, or a reply with the number of another call."""
    program = unchosen(job)
    if not limits_slow_timeouts(program):
        return False
    if not list_features(program).isdisjoint({"corrupt", "forging"}):
        return True
    instances = note_serve_waits(program).call_instances
    return any(instance.serve_waits is not ServeWaits.NEVER for instance in instances)


def may_have_extra_timeouts(job: Job, _: System) -> bool:
    """Return whether a server makes calls outside `serve`, or roles call each other.

    Earlier versions let calls to such a server time out without a cause, which could hide a deadlock.
    """
    program = unchosen(job)
    if not limits_slow_timeouts(program):
        return False
    servers = {role: _list_servers(program, role) for role in program.roles}
    for code in program.codes:
        is_server = any(code.role in called for called in servers.values())
        if is_server and servers[code.role] and len(code.processes) > 1:
            return True
    try:
        TopologicalSorter(servers).prepare()
    except CycleError:
        return True
    return False


def _list_servers(program: Program, client: Role) -> list[Role]:
    requests = (program.message(instance.request) for instance in program.call_instances)
    sent = [request for request in requests if can_be(request.sender, client)]
    return [role for role in program.roles if any(can_be(m.receiver, role) for m in sent)]
