"""Finds the `partition` steps of scenarios that no declared fault can take.

Example: with three nodes, a step that separates A.1 from A.2 and omits A.3 matches no partition, so its
scenario fails whatever the protocol does. A step matches only a fault that cuts exactly the same links. We
compute those links with the functions that lowering uses.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.lower.servers import locate_servers
from dsmc.ir.faults import SEPARATING, list_ends, number_nodes, restrict_cut, separated
from dsmc.ir.protocol import Fault, Program, ServerSplit
from dsmc.ir.system import Scenario, Take


def check_partitions(program: Program) -> Iterator[Diagnostic]:
    """Warn of each unmatched step. In an `impossible` scenario, only the links among its nodes count."""
    program = locate_servers(program)
    faults = [fault for fault in program.faults if fault.name in SEPARATING]
    nodes = frozenset(range(sum(role.size for role in program.roles)))
    scenarios = [prop for prop in program.properties if isinstance(prop, Scenario)]
    steps = [(scenario, step) for scenario in scenarios for step in scenario.steps]
    for scenario, step in steps:
        match step:
            case Take("fault", "partition", _, (("cut", first), *_) as cuts):
                among = list_ends(first) if scenario.impossible else nodes
                matches = (_can_cut(program, f, cut, among) for f in faults for _, cut in cuts)
                if faults and not any(matches):
                    yield Diagnostic(
                        "D812",
                        "no fault of this model forms this partition",
                        step.span,
                        "never matches, so the scenario is impossible whatever the protocol does",
                        f"{_describe_groups(program.server_split)}, or declare a `partition`"
                        " fault with exactly these groups",
                    )


def _can_cut(
    program: Program, fault: Fault, cut: frozenset[tuple[int, int, int]], nodes: frozenset[int]
) -> bool:
    """Return whether a fault can cut exactly these links among some nodes."""
    if not cut:
        return False
    # The far side consists of the nodes that some sender cannot reach.
    _, first_sender, _ = min(cut)
    far = frozenset(receiver for _, sender, receiver in cut if sender == first_sender)
    near = nodes - far
    if split := program.get_split(fault):
        members = number_nodes(split.roles)
        near &= members
        far &= members
        unlisted = members - nodes  # these may be on either side
        if not all(_has_servers(split, side, unlisted) for side in (near, far)):
            return False
    formed = separated(fault.groups or (near, far), one_way="asymmetric" in fault.flags)
    return cut == restrict_cut(formed, nodes)


def _has_servers(split: ServerSplit, side: frozenset[int], unlisted: frozenset[int]) -> bool:
    """Can a side have a server, and one for each of its quorum clients, if unlisted nodes join it?"""
    needed = [split.servers]
    for client in split.quorum_clients:
        if side & number_nodes([client.role]):
            needed.append(client.servers)
    return all((side | unlisted) & number_nodes(roles) for roles in needed)


def _describe_groups(split: ServerSplit | None) -> str:
    if split:
        roles = ", ".join(role.name for role in split.roles)
        return f"put exactly the nodes of {roles} in two groups, with a server in each"
    return "put every node of every role in one of two groups"
