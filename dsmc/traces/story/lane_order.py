"""Orders the nodes of a picture from left to right.

Roles that one file declares keep their order, which its author has chosen. The order of imports says
nothing about a design, so roles from several files are placed where their arrows cross the fewest lanes.
"""

from __future__ import annotations

from collections import Counter

from dsmc.traces.record.code import is_written
from dsmc.traces.record.data import TraceData


def order_nodes(trace: TraceData, *, moves_components: bool = False) -> list[int]:
    """Return the lanes of a trace from left to right. The nodes of a role stay together.

    Components come last, unless it `moves_components` to their users, or the roles move too.
    """
    lanes = list(range(len(trace.lanes)))
    # The explorer's own path has no name. Its lanes must not move while it grows.
    if not trace.name:
        return lanes
    moves_roles = _has_roles_in_several_files(trace)
    if not (moves_roles or moves_components):
        return lanes

    hidden = set(trace.unrelated) if moves_components else set()
    links = Counter((m.source, m.receiver) for m in trace.messages if m.number not in hidden)
    groups = [lane.role or lane.name for lane in trace.lanes]  # a component has no role

    def list_lanes(order: list[str]) -> list[int]:
        return [lane for group in order for lane in lanes if groups[lane] == group]

    def measure_arrows(order: list[str]) -> int:
        places = {lane: place for place, lane in enumerate(list_lanes(order))}
        length = 0
        for (source, receiver), count in links.items():
            if source in places and receiver in places:
                length += count * abs(places[source] - places[receiver])
        return length

    # Roles are added as they first communicate. Of equally good places, each takes the rightmost.
    by_appearance = [groups[lane] for link in links for lane in link]
    roles = dict.fromkeys(lane.role for lane in trace.lanes if lane.role)
    order = [] if moves_roles else list(roles)
    for group in dict.fromkeys([*by_appearance, *groups]):
        if group in order:
            continue
        choices = [[*order[:place], group, *order[place:]] for place in range(len(order) + 1)]
        order = min(reversed(choices), key=measure_arrows)
    return list_lanes(order)


def _has_roles_in_several_files(trace: TraceData) -> bool:
    """Is there no file with code of every role? Components and shared procedures add further files."""
    files: dict[object, set[str]] = {}
    for action in trace.execution.system.actions if trace.execution else ():
        origin = action.origin
        if origin.role and not origin.fault and is_written(origin.span):
            files.setdefault(origin.role, set()).add(origin.span.source.name)
    return bool(files) and not set.intersection(*files.values())
