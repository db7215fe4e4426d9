"""Warns of a role that is taken for a client, although it may be a passive server.

Example: a standby subscribes once and then only receives the log. It sends a request and gets answers, as a
client does, so `partition servers` never cuts it off. A property about its copy can then wrongly hold. The
code cannot show which was meant, so the warning asks the author to name the servers.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.guarantees import is_update_request
from dsmc.frontend.lower.clients import is_invocation
from dsmc.frontend.lower.requests import is_majority
from dsmc.frontend.lower.routines import Routines
from dsmc.frontend.lower.servers import find_cap_topology
from dsmc.frontend.lower.topology import Topology, find_topology, list_nodes
from dsmc.ir import types as t
from dsmc.ir.access import of_property
from dsmc.ir.faults import SERVERS
from dsmc.ir.protocol import Program
from dsmc.ir.system import Property, Scenario


def check_clients(program: Program) -> Iterator[Diagnostic]:
    """Warn of the doubtful clients of a model whose faults or guarantees depend on who is a server."""
    warnings: list[Diagnostic] = []
    if any(SERVERS in fault.flags and fault.limit != 0 for fault in program.faults):
        warnings += check_partitioned_clients(program)
    for promise in filter(is_majority, program.promises):
        warnings += _check_topology(program, find_topology(program, [promise.history]))
    yield from dict.fromkeys(warnings)


def check_partitioned_clients(program: Program) -> Iterator[Diagnostic]:
    """Warn of the doubtful clients that a partition of the servers spares."""
    topology = find_cap_topology(program)
    if len(list_nodes(topology.servers)) >= 2:  # otherwise the partition splits all nodes
        yield from _check_topology(program, topology)


def _check_topology(program: Program, topology: Topology) -> Iterator[Diagnostic]:
    """Warn of each inferred client that records no client's operation, and whose state a property reads."""
    routines = Routines(program)
    for client in topology.clients:
        if client.name in program.declared_servers.ruled_out or _invokes(client, routines):
            continue
        if reader := _find_reader(program, client, routines):
            servers = ", ".join(role.name for role in topology.servers)
            yield Diagnostic(
                "D893",
                f"`{client.name}` is taken for a client, although it records no client's operation",
                reader.span,
                f"this property reads the state of `{client.name}`",
                f"if it is a server, declare `servers {servers}, {client.name}`;"
                f" if not, declare `servers {servers}`",
            )


def _invokes(role: t.Role, routines: Routines) -> bool:
    """Return whether a role records the beginning of an operation, or the request of an update."""
    events = [event for routine in routines.all if routine.role == role for event in routine.events]
    return any(is_invocation(event) or is_update_request(event) for event in events)


def _find_reader(program: Program, role: t.Role, routines: Routines) -> Property | None:
    """Return the first property that reads a variable of a role."""
    state = {variable.name for variable in program.variables if variable.owner == role}
    for prop in program.properties:
        reads = routines.list_reads(of_property(prop))
        if not isinstance(prop, Scenario) and not state.isdisjoint(reads):
            return prop
    return None
