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
from typing import Any, NamedTuple, TypeAlias

from dsmc.backends.python.machine import RawStep
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.log.nodes import NO_CHANNEL, Local, Message, SlicedMachine
from dsmc.log.raw import RawMark, get_action_number
from dsmc.log.slicing import POST
from dsmc.log.timeline import Positions, Timeline

#: A new message is offered this many positions back.
_LOOK_BACK = 2
#: A message is no longer offered after this many positions without effect.
_IDLE = 8
#: The size of one layer at which a node is too unconstrained to be followed alone.
_MOST_VERTICES = 2000
_MOST_SENT = 500
#: How many steps are tried past the ends of the logs.
_OVERRUN_STEPS = 100_000
#: A node is first allowed this many crashes between two lines.
_CRASHES_IN_A_ROW = 2
#: A counted message that is sent this often may be received any number of times.
_MANY = 4


class TooWideError(Exception):
    """A node has too many possible states at one position."""


class _Traffic(NamedTuple):
    """How often a node has sent and received a message, up to `_MANY`."""

    sent: int = 0
    received: int = 0


#: The traffic of each counted message.
_Tally: TypeAlias = tuple[_Traffic, ...]


class Vertex:
    """A local state of a node at a position in its log."""

    __slots__ = ("crashes", "edges", "local", "position", "tally")

    def __init__(self, position: int, local: Local, tally: _Tally) -> None:
        self.position = position
        self.local = local
        self.tally = tally
        #: The least number of the node's crashes on the way here.
        self.crashes = math.inf
        #: The target, the message received and the messages sent, each with the number of an action.
        self.edges: dict[tuple[Vertex, Message | None, tuple[Message, ...]], int] = {}


class _Layer:
    """The vertices of one node at one position, and the messages that they may receive."""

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
        self.vertices: dict[tuple[Local, _Tally], Vertex] = {}
        self.inbox: set[Message] = set()
        #: The vertices and messages whose steps have not been tried yet.
        self.new_vertices: dict[Vertex, None] = {}
        self.new_messages: list[Message] = []
        #: The messages that unlogged steps send here.
        self.sent: set[Message] = set()
        #: The earliest time of the steps that lead here.
        self.since = math.inf
        #: The least number of crashes among the vertices.
        self.crashes = math.inf
        #: The crashes that are held back until the layer is widened. Afterwards it is None.
        self.held: list[_Postponed] | None = []


