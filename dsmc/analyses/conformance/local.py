"""Follows each node through its own log, letting it receive whatever any other node may have sent.

The result is a graph for each node, in layers: a vertex is a local state at a position. Once `complete`,
it contains every run of the spec that fits the logs, so a node that is stuck in it proves divergence.
Until then a message is offered only near the lines where it was sent or last accepted, which keeps the
cost linear in the length of the logs.
"""

from __future__ import annotations

import heapq
import math
from bisect import bisect_left
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from dsmc.analyses.conformance.nodes import Local, Message, SlicedMachine
from dsmc.analyses.conformance.slicing import POST
from dsmc.analyses.conformance.timeline import Positions, RawMark, Timeline
from dsmc.backends.python.machine import RawStep
from dsmc.base.limits import poll
from dsmc.engine.machine import State

#: A new message is offered this many positions back, and forgotten after this many without effect.
_LOOK_BACK, _IDLE = 2, 8
#: The size of one layer at which a node is too unconstrained to be followed alone.
_MOST_VERTICES, _MOST_SENT = 2000, 500
#: How many steps are tried past the ends of the logs.
_OVERRUN_STEPS = 100_000
#: A node is first allowed this many crashes between two lines.
_CRASHES_IN_A_ROW = 2
#: A counted message that is sent this often may be received any number of times.
_MANY = 4


class TooWideError(Exception):
    """A node has too many possible states at one position."""


class Vertex:
    """`tally` has how often the node sent, and received, each message that is counted.

    `crashes` is the least number of the node's crashes on the way here.
    """

    __slots__ = ("crashes", "edges", "local", "position", "tally")

    def __init__(self, position: int, local: Local, tally: tuple[int, ...]) -> None:
        self.position, self.local, self.tally = position, local, tally
        self.crashes = math.inf
        #: The target, the message received and the messages sent, each with the number of an action.
        self.edges: dict[tuple[Vertex, Message | None, tuple[Message, ...]], int] = {}


class _Layer:
    __slots__ = (
        "crashes",
        "held",
        "inbox",
        "new_messages",
        "new_vertices",
        "sent",
        "since",
        "vertices",
    )

    def __init__(self) -> None:
        self.vertices: dict[tuple[Local, tuple[int, ...]], Vertex] = {}
        self.inbox: set[Message] = set()
        self.new_vertices: dict[Vertex, None] = {}
        self.new_messages: list[Message] = []
        #: What unlogged steps send here, and the earliest time of the steps that lead here.
        self.sent: set[Message] = set()
        self.since = math.inf
        #: The least crashes of a vertex, and the further crashes that wait until the layer is widened.
        self.crashes = math.inf
        self.held: list[_Postponed] | None = []


class _Postponed(NamedTuple):
    node: int
    source: Vertex
    step: RawStep


