"""Lists what both sides of a partition can still reach. A verdict under that partition assumes it."""

from __future__ import annotations

from dsmc.frontend.lower.servers import locate_servers
from dsmc.frontend.lower.topology import list_nodes
from dsmc.ir.faults import SEPARATING, number_nodes
from dsmc.ir.protocol import Program
from dsmc.ir.system import Storage


def list_unpartitioned(program: Program) -> tuple[str, ...]:
    """Return the nodes, components and variables that no partition of a program puts on one side."""
    faults = [fault for fault in program.faults if fault.name in SEPARATING and fault.limit != 0]
    if not faults:
        return ()

    program = locate_servers(program)
    placed: set[int] = set()
    for fault in faults:
        if fault.groups:
            placed.update(*fault.groups)
        elif split := program.get_split(fault):
            placed.update(number_nodes(split.roles))
        else:
            placed.update(number_nodes(program.roles))

    names = list_nodes(program.roles)
    nodes = [name for number, name in enumerate(names) if number not in placed]
    return (*nodes, *list_shared_state(program))


def list_shared_state(program: Program) -> tuple[str, ...]:
    """Return the component instances and top-level variables, which nodes access without messages."""
    names = []
    for variable in program.variables:
        if variable.owner is None and variable.storage is not Storage.GHOST:
            names.append(variable.subject if variable.is_in_component else variable.name)
    return tuple(dict.fromkeys(names))
