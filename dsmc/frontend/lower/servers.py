"""Decides which nodes the fault `partition servers` separates.

No design can answer a client that reaches no server, so the CAP theorem is about partitions between
servers. A spec does not declare which roles those are: `topology.py` infers them from the code behind the
properties that decide the CAP class. `check` and `cap` both ask this module, so they cut the same links.

Needs: a typed program. Leaves: its `server_split`, if a fault has the word `servers`.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.cap_requirements import list_requirements
from dsmc.frontend.lower.topology import Topology, find_topology, list_nodes
from dsmc.ir.access import of_property
from dsmc.ir.faults import SERVERS
from dsmc.ir.protocol import Program, ServerSplit
from dsmc.ir.system import Scenario


def locate_servers(program: Program) -> Program:
    """Record the servers if a fault separates them, unless the program has them already."""
    if program.server_split or not any(SERVERS in fault.flags for fault in program.faults):
        return program

    topology = find_cap_topology(program)
    if len(list_nodes(topology.servers)) >= 2:
        split = ServerSplit(topology.servers, topology.quorum_clients)
    else:
        # A lone server can only be cut off from its clients. Without that, it would seem to defy CAP.
        split = ServerSplit(program.roles)
    return replace(program, server_split=split)


def find_cap_topology(program: Program) -> Topology:
    """Return the servers, clients and bystanders of a program that still has all its properties.

    Only the properties that decide the class count, so that one about a bystander does not make it a server.
    """
    decisive = [required for required in list_requirements(program) if required.is_decisive]
    if decisive:
        names = {required.name for required in decisive}
        properties = [prop for prop in program.properties if prop.name in names]
    else:
        properties = [prop for prop in program.properties if not isinstance(prop, Scenario)]

    histories = {required.promise.history for required in decisive if required.promise}
    conditions = [condition for prop in properties for condition in of_property(prop)]
    return find_topology(program, histories, conditions)