class LocalGraphs:
    """The graphs of all nodes. Each `counted` message is received no more often than it is sent.

    Graphs without `interruptions` of steps by crashes are smaller, and prove nothing.
    """

    def __init__(
        self,
        machine: SlicedMachine,
        timeline: Timeline,
        starts: Iterable[tuple[State, Positions, Sequence[RawMark]]],
        counted: Sequence[Message] = (),
        *,
        interruptions: bool = True,
    ) -> None:
        self.machine, self._timeline, self._interruptions = machine, timeline, interruptions
        count = len(timeline.ends)
        self.layers: list[dict[int, _Layer]] = [{} for _ in range(count)]
        #: For each node, the highest position with a vertex, and the first line that no step has emitted.
        self.fronts, self.blamed = [0] * count, [0] * count
        #: For each node and position, when the search first got past it.
        self.ranks: list[list[float]] = [[math.inf] * (end + 1) for end in timeline.ends]
        self.size = 0
        #: For each node, the first position at which a message can arrive, and where it last mattered.
        self._arrivals: list[dict[Message, int]] = [{} for _ in range(count)]
        self._recent: list[dict[Message, int]] = [{} for _ in range(count)]
        self._agenda: list[tuple[float, int, int]] = []
        self._counted = {message: 2 * n for n, message in enumerate(counted)}
        self._copies = dict.fromkeys(counted, 0)
        self._starved: list[_Postponed] = []
        self._overruns: list[_Postponed] = []
        self._overrun_until: float | None = None
        self._steps_left = math.inf
        for state, positions, marks in starts:
            sent = tuple(machine.list_messages(marks, "send"))
            for node, position in enumerate(positions):
                tally = self._count((0, 0) * len(counted), None, sent)
                self._add_vertex(
                    node, position, (machine.nodes[node].project(state), tally), -math.inf, 0
                )
            for message in sent:
                self._send(message, -math.inf)

    @property
    def stuck(self) -> list[int]:
        """The nodes that have not reached the end of their logs."""
        return [node for node, end in enumerate(self._timeline.ends) if self.fronts[node] < end]

    @property
    def is_incomplete(self) -> bool:
        """May a range error have hidden steps? Then a stuck node proves nothing."""
        return any(node.is_incomplete for node in self.machine.nodes)

    def follow(self, depth: float = math.inf) -> None:
        """Take the nodes as far as possible. When stuck, offer all messages up to `depth` positions back.

        With unlimited depth, the graphs are complete if a node is stuck. Raises `TooWideError`.
        """
        self._saturate()
        back = 1
        while self.stuck and back <= depth:
            fronts = self.fronts.copy()
            self._widen(back)
            if self.fronts == fronts and back > max(*fronts, 1):
                return
            back = back * 4 if self.fronts == fronts else 1

    def complete(self) -> None:
        """Offer every message wherever it can arrive."""
        while self._widen(max(self._timeline.ends) + 2):
            pass

    def overrun(self) -> None:
        """Let nodes go on after their logs end, as far as the clocks allow before the earliest stuck line."""
        self._steps_left = _OVERRUN_STEPS
        while stuck := self.stuck:
            until = min(self._timeline.latest[node][self.fronts[node]] for node in stuck)
            if until == self._overrun_until:
                return
            self._overrun_until, waiting, self._overruns = until, self._overruns, []
            size = self.size
            for node, source, step in waiting:
                self._take(node, source, (step,))
            if self.size > size or self._agenda:
                self.follow()

    def _widen(self, back: int) -> bool:
        """Offer all messages near the fronts, until that adds nothing or a node advances."""
        fronts, has_grown = self.fronts.copy(), False
        while self.fronts == fronts:
            for node, layers in enumerate(self.layers):
                for position, layer in list(layers.items()):
                    if position > fronts[node] - back:
                        arrivals = self._arrivals[node].items()
                        offered = [
                            m for m, first in arrivals if first <= position and m not in layer.inbox
                        ]
                        self._offer(node, position, offered)
                        if back > 1:
                            held, layer.held = layer.held or (), None
                            for _, source, step in held:
                                self._take(node, source, (step,))
            if not self._agenda:
                break
            self._saturate()
            has_grown = True
        return has_grown

    def _saturate(self) -> None:
        while self._agenda:
            _, node, position = heapq.heappop(self._agenda)
            layer, machine = self.layers[node][position], self.machine.nodes[node]
            vertices, messages = layer.new_vertices, layer.new_messages
            layer.new_vertices, layer.new_messages = {}, []
            old = [v for v in layer.vertices.values() if v not in vertices] if messages else []
            everything = {"": (), **_group(layer.inbox)} if vertices else {}
            for group, inbox in ((old, _group(messages)), (vertices, everything)):
                for vertex in group:
                    poll()
                    steps = machine.list_steps(vertex.local, inbox)
                    self._take(node, vertex, steps)
                    self._steps_left -= len(steps)
                    if self._steps_left < 0:
                        raise TooWideError

    def _take(self, node: int, source: Vertex, steps: Iterable[RawStep]) -> None:
        """Add the edges of the steps that fit the log."""
        timeline, facts, project = (
            self._timeline,
            self.machine.slice.actions,
            self.machine.nodes[node].project,
        )
        start, end, recent = source.position, timeline.ends[node], self._recent[node]
        for step in steps:
            number, labels, marks, target = step
            channel = facts[number].channel
            if facts[number].is_crash and not self._may_crash(node, source, step):
                continue
            received = (channel, labels[0]) if channel else None
            position, emitted = start, 0
            sent: tuple[Message, ...] = ()
            for mark in marks:
                if mark[0] == POST:
                    sent += ((mark[3], mark[1][0]),)
                elif position == end or timeline.matches(node, position, mark):
                    position, emitted = position + (position < end), emitted + 1
                else:
                    emitted = -1
                    break
            local = project(target)
            if not (emitted or sent or local != source.local or facts[number].has_foreign_effect):
                continue
            if received and emitted >= 0 and recent.get(received, -1) < start:
                recent[received] = start
            if received in self._counted and not self._is_available(received, source.tally):
                self._starved.append(_Postponed(node, source, step))
            elif emitted < 0:
                self.blamed[node] = max(self.blamed[node], position)
            elif emitted > position - start and not self._may_overrun(
                timeline.earliest[node][start]
            ):
                self._overruns.append(_Postponed(node, source, step))
            elif not (
                received and not sent and self._is_redundant(node, source, position, local, number)
            ):
                self._add_edge(node, source, (position, local, received, sent, number), emitted > 0)

    def _is_redundant(
        self, node: int, source: Vertex, position: int, local: Local, number: int
    ) -> bool:
        """Does a fault that takes no message have the same effect? Most interrupted handlers just crash."""
        if not self.machine.slice.actions[number].is_fault or position != source.position:
            return False
        target = self.layers[node][position].vertices.get((local, source.tally))
        return (target, None, ()) in source.edges

    def _may_crash(self, node: int, source: Vertex, step: RawStep) -> bool:
        """Hold back a long series of crashes. It can lead far, as when each crash skips a number."""
        origin = self.machine.slice.system.actions[step[0]].origin
        if source.crashes >= self.machine.slice.most_crashes or (
            origin.is_interrupted and not self._interruptions
        ):
            return False
        layer = self.layers[node][source.position]
        if layer.held is None or source.crashes < layer.crashes + _CRASHES_IN_A_ROW:
            return True
        layer.held.append(_Postponed(node, source, step))
        return False

    def _may_overrun(self, time: float) -> bool:
        return self._overrun_until is not None and time <= self._overrun_until

    def _add_edge(self, node: int, source: Vertex, edge: tuple[Any, ...], is_logged: bool) -> None:
        position, local, received, sent, number = edge
        layer = self.layers[node][source.position]
        time = self._timeline.earliest[node][source.position] if is_logged else layer.since
        tally = self._count(source.tally, received, sent) if self._counted else ()
        crashes = source.crashes + self.machine.slice.actions[number].is_crash
        target = self._add_vertex(node, position, (local, tally), time, crashes)
        source.edges.setdefault((target, received, sent), number)
        for message in sent:
            if message not in layer.sent:
                self._send(message, time)
                if position == source.position and time == layer.since:
                    layer.sent.add(message)
        if len(layer.sent) > _MOST_SENT:
            raise TooWideError

    def _add_vertex(
        self,
        node: int,
        position: int,
        key: tuple[Local, tuple[int, ...]],
        time: float,
        crashes: float,
    ) -> Vertex:
        layer = self.layers[node].get(position) or self._add_layer(node, position)
        if time < layer.since:
            layer.since = time
            for message in layer.sent:
                self._send(message, time)
        vertex = layer.vertices.get(key)
        if vertex is None:
            if len(layer.vertices) == _MOST_VERTICES:
                raise TooWideError
            vertex = layer.vertices[key] = Vertex(position, *key)
            self.size += 1
        if crashes < vertex.crashes:
            vertex.crashes, layer.crashes = crashes, min(crashes, layer.crashes)
            self._schedule(node, position, layer)
            layer.new_vertices[vertex] = None
        return vertex

    def _add_layer(self, node: int, position: int) -> _Layer:
        layer = self.layers[node][position] = _Layer()
        for passed in range(self.fronts[node], position):
            self.ranks[node][passed] = self.size
        self.fronts[node] = max(self.fronts[node], position)
        self.blamed[node] = max(self.blamed[node], position)
        recent, arrivals = self._recent[node], self._arrivals[node]
        for message, last in list(recent.items()):
            if last < position - _IDLE:
                del recent[message]
            elif arrivals[message] <= position:
                layer.inbox.add(message)
        return layer

    def _send(self, message: Message, time: float) -> None:
        node = self.machine.find_receiver(message)
        first, front = bisect_left(self._timeline.latest[node], time), self.fronts[node]
        first = self._arrivals[node][message] = min(first, self._arrivals[node].get(message, first))
        self._recent[node][message] = max(first, front)
        for position in range(max(first, front - _LOOK_BACK), front + 1):
            if (layer := self.layers[node].get(position)) and message not in layer.inbox:
                self._offer(node, position, [message])

    def _offer(self, node: int, position: int, messages: list[Message]) -> None:
        if messages:
            layer = self.layers[node][position]
            self._schedule(node, position, layer)
            layer.inbox.update(messages)
            layer.new_messages += messages

    def _schedule(self, node: int, position: int, layer: _Layer) -> None:
        """Layers are processed in the order of their lines, so most messages come before they are needed."""
        if not (layer.new_vertices or layer.new_messages):
            ranks = self._timeline.ranks[node]
            rank = ranks[position] if position < len(ranks) - 1 else -math.inf
            heapq.heappush(self._agenda, (rank, node, position))

    def _is_available(self, message: Any, tally: tuple[int, ...]) -> bool:
        copies = self._copies[message]
        return copies == _MANY or tally[self._counted[message] + 1] < copies

    def _count(
        self, tally: tuple[int, ...], received: Message | None, sent: Sequence[Message]
    ) -> tuple[int, ...]:
        counts = list(tally)
        if received in self._counted:
            place = self._counted[received] + 1
            counts[place] = min(counts[place] + 1, _MANY)
        for message in filter(self._counted.__contains__, sent):
            place = self._counted[message]
            counts[place] = min(counts[place] + 1, _MANY)
            if counts[place] > self._copies[message]:
                self._copies[message] = counts[place]
                starved, self._starved = self._starved, []
                for node, source, step in starved:
                    self._take(node, source, (step,))
        return tuple(counts)


def _group(messages: Iterable[Message]) -> dict[str, Any]:
    channels: dict[str, list[Any]] = {}
    for channel, message in messages:
        channels.setdefault(channel, []).append(message)
    return {channel: tuple(sorted(channels[channel])) for channel in sorted(channels)}
