"""Follows each item of a queue or topic from its publisher to its consumers.

A topic states the partition and the offset of what it delivers. A queue states only the value, so its entries
are followed through their operations. If several equal ones are ready, the rest of the run is the same
whichever is taken, and one that has never been delivered is preferred.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from dsmc.backends.python.events import Described
from dsmc.ir import stmt as s
from dsmc.ir.descriptions import Description, Sense
from dsmc.traces.record.data import Execution, Operation, Step, TraceData
from dsmc.traces.record.marks import can_make
from dsmc.traces.record.phrases import Start, fill, select
from dsmc.traces.record.terms import Shown
from dsmc.traces.record.threads import find_node

PUBLICATIONS = (Sense.PUBLISH, Sense.APPEND)
RECEIPTS = (Sense.TAKE, Sense.FETCH)


class Delivery(NamedTuple):
    """The step in which a consumer gets an item, and the lane of that node."""

    step: int
    consumer: int
    #: Whether it is a redelivery. Another consumer of a topic may merely belong to another group.
    is_repeated: bool


@dataclass(eq=False)
class Item:
    """One publication, and what becomes of it. Steps and lanes are given by their numbers."""

    queue: str
    value: Shown
    publisher: int
    published: int
    deliveries: list[Delivery] = field(default_factory=list)
    lost: int | None = None

    def is_waiting_at(self, step: int) -> bool:
        """Has it neither reached a consumer nor been lost by the end of a step?"""
        ends = [delivery.step for delivery in self.deliveries] + [self.lost]
        return all(end is None or end > step for end in ends)


@dataclass(eq=False)
class _Entry:
    """An unacknowledged item or a copy of it, with its ordering key and the step that has taken it."""

    item: Item
    key: Shown | None = None
    holder: Step | None = None


def list_items(trace: TraceData) -> list[Item]:
    """Return the items in the order of their publication.

    A queue is left out unless the run shows which node publishes each of its items.
    """
    run = trace.execution
    if run is None or not select(trace.steps[0].title, Start):
        return []
    unknown = set()
    queues: dict[str, _Queue] = defaultdict(_Queue)
    for operation, step, lane in _list_operations(trace, run):
        if not queues[operation.instance].follow(operation, step, lane):
            unknown.add(operation.instance)
    items = (item for name, queue in queues.items() if name not in unknown for item in queue.items)
    return sorted(items, key=lambda item: item.published)


def _list_operations(
    trace: TraceData, run: Execution
) -> Iterator[tuple[Operation, Step, int | None]]:
    """Yield each operation with its step, and with the lane of its node if that is known.

    At the start, it is known only if no other node has the code.
    """
    marks = list(s.find_all(run.system.init, s.Mark))
    for event in Described.among(run.first_events):
        descriptions = [
            mark.description or Description() for mark in marks if can_make(mark, event)
        ]
        text = fill(event.text, *(Shown(*argument) for argument in event.arguments))
        operation = Operation(str(Shown(*event.instance)), text, description=descriptions[0])
        roles = {description.role for description in descriptions}
        lanes = [
            number for number, lane in enumerate(trace.lanes) if lane.role and lane.role in roles
        ]
        is_known = len(lanes) == len(roles) == 1
        yield operation, trace.steps[0], lanes[0] if is_known else None

    for step in trace.recorded:
        for operation in step.operations:
            node = find_node(run.steps[step.number - 1])
            yield operation, step, node.lane if node else None


def list_overtakings(items: list[Item]) -> Iterator[tuple[Item, Item]]:
    """Yield each item with each later one of its queue that is delivered while it still waits."""
    for position, older in enumerate(items):
        for newer in items[position + 1 :]:
            is_rival = newer.queue == older.queue and newer.deliveries
            if is_rival and older.is_waiting_at(newer.deliveries[0].step):
                yield older, newer


class _Queue:
    """The contents of one queue or topic so far."""

    def __init__(self) -> None:
        self.items: list[Item] = []
        self._entries: list[_Entry] = []
        self._partitions: dict[object, list[Item]] = defaultdict(list)

    def follow(self, operation: Operation, step: Step, lane: int | None) -> bool:
        """Apply an operation of the node on a lane. Return False if its item has no known publisher."""
        values = operation.values
        if operation.sense in PUBLICATIONS:
            if lane is None or step.is_server_step:
                return False
            self._publish(operation, Item(operation.instance, values[0], lane, step.number))
        elif operation.sense is Sense.TAKE:
            return lane is not None and self._take(values[0], step, lane)
        elif operation.sense is Sense.FETCH:
            return lane is not None and self._fetch(operation, step, lane)
        elif operation.sense is Sense.LOSE:
            if entry := self._find_ready(values[0]):
                entry.item.lost = step.number
                self._entries.remove(entry)
        elif operation.sense is Sense.DUPLICATE and self._partitions:
            value, partition = values
            items = self._partitions[str(partition)]
            # The copy has an offset of its own, but is drawn as the same item.
            items += [item for item in items if str(item.value) == str(value)][-1:]
        elif operation.sense in (Sense.ACKNOWLEDGE, Sense.REQUEUE, Sense.DUPLICATE) and values:
            self._settle(operation, step, lane)
        return True

    def _publish(self, operation: Operation, item: Item) -> None:
        self.items.append(item)
        key = next(iter(operation.values[1:]), None)
        if operation.sense is Sense.PUBLISH:
            self._entries.append(_Entry(item, key))
        else:
            self._partitions[str(key)].append(item)

    def _take(self, value: Shown, step: Step, lane: int) -> bool:
        entry = self._find_ready(value)
        if entry is None:
            return False
        entry.holder = step
        deliveries = entry.item.deliveries
        deliveries.append(Delivery(step.number, lane, is_repeated=bool(deliveries)))
        return True

    def _fetch(self, operation: Operation, step: Step, lane: int) -> bool:
        value, offset, partition = operation.values
        items = self._partitions[str(partition)]
        if offset.value >= len(items) or str(items[offset.value].value) != str(value):
            return False
        deliveries = items[offset.value].deliveries
        is_repeated = any(delivery.consumer == lane for delivery in deliveries)
        deliveries.append(Delivery(step.number, lane, is_repeated))
        return True

    def _find_ready(self, value: Shown) -> _Entry | None:
        """Return an entry that no consumer holds. One behind another of its key is the last resort."""

        def rank(entry: _Entry) -> tuple[bool, bool]:
            earlier = self._entries[: self._entries.index(entry)]
            is_behind = entry.key is not None and any(other.key == entry.key for other in earlier)
            return is_behind, bool(entry.item.deliveries)

        free = [e for e in self._entries if e.holder is None and str(e.item.value) == str(value)]
        return min(free, key=rank, default=None)

    def _settle(self, operation: Operation, step: Step, lane: int | None) -> None:
        """Remove, release or copy an entry that is held, preferably by the acting thread or node."""

        def rank(entry: _Entry) -> tuple[bool, bool]:
            assert entry.holder is not None
            return entry.holder.lane != lane, entry.holder.thread != step.thread

        value = str(operation.values[0])
        held = [e for e in self._entries if e.holder is not None and str(e.item.value) == value]
        if not held:
            return
        entry = min(held, key=rank)
        if operation.sense is Sense.ACKNOWLEDGE:
            self._entries.remove(entry)
        elif operation.sense is Sense.REQUEUE:
            entry.holder = None
        else:
            self._entries.append(_Entry(entry.item))
