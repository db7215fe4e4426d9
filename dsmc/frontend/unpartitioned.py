"""Lists what both sides of a partition can still reach. A verdict under that partition assumes it."""

from __future__ import annotations

from dsmc.frontend.lower.analyses.topology import list_nodes
from dsmc.frontend.lower.servers import locate_servers
from dsmc.ir.faults import SEPARATING, SERVERS, number_nodes
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Storage


def list_unpartitioned(program: Program) -> tuple[str, ...]:
    """Return the nodes, components and variables that no partition of a program puts on one side."""
    partitions = _list_partitions(program)
    if not partitions:
        return ()
    nodes = _list_unplaced(locate_servers(program), partitions)
    return (*nodes, *list_shared_state(program))


def describe_kept_links(program: Program) -> str:
    """Name the clients that may send a first request to the other side of every partition.

    They are on one side, but their successive operations can carry a value across.
    """
    partitions = _list_partitions(program)
    without_kept_links = [fault for fault in partitions if SERVERS not in fault.flags]
    if without_kept_links == partitions:
        return ""
    split = locate_servers(program).server_split
    assert split is not None
    never_cut_off = _list_unplaced(program, without_kept_links)

    nodes_by_scope: dict[str, list[str]] = {}
    for client in split.quorum_clients:
        nodes = [node for node in list_nodes([client.role]) if node in never_cut_off]
        if not (nodes and client.requests):
            continue
        if client.joins_operations:
            scope = "overlapping operations, which may share answers"
        else:
            scope = "each operation"
        nodes_by_scope.setdefault(scope, []).extend(nodes)
    return "; ".join(
        f"the first request of {scope}, from {', '.join(nodes)}"
        for scope, nodes in nodes_by_scope.items()
    )


def _list_partitions(program: Program) -> list[Fault]:
    return [fault for fault in program.faults if fault.name in SEPARATING and fault.limit != 0]


def _list_unplaced(program: Program, partitions: list[Fault]) -> list[str]:
    """Return the nodes that none of some partitions puts on one side."""
    placed: set[int] = set()
    for fault in partitions:
        if fault.groups:
            placed.update(*fault.groups)
        elif split := program.get_split(fault):
            placed.update(number_nodes(split.roles))
        else:
            placed.update(number_nodes(program.roles))

    names = list_nodes(program.roles)
    return [name for number, name in enumerate(names) if number not in placed]


def list_shared_state(program: Program) -> tuple[str, ...]:
    """Return the component instances and top-level variables, which nodes access without messages."""
    names = []
    for variable in program.variables:
        if variable.owner is None and variable.storage is not Storage.GHOST:
            names.append(variable.subject if variable.is_in_component else variable.name)
    return tuple(dict.fromkeys(names))