class _Postponed(NamedTuple):
    """A step that is not allowed yet, and may be tried again."""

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
        self.machine = machine
        self._timeline = timeline
        self._interruptions = interruptions
        count = len(timeline.ends)
        self.layers: list[dict[int, _Layer]] = [{} for _ in range(count)]
        #: For each node, its *front*: the highest position with a vertex.
        self.fronts = [0] * count
        #: For each node, the first line that no step has emitted.
        self.blamed = [0] * count
        #: For each node and position, when the search first got past it.
        self.ranks: list[list[float]] = [[math.inf] * (end + 1) for end in timeline.ends]
        self.size = 0
        #: For each node, the first position at which a message can arrive, and where it last mattered.
        self._arrivals: list[dict[Message, int]] = [{} for _ in range(count)]
        self._recent: list[dict[Message, int]] = [{} for _ in range(count)]
        #: A heap with the rank, node and position of each layer that has untried steps.
        self._agenda: list[tuple[float, int, int]] = []
        #: For each counted message, its index in a tally, and the most copies that can be sent.
        self._counted = {message: index for index, message in enumerate(counted)}
        self._copies = dict.fromkeys(counted, 0)
        #: The steps that need a further copy of a message.
        self._starved: list[_Postponed] = []
        #: The steps that emit past the end of a log, and the time until which that is allowed.
        self._overruns: list[_Postponed] = []
        self._overrun_until: float | None = None
        self._steps_left = math.inf
        for state, positions, marks in starts:
            self._add_start(state, positions, marks)

    def _add_start(self, state: State, positions: Positions, marks: Sequence[RawMark]) -> None:
        """Add each node's part of an initial state, and the messages that are sent at the start."""
        sent = tuple(self.machine.list_messages(marks, "send"))
        no_traffic = (_Traffic(),) * len(self._counted)
        for node, position in enumerate(positions):
            tally = self._update_tally(no_traffic, None, sent)
            local = self.machine.nodes[node].project(state)
            self._add_vertex(node, position, local, tally, time=-math.inf, crashes=0)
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
        look_back = 1
        while self.stuck and look_back <= depth:
            old_fronts = self.fronts.copy()
            self._widen(look_back)
            if self.fronts != old_fronts:
                look_back = 1
            elif look_back > max(*old_fronts, 1):
                return  # every layer has been offered every message
            else:
                look_back *= 4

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
            self._overrun_until = until
            waiting, self._overruns = self._overruns, []
            size_before = self.size
            self._retry(waiting)
            if self.size > size_before or self._agenda:
                self.follow()

    def _widen(self, look_back: int) -> bool:
        """Offer all messages to each node's last `look_back` layers. Returns whether any was new.

        This repeats until nothing is new or a node advances.
        """
        old_fronts = self.fronts.copy()
        has_grown = False
        while self.fronts == old_fronts:
            for node, layers in enumerate(self.layers):
                for position in list(layers):
                    if position > old_fronts[node] - look_back:
                        self._widen_layer(node, position, allow_crashes=look_back > 1)
            if not self._agenda:
                break
            self._saturate()
            has_grown = True
        return has_grown

    def _widen_layer(self, node: int, position: int, *, allow_crashes: bool) -> None:
        """Offer a layer every message that can have arrived, and perhaps take its held crashes."""
        layer = self.layers[node][position]
        missing = [
            message
            for message, arrival in self._arrivals[node].items()
            if arrival <= position and message not in layer.inbox
        ]
        self._offer(node, position, missing)
        if allow_crashes and layer.held is not None:
            held, layer.held = layer.held, None
            self._retry(held)

    def _saturate(self) -> None:
        """Expand layers until each vertex has tried each message of its layer."""
        while self._agenda:
            _, node, position = heapq.heappop(self._agenda)
            layer = self.layers[node][position]
            new_vertices, layer.new_vertices = layer.new_vertices, {}
            new_messages, layer.new_messages = layer.new_messages, []

            # Read the inbox now, because expanding the old vertices may add to it.
            whole_inbox = _group_by_channel(layer.inbox) if new_vertices else {}
            if new_messages:
                old_vertices = [v for v in layer.vertices.values() if v not in new_vertices]
                self._expand(node, old_vertices, _group_by_channel(new_messages))
            self._expand(node, new_vertices, {NO_CHANNEL: (), **whole_inbox})

    def _expand(self, node: int, vertices: Iterable[Vertex], inbox: dict[str, Any]) -> None:
        """Take the steps of some vertices with the messages of an inbox. Raises `TooWideError`."""
        machine = self.machine.nodes[node]
        for vertex in vertices:
            poll()
            steps = machine.list_steps(vertex.local, inbox)
            self._take(node, vertex, steps)
            self._steps_left -= len(steps)
            if self._steps_left < 0:
                raise TooWideError

    def _retry(self, postponed: Iterable[_Postponed]) -> None:
        for node, source, step in postponed:
            self._take(node, source, (step,))

    def _take(self, node: int, source: Vertex, steps: Iterable[RawStep]) -> None:
        """Add an edge for each step that fits the log. Postpone those that may be allowed later."""
        project = self.machine.nodes[node].project
        recent = self._recent[node]
        start = source.position
        end = self._timeline.ends[node]
        for step in steps:
            number, labels, marks, target = step
            action = self.machine.slice.actions[number]
            if action.is_crash and not self._may_crash(node, source, step):
                continue
            fits, position, sent = self._read_marks(node, start, marks)
            local = project(target)
            if not marks and local == source.local and not action.has_foreign_effect:
                continue  # the step does nothing

            received = (action.channel, labels[0]) if action.channel else None
            if received and fits and recent.get(received, -1) < start:
                recent[received] = start

            if received in self._counted and not self._is_available(received, source.tally):
                self._starved.append(_Postponed(node, source, step))
            elif not fits:
                self.blamed[node] = max(self.blamed[node], position)
            elif position > end and not self._may_overrun(self._timeline.earliest[node][start]):
                self._overruns.append(_Postponed(node, source, step))
            else:
                self._add_edge(node, source, number, position, local, received, sent)

    def _read_marks(
        self, node: int, position: int, marks: Iterable[RawMark]
    ) -> tuple[bool, int, tuple[Message, ...]]:
        """Return whether a step's events fit the log, the position that they reach, and what it sends.

        Any event fits past the end of the log, and advances the position too.
        """
        sent: tuple[Message, ...] = ()
        for mark in marks:
            kind, values, _, channel = mark
            if kind == POST:
                sent += ((channel, values[0]),)
            elif position >= self._timeline.ends[node] or self._timeline.matches(
                node, position, mark
            ):
                position += 1
            else:
                return False, position, sent
        return True, position, sent

    def _may_crash(self, node: int, source: Vertex, step: RawStep) -> bool:
        """Return whether a crash is allowed now. One that extends a long series is held for later.

        Such a series can reach many states, as when each crash skips a number.
        """
        if source.crashes >= self.machine.slice.most_crashes:
            return False
        origin = self.machine.slice.system.actions[get_action_number(step)].origin
        if origin.is_interrupted and not self._interruptions:
            return False
        layer = self.layers[node][source.position]
        if layer.held is None or source.crashes < layer.crashes + _CRASHES_IN_A_ROW:
            return True
        layer.held.append(_Postponed(node, source, step))
        return False

    def _may_overrun(self, time: float) -> bool:
        return self._overrun_until is not None and time <= self._overrun_until

    def _add_edge(
        self,
        node: int,
        source: Vertex,
        number: int,
        position: int,
        local: Local,
        received: Message | None,
        sent: tuple[Message, ...],
    ) -> None:
        """Record that action `number` leads to a position and a local state, and send its messages."""
        action = self.machine.slice.actions[number]
        layer = self.layers[node][source.position]
        emits = position > source.position
        position = min(position, self._timeline.ends[node])
        stays_in_layer = position == source.position

        if action.is_fault and received and not sent and stays_in_layer:
            # Most interrupted handlers only do what a plain crash does without a message.
            known_target = layer.vertices.get((local, source.tally))
            if (known_target, None, ()) in source.edges:
                return

        time = self._timeline.earliest[node][source.position] if emits else layer.since
        tally = self._update_tally(source.tally, received, sent) if self._counted else ()
        crashes = source.crashes + 1 if action.is_crash else source.crashes
        target = self._add_vertex(node, position, local, tally, time, crashes)
        source.edges.setdefault((target, received, sent), number)

        for message in sent:
            if message not in layer.sent:
                self._send(message, time)
                if stays_in_layer and time == layer.since:
                    layer.sent.add(message)
        if len(layer.sent) > _MOST_SENT:
            raise TooWideError

    def _add_vertex(
        self, node: int, position: int, local: Local, tally: _Tally, time: float, crashes: float
    ) -> Vertex:
        """Find or create a vertex. It is expanded if it is new, or reached with fewer crashes."""
        layer = self.layers[node].get(position) or self._add_layer(node, position)
        if time < layer.since:
            # The node can be here earlier, so its messages can arrive earlier.
            layer.since = time
            for message in layer.sent:
                self._send(message, time)

        vertex = layer.vertices.get((local, tally))
        if vertex is None:
            if len(layer.vertices) == _MOST_VERTICES:
                raise TooWideError
            vertex = layer.vertices[local, tally] = Vertex(position, local, tally)
            self.size += 1
        if crashes < vertex.crashes:
            vertex.crashes = crashes
            layer.crashes = min(crashes, layer.crashes)
            self._schedule(node, position, layer)
            layer.new_vertices[vertex] = None
        return vertex

    def _add_layer(self, node: int, position: int) -> _Layer:
        """Record that a node reaches a new position, and offer it the recently useful messages."""
        layer = self.layers[node][position] = _Layer()
        for passed in range(self.fronts[node], position):
            self.ranks[node][passed] = self.size
        self.fronts[node] = max(self.fronts[node], position)
        self.blamed[node] = max(self.blamed[node], position)

        recent = self._recent[node]
        for message, last_use in list(recent.items()):
            if last_use < position - _IDLE:
                del recent[message]
            elif self._arrivals[node][message] <= position:
                layer.inbox.add(message)
        return layer

    def _send(self, message: Message, time: float) -> None:
        """Record from which position a message can arrive, and offer it near the receiver's front."""
        receiver = self.machine.find_receiver(message)
        arrivals = self._arrivals[receiver]
        arrival = bisect_left(self._timeline.latest[receiver], time)
        arrival = min(arrival, arrivals.get(message, arrival))
        arrivals[message] = arrival

        front = self.fronts[receiver]
        self._recent[receiver][message] = max(arrival, front)
        for position in range(max(arrival, front - _LOOK_BACK), front + 1):
            layer = self.layers[receiver].get(position)
            if layer and message not in layer.inbox:
                self._offer(receiver, position, [message])

    def _offer(self, node: int, position: int, messages: list[Message]) -> None:
        if messages:
            layer = self.layers[node][position]
            self._schedule(node, position, layer)
            layer.inbox.update(messages)
            layer.new_messages += messages

    def _schedule(self, node: int, position: int, layer: _Layer) -> None:
        """Put a layer on the agenda. The order of the lines lets most messages come before their use."""
        if not (layer.new_vertices or layer.new_messages):
            ranks = self._timeline.ranks[node]
            rank = ranks[position] if position < len(ranks) - 1 else -math.inf
            heapq.heappush(self._agenda, (rank, node, position))

    def _is_available(self, message: Any, tally: _Tally) -> bool:
        copies = self._copies[message]
        return copies == _MANY or tally[self._counted[message]].received < copies

    def _update_tally(
        self, tally: _Tally, received: Message | None, sent: Sequence[Message]
    ) -> _Tally:
        """Return the tally after a step. If a message gains a copy, retry the steps that lacked one."""
        traffic = list(tally)
        if received in self._counted:
            index = self._counted[received]
            receipts = min(traffic[index].received + 1, _MANY)
            traffic[index] = traffic[index]._replace(received=receipts)
        for message in sent:
            if message not in self._counted:
                continue
            index = self._counted[message]
            copies = min(traffic[index].sent + 1, _MANY)
            traffic[index] = traffic[index]._replace(sent=copies)
            if copies > self._copies[message]:
                self._copies[message] = copies
                starved, self._starved = self._starved, []
                self._retry(starved)
        return tuple(traffic)


def _group_by_channel(messages: Iterable[Message]) -> dict[str, Any]:
    channels: dict[str, list[Any]] = {}
    for channel, message in messages:
        channels.setdefault(channel, []).append(message)
    return {channel: tuple(sorted(channels[channel])) for channel in sorted(channels)}
