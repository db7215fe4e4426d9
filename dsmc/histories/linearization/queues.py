"""Linearizability of a FIFO or unordered queue with distinct values, in O(n log n).

Each value has an enqueue interval and a dequeue interval. A linearization exists exactly if one order of
the values respects both interval orders. A dequeue that finds the queue empty acts as a value that enters
and leaves at one instant, at which no other value is certain to be in the queue. An
unordered queue needs only that last condition.

Example: enqueue(1) returns before enqueue(2) begins, so 1 precedes 2. If the dequeue of 2 also returns before
that of 1 begins, no order fits.

A *drain* is one call that dequeues several values. Its dequeues share an interval, but keep their order.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Container, Sequence
from enum import IntEnum, auto
from heapq import heappop, heappush
from itertools import pairwise
from math import inf
from typing import NamedTuple

from dsmc.histories.linearization.blocks import IMPOSSIBLE, Impossible
from dsmc.histories.linearization.points import Point, sort_by_time
from dsmc.histories.model import Operation, Status


class _Item(NamedTuple):
    """The intervals in which a value enters and leaves the queue."""

    enter_from: float
    enter_by: float
    leave_from: float
    leave_by: float
    enqueue: Operation | None
    dequeue: Operation | None


class _Phase(IntEnum):
    """The order of the operations on an unordered queue that take effect at the same instant."""

    LEAVE = auto()
    FIND_EMPTY = auto()
    ENTER_TO_STAY = auto()


class _Moment(NamedTuple):
    """When an operation on an unordered queue takes effect."""

    time: float
    phase: _Phase
    #: The position of its value's dequeue, which keeps a drain in order.
    place: int
    operation: Operation | None


def linearize_queue(
    operations: Sequence[Operation], *, is_fifo: bool = True
) -> tuple[Operation, ...] | Impossible | None:
    """Return a linearization from the empty queue, or that there is none; None if a search is needed."""
    live = [op for op in operations if op.status is not Status.FAIL]
    live.sort(key=lambda op: op.invoked)
    enqueues = [op for op in live if op.f == "enqueue"]
    distinct = {enqueue.arg for enqueue in enqueues} - {None}
    if len(distinct) < len(enqueues):
        return None

    dequeues = [op for op in live if op.f == "dequeue" and op.returned is not None]
    pending = [op for op in live if op.f == "dequeue" and op.returned is None]
    values = _pair(enqueues, dequeues, pending)
    if values is None:
        return IMPOSSIBLE
    if not is_fifo:
        return _linearize_unordered(values, dequeues)

    empties = _place_empties(values, dequeues)
    if empties is None:
        return IMPOSSIBLE
    drained = {later.id: earlier.id for earlier, later in pairwise(dequeues) if later.goes_on}
    order = _schedule(values + empties, drained)
    if order is not None:
        return order

    # The choices for empty and pending dequeues are optimal only without the order inside drains. So
    # the failure is final if it remains without that order, or without those choices.
    if not drained or _schedule(values + empties, {}) is None:
        return IMPOSSIBLE
    if not pending and _schedule(values, drained) is None:
        return IMPOSSIBLE
    return None


def _linearize_unordered(
    values: list[_Item], dequeues: list[Operation]
) -> tuple[Operation, ...] | Impossible | None:
    """Let each value enter as late and leave as early as it can, so the queue is empty most often."""
    earliest = {item.dequeue.id: item.leave_from for item in values if item.dequeue}
    for earlier, later in pairwise(dequeues):
        if later.goes_on:  # the dequeues of a drain keep their order
            if earlier.result is None:
                return None
            earliest[later.id] = max(earliest[earlier.id], earliest.get(later.id, later.invoked))
    values = [
        item._replace(leave_from=earliest[item.dequeue.id]) if item.dequeue else item
        for item in values
    ]

    empties = _place_empties(values, dequeues)
    if empties is None:
        return IMPOSSIBLE
    for empty in empties:
        if empty.dequeue and empty.leave_from < earliest.get(empty.dequeue.id, -inf):
            return IMPOSSIBLE
    return _delay_pending_dequeues(_list_moments(values, empties, dequeues))


def _list_moments(
    values: list[_Item], empties: list[_Item], dequeues: list[Operation]
) -> list[_Moment]:
    """Return the operations on an unordered queue in the order in which they take effect."""
    places = {dequeue.id: place for place, dequeue in enumerate(dequeues)}
    moments = [_Moment(item.leave_from, _Phase.FIND_EMPTY, 0, item.dequeue) for item in empties]
    for item in values:
        place = places.get(item.dequeue.id, 0) if item.dequeue else 0
        if item.enter_by < item.leave_from:
            moments.append(_Moment(item.enter_by, _Phase.ENTER_TO_STAY, place, item.enqueue))
        else:  # it enters just before it leaves
            moments.append(_Moment(item.leave_from, _Phase.LEAVE, place, item.enqueue))
        moments.append(_Moment(item.leave_from, _Phase.LEAVE, place, item.dequeue))
    return sorted(moments, key=lambda moment: (moment.time, moment.phase, moment.place))


def _delay_pending_dequeues(moments: list[_Moment]) -> tuple[Operation, ...]:
    """Return the operations. A pending dequeue cannot choose its value, so it waits until all must go."""
    order: list[Operation] = []
    delayed: list[Operation] = []
    for moment in moments:
        if moment.phase is _Phase.FIND_EMPTY:
            order += delayed
            delayed.clear()
        if operation := moment.operation:
            if operation.f == "dequeue" and operation.returned is None:
                delayed.append(operation)
            else:
                order.append(operation)
    return tuple(order)


def _pair(
    enqueues: list[Operation], dequeues: list[Operation], pending: list[Operation]
) -> list[_Item] | None:
    """Match values with dequeues. The earliest pending dequeues take the oldest unclaimed values."""
    unclaimed = {op.arg: op for op in enqueues}
    pairs: list[tuple[Operation, Operation | None]] = []
    for dequeue in dequeues:
        if dequeue.result is not None:
            enqueue = unclaimed.pop(dequeue.result, None)
            if enqueue is None or dequeue.deadline < enqueue.invoked:
                return None
            pairs.append((enqueue, dequeue))
    spare = iter(pending)
    oldest = sorted(unclaimed.values(), key=lambda op: op.deadline)
    pairs += [(op, next(spare, None)) for op in oldest if op.returned is not None]
    return [_build_item(enqueue, dequeue) for enqueue, dequeue in pairs]


def _build_item(enqueue: Operation, dequeue: Operation | None) -> _Item:
    """Return the intervals of a value. Without a dequeue, it never leaves."""
    leave_from = max(enqueue.invoked, dequeue.invoked) if dequeue else inf
    leave_by = dequeue.deadline if dequeue else inf
    enter_by = min(enqueue.deadline, leave_by)
    return _Item(enqueue.invoked, enter_by, leave_from, leave_by, enqueue, dequeue)


def _place_empties(values: list[_Item], dequeues: list[Operation]) -> list[_Item] | None:
    """Give each dequeue without a result the last instant at which the queue can be empty, if any."""
    # The disjoint open intervals in which the queue certainly has a value.
    starts = [-inf]
    ends = [-inf]
    for start, end in sorted((item.enter_by, item.leave_from) for item in values):
        if start < ends[-1]:
            ends[-1] = max(ends[-1], end)
        elif start < end:
            starts.append(start)
            ends.append(end)

    items = []
    for dequeue in dequeues:
        if dequeue.result is not None:
            continue
        interval = bisect_left(starts, dequeue.deadline) - 1
        ends_while_occupied = dequeue.deadline < ends[interval]
        time = starts[interval] if ends_while_occupied else dequeue.deadline
        if time < dequeue.invoked:
            return None
        items.append(_Item(time, time, time, time, enqueue=None, dequeue=dequeue))
    return items


def _schedule(items: list[_Item], drained: dict[int, int]) -> tuple[Operation, ...] | None:
    """Return a FIFO linearization, if any. `drained` maps a dequeue to its predecessor in a drain."""
    numbers = {item.dequeue.id: number for number, item in enumerate(items) if item.dequeue}
    previous = {
        numbers[later]: numbers[earlier]
        for later, earlier in drained.items()
        if later in numbers and earlier in numbers
    }
    order = _sort_items(items, previous)
    if order is None:
        return None

    points: list[Point] = []
    entered = left = -inf
    for item in order:
        entered = max(entered, item.enter_from)
        left = max(left, item.leave_from)
        if item.enqueue:
            points.append((entered, item.enqueue))
        if item.dequeue and left < inf:
            points.append((left, item.dequeue))
    return sort_by_time(points)


def _sort_items(items: list[_Item], previous: dict[int, int]) -> list[_Item] | None:
    """Sort the items topologically, or return None for a cycle. Each must follow its `previous` one.

    An item can come next if no remaining one must enter before it, or leave before it.
    """
    arriving = deque(sorted(range(len(items)), key=lambda number: items[number].enter_from))
    # These three are heaps of a time and the number of an item.
    enter_deadlines = sorted((item.enter_by, number) for number, item in enumerate(items))
    leave_deadlines = sorted((item.leave_by, number) for number, item in enumerate(items))
    ready: list[tuple[float, int]] = []
    followers: dict[int, int] = {}
    placed: dict[int, _Item] = {}

    for _ in items:
        enter_by = _find_first_deadline(enter_deadlines, placed)
        while arriving and items[arriving[0]].enter_from <= enter_by:
            number = arriving.popleft()
            if number in previous and previous[number] not in placed:
                followers[previous[number]] = number
            else:
                heappush(ready, (items[number].leave_from, number))
        if not ready:
            return None

        leave_from, number = heappop(ready)
        if leave_from > _find_first_deadline(leave_deadlines, placed):
            return None
        placed[number] = items[number]
        if number in followers:
            follower = followers[number]
            heappush(ready, (items[follower].leave_from, follower))
    return list(placed.values())


def _find_first_deadline(heap: list[tuple[float, int]], placed: Container[int]) -> float:
    """Return the earliest time of an item that has not been placed, and drop the earlier entries."""
    while True:
        deadline, number = heap[0]
        if number not in placed:
            return deadline
        heappop(heap)
