"""Splits logs into the lines of each id. A *common* line has no id, and belongs to every id."""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from dsmc.backends.acting import nodes
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.log.reading import Entry, Logs
from dsmc.log.reading.names import UNLIMITED
from dsmc.log.timeline import Selection, Timeline

#: The owner of the common lines.
COMMON = -1
#: The owner of a line that leaves its id open.
OPEN = -2


class RankSpan(NamedTuple):
    """The ranks of an id's first and last line."""

    first: float
    last: float


def widen(system: System, id_type: t.Role | t.Symbols) -> tuple[System, t.Role | t.Symbols]:
    """Give the roles and events of a one-id system unlimited ids, for reading. Also return the new type.

    The nodes of a role of ids are numbered after all others.
    """
    wide = replace(id_type, size=UNLIMITED)
    if isinstance(wide, t.Role):
        wide = replace(wide, first=nodes(system))

    def convert(type: t.Type) -> t.Type:
        return wide if type == id_type else type

    def convert_role(role: t.Role) -> t.Role:
        return wide if role == id_type and isinstance(wide, t.Role) else role

    events = tuple(
        replace(
            event,
            fields=tuple((name, convert(type)) for name, type in event.fields),
            roles=tuple(map(convert_role, event.roles)),
        )
        for event in system.events
    )
    return replace(system, roles=tuple(map(convert_role, system.roles)), events=events), wide


class Split:
    """Logs that were read for a widened system. `whole` has all lines in the terms of the one-id system.

    A *lane* of `whole` is a node of that system, or the node of one id if the ids are a role.
    """

    def __init__(
        self, system: System, id_type: t.Role | t.Symbols, logs: Logs, skew: float | None
    ) -> None:
        self._system = system
        self._logs = logs
        self._node_count = nodes(system)
        #: The node of the one-id system that is the id, or -1.
        self.own_node = id_type.first if isinstance(id_type, t.Role) else -1
        #: By event, the indices of the fields that hold an id.
        self._id_fields = {
            event.name: [n for n, (_, type) in enumerate(event.fields) if type == id_type]
            for event in system.events
        }
        #: By lane, the id of each line.
        self.owners = {
            lane: list(map(self._find_owner, lines)) for lane, lines in logs.entries.items()
        }
        #: By id and lane, the positions of the lines.
        self.positions: dict[int, dict[int, list[int]]] = defaultdict(lambda: defaultdict(list))
        for lane, owners in self.owners.items():
            for position, id in enumerate(owners):
                self.positions[id][lane].append(position)
        self._common = self.positions.pop(COMMON, {})
        self.has_open_ids = self.positions.pop(OPEN, None) is not None

        self.whole = self._build_timeline(skew)
        self._common_ranks = {
            lane: [self.whole.ranks[lane][at] for at in positions]
            for lane, positions in self._common.items()
        }
        self.spans = {id: self._find_span(id) for id in self.positions}
        #: The ids in the order of their first lines.
        self.ids = sorted(self.spans, key=lambda id: self.spans[id])

    def _build_timeline(self, skew: float | None) -> Timeline:
        """Return all lines, each written as if its id were the only one."""
        entries = {}
        for lane, lines in self._logs.entries.items():
            node = lane if lane < self._node_count else self.own_node
            pairs = zip(lines, self.owners[lane], strict=True)
            entries[lane] = tuple(self._convert(line, {id: 0}, node) for line, id in pairs)

        lane_count = self._node_count
        if self.own_node >= 0:  # each id has a lane of its own
            lane_count += max(self.positions, default=0) + 1
        ids = {node: name for node, name in self._logs.ids.items() if node < self._node_count}
        return Timeline(
            self._system, replace(self._logs, entries=entries, ids=ids), skew, lane_count
        )

    def _find_owner(self, line: Entry) -> int:
        """Return the id that emits a line or that the line names, or else `COMMON` or `OPEN`."""
        if line.node >= self._node_count:
            return line.node - self._node_count
        ids = [line.values[index] for index in self._id_fields[line.event]]
        if not ids:
            return COMMON
        return next((id for id in ids if id is not None), OPEN)

    def _convert(self, line: Entry, ordinals: Mapping[int, int], node: int) -> Entry:
        """Give a line a new node and renumber its ids. An unlisted id becomes one that no step emits."""
        poll()
        id_fields = self._id_fields[line.event]
        if not id_fields and node == line.node:
            return line
        values = list(line.values)
        for index in id_fields:
            id = values[index]
            if id is not None:
                values[index] = ordinals.get(id, len(ordinals))
        return replace(line, node=node, values=tuple(values))

    def _find_span(self, id: int) -> RankSpan:
        ranks = self.whole.ranks
        lanes = self.positions[id].items()
        first = min(ranks[lane][positions[0]] for lane, positions in lanes)
        last = max(ranks[lane][positions[-1]] for lane, positions in lanes)
        return RankSpan(first, last)

    def find_last_line(self, id: int) -> Entry:
        """Return the line of an id that has the highest rank."""
        ends = {lane: positions[-1] for lane, positions in self.positions[id].items()}
        _, lane = max((self.whole.ranks[lane][end], lane) for lane, end in ends.items())
        return self.whole.lines[lane][ends[lane]]

    def list_lanes(self, ids: Sequence[int]) -> list[int]:
        """Return the lane of each node of the system with these ids."""
        lanes: list[int] = []
        for node in range(self._node_count):
            if node == self.own_node:
                # An id without lines gets the empty lane of the node itself.
                lanes += (self._node_count + id if id in self.spans else node for id in ids)
            else:
                lanes.append(node)
        return lanes

    def select_lines(
        self, id: int, skipped: Sequence[int] = (), last: float = math.inf
    ) -> list[Selection]:
        """Return each node's lines of an id, together with its common lines up to the rank `last`.

        `skipped` says how many of each node's first common lines are left out.
        """
        parts = []
        for lane in self.list_lanes([id]):
            positions = self.positions.get(id, {}).get(lane, [])
            if ranks := self._common_ranks.get(lane):
                first = skipped[lane] if skipped else 0
                common = self._common[lane][first : bisect_right(ranks, last)]
                positions = sorted((*positions, *common))
            lines = self.whole.lines[lane]
            parts.append(Selection(lane, positions, [lines[at] for at in positions]))
        return parts

    def select(self, id: int) -> Timeline:
        """Return the lines of an id and all common lines."""
        return self.whole.select(self._system, self.select_lines(id))

    def assign(self, line: Entry, id: int) -> Entry:
        """Return a line of the one-id system as a line of an id."""
        return self._convert(line, {0: id}, line.node)

    def count_common_before(self, rank: float) -> tuple[int, ...]:
        """Return for each node how many common lines have a lower rank."""
        return tuple(
            bisect_left(self._common_ranks.get(n, ()), rank) for n in range(self._node_count)
        )

    def select_group(self, system: System, ids: Sequence[int]) -> Timeline:
        """Return the lines of several ids and those of none, for a system with that many."""
        ordinals = {id: ordinal for ordinal, id in enumerate(ids)}
        wanted = {*ids, COMMON, OPEN}
        parts = []
        for node, lane in enumerate(self.list_lanes(ids)):
            lines = self._logs.entries.get(lane, ())
            positions = [at for at, id in enumerate(self.owners.get(lane, ())) if id in wanted]
            converted = [self._convert(lines[at], ordinals, node) for at in positions]
            parts.append(Selection(lane, positions, converted))
        return self.whole.select(system, parts)
