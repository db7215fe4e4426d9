"""Splits logs into the lines of each id. A *common* line has no id, and belongs to every id."""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Mapping, Sequence

from dsmc.analyses.conformance.reading import Entry, Logs
from dsmc.analyses.conformance.reading.names import UNLIMITED
from dsmc.analyses.conformance.timeline import Selection, Timeline
from dsmc.backends.acting import nodes
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.ir import types as t
from dsmc.ir.system import System

#: The owner of the common lines, and that of a line which leaves its id open.
COMMON, OPEN = -1, -2


def widen(system: System, of: t.Role | t.Symbols) -> tuple[System, t.Role | t.Symbols]:
    """Return what reading needs of a one-id system, with any number of ids, and their new type.

    The nodes of a role of ids are numbered after all others.
    """
    wide = replace(of, size=UNLIMITED)
    wide = replace(wide, first=nodes(system)) if isinstance(wide, t.Role) else wide

    def convert(type: t.Type) -> t.Type:
        return wide if type == of else type

    def convert_role(role: t.Role) -> t.Role:
        return wide if role == of and isinstance(wide, t.Role) else role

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
        self, system: System, of: t.Role | t.Symbols, logs: Logs, skew: float | None
    ) -> None:
        self._system, self._logs = system, logs
        self._count = nodes(system)
        #: The node of the one-id system that is the id, or -1.
        self.own_node = of.first if isinstance(of, t.Role) else -1
        self._fields = {
            event.name: [n for n, (_, type) in enumerate(event.fields) if type == of]
            for event in system.events
        }
        #: By lane, the id of each line.
        self.owners = {lane: list(map(self._find_owner, own)) for lane, own in logs.entries.items()}
        #: By id and lane, the positions of the lines.
        self.positions: dict[int, dict[int, list[int]]] = defaultdict(lambda: defaultdict(list))
        entries = {}
        for lane, owners in self.owners.items():
            for position, id in enumerate(owners):
                self.positions[id][lane].append(position)
            pairs = zip(logs.entries[lane], owners, strict=True)
            node = lane if lane < self._count else self.own_node
            entries[lane] = tuple(self._convert(line, {id: 0}, node) for line, id in pairs)
        self._common = self.positions.pop(COMMON, {})
        self.has_open_ids = self.positions.pop(OPEN, None) is not None
        lanes = self._count + (max(self.positions, default=0) + 1 if self.own_node >= 0 else 0)
        ids = {node: name for node, name in logs.ids.items() if node < self._count}
        self.whole = Timeline(system, replace(logs, entries=entries, ids=ids), skew, lanes)
        self._common_ranks = {
            lane: [self.whole.ranks[lane][at] for at in own] for lane, own in self._common.items()
        }
        #: The ranks of each id's first and last line, and the ids in the order of the first.
        self.spans = {id: self._find_span(own) for id, own in self.positions.items()}
        self.ids = sorted(self.spans, key=self.spans.__getitem__)

    def _find_owner(self, line: Entry) -> int:
        if line.node >= self._count:
            return line.node - self._count
        ids = [line.values[n] for n in self._fields[line.event]]
        return next((id for id in ids if id is not None), OPEN if ids else COMMON)

    def _convert(self, line: Entry, ordinals: Mapping[int, int], node: int) -> Entry:
        """Number the ids of a line. Any other id gets an ordinal that no step can emit."""
        poll()
        fields, values = self._fields[line.event], list(line.values)
        for n in fields:
            values[n] = None if (id := values[n]) is None else ordinals.get(id, len(ordinals))
        return (
            replace(line, node=node, values=tuple(values)) if fields or node != line.node else line
        )

    def _find_span(self, positions: Mapping[int, Sequence[int]]) -> tuple[float, float]:
        ranks = [
            self.whole.ranks[lane][own[at]] for lane, own in positions.items() for at in (0, -1)
        ]
        return min(ranks), max(ranks)

    def find_last_line(self, id: int) -> Entry:
        """Return the line of an id that has the highest rank."""
        ends = ((lane, own[-1]) for lane, own in self.positions[id].items())
        lane, at = max(ends, key=lambda end: (self.whole.ranks[end[0]][end[1]], end))
        return self.whole.lines[lane][at]

    def list_lanes(self, ids: Sequence[int]) -> list[int]:
        """Return the lane of each node of the system with these ids."""
        own = [self._count + id if id in self.spans else self.own_node for id in ids]
        return [lane for n in range(self._count) for lane in (own if n == self.own_node else (n,))]

    def select_lines(
        self, id: int, skipped: Sequence[int] = (), last: float = math.inf
    ) -> list[Selection]:
        """Return the lines of an id, and each node's common lines after the `skipped` up to a rank."""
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
        return tuple(bisect_left(self._common_ranks.get(n, ()), rank) for n in range(self._count))

    def select_group(self, system: System, ids: Sequence[int]) -> Timeline:
        """Return the lines of several ids and those of none, for a system with that many."""
        ordinals, parts = {id: ordinal for ordinal, id in enumerate(ids)}, []
        for node, lane in enumerate(self.list_lanes(ids)):
            owners, lines = self.owners.get(lane, ()), self._logs.entries.get(lane, ())
            positions = [at for at, id in enumerate(owners) if id < 0 or id in ordinals]
            converted = [self._convert(lines[at], ordinals, node) for at in positions]
            parts.append(Selection(lane, positions, converted))
        return self.whole.select(system, parts)
