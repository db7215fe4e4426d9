"""Linearizability of a FIFO or unordered queue with distinct values, in O(n log n).

Each value has an enqueue interval and a dequeue interval. A linearization exists exactly if one order of
the values respects both interval orders. A dequeue that finds the queue empty acts as a value that enters
and leaves at one instant, at which no other value is certain to be in the queue. An
unordered queue needs only that last condition.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from heapq import heappop, heappush
from itertools import pairwise
from math import inf
from typing import NamedTuple

from dsmc.histories.linearization.blocks import IMPOSSIBLE, Impossible
from dsmc.histories.model import Operation, Status


class _Item(NamedTuple):
    """The intervals in which a value enters and leaves the queue."""

    enter_from: float
    enter_by: float
    leave_from: float
    leave_by: float
    enqueue: Operation | None
    dequeue: Operation | None


def linearize_queue(
    operations: Sequence[Operation], *, is_fifo: bool = True
) -> tuple[Operation, ...] | Impossible | None:
    """A linearization from the empty queue, or that there is none; None if a search is needed."""
    live = sorted((o for o in operations if o.status is not Status.FAIL), key=lambda o: o.invoked)
    enqueues = [one for one in live if one.f == "enqueue"]
    if len({one.arg for one in enqueues} - {None}) < len(enqueues):
        return None
    dequeues = [one for one in live if one.f == "dequeue" and one.returned is not None]
    pending = [one for one in live if one.f == "dequeue" and one.returned is None]
    values = _pair(enqueues, dequeues, pending)
    if values is None:
        return IMPOSSIBLE
    if not is_fifo:
        return _linearize_unordered(values, dequeues)
    empties = _place_empties(values, [one for one in dequeues if one.result is None])
    if empties is None:
        return IMPOSSIBLE
    drained = {later.id: one.id for one, later in pairwise(dequeues) if later.goes_on}
    order = _schedule(values + empties, drained)
    if order is not None:
        return order
    # The choices for empty and pending dequeues are optimal only without the order inside drains.
    if not drained or _schedule(values + empties, {}) is None:
        return IMPOSSIBLE
    return IMPOSSIBLE if not pending and _schedule(values, drained) is None else None


def _linearize_unordered(
    values: list[_Item], dequeues: list[Operation]
) -> tuple[Operation, ...] | Impossible | None:
    """Each value enters as late and leaves as early as it can, so the queue is empty most often."""
    if any(later.goes_on and one.result is None for one, later in pairwise(dequeues)):
        return None
    starts = {item.dequeue.id: item.leave_from for item in values if item.dequeue}
    for one, later in pairwise(dequeues):
        if later.goes_on:  # the dequeues of a drain keep their order
            starts[later.id] = max(starts[one.id], starts.get(later.id, later.invoked))
    values = [v._replace(leave_from=starts[v.dequeue.id]) if v.dequeue else v for v in values]
    empties = _place_empties(values, [one for one in dequeues if one.result is None])
    if empties is None or any(
        item.dequeue and item.leave_from < starts.get(item.dequeue.id, -inf) for item in empties
    ):
        return IMPOSSIBLE
    # At one instant, values leave, then the queue is seen empty, and then values enter to stay.
    places = {one.id: place for place, one in enumerate(dequeues)}
    points = [(item.leave_from, 1, 0, item.dequeue) for item in empties]
    for item in values:
        place = places.get(item.dequeue.id, 0) if item.dequeue else 0
        stays = item.enter_by < item.leave_from
        points.append((min(item.enter_by, item.leave_from), 2 * stays, place, item.enqueue))
        points.append((item.leave_from, 0, place, item.dequeue))
    # A pending dequeue does not choose its value, so it waits until all that remain must go.
    order, held = list[Operation](), list[Operation]()
    for _, phase, _, operation in sorted(points, key=lambda point: point[:3]):
        if phase == 1:
            order += held
            held.clear()
        if operation:
            is_held = operation.f == "dequeue" and operation.returned is None
            (held if is_held else order).append(operation)
    return tuple(order)


def _pair(
    enqueues: list[Operation], dequeues: list[Operation], pending: list[Operation]
) -> list[_Item] | None:
    """Match values with dequeues. The earliest pending dequeues take the oldest unclaimed values."""
    unclaimed = {one.arg: one for one in enqueues}
    pairs: list[tuple[Operation, Operation | None]] = []
    for dequeue in dequeues:
        if dequeue.result is not None:
            enqueue = unclaimed.pop(dequeue.result, None)
            if enqueue is None or dequeue.deadline < enqueue.invoked:
                return None
            pairs.append((enqueue, dequeue))
    spare = iter(pending)
    oldest = sorted(unclaimed.values(), key=lambda one: one.deadline)
    pairs += [(one, next(spare, None)) for one in oldest if one.returned is not None]
    items = []
    for put, take in pairs:
        start, end = (max(put.invoked, take.invoked), take.deadline) if take else (inf, inf)
        items.append(_Item(put.invoked, min(put.deadline, end), start, end, put, take))
    return items


def _place_empties(values: list[_Item], empties: list[Operation]) -> list[_Item] | None:
    """Give each empty dequeue the last instant at which the queue can be empty."""
    starts, ends = [-inf], [-inf]  # disjoint open intervals in which the queue is occupied
    for start, end in sorted((item.enter_by, item.leave_from) for item in values):
        if start < ends[-1]:
            ends[-1] = max(ends[-1], end)
        elif start < end:
            starts.append(start)
            ends.append(end)
    items = []
    for one in empties:
        place = bisect_left(starts, one.deadline) - 1
        time = starts[place] if one.deadline < ends[place] else one.deadline
        if time < one.invoked:
            return None
        items.append(_Item(time, time, time, time, None, one))
    return items


def _schedule(items: list[_Item], drained: dict[int, int]) -> tuple[Operation, ...] | None:
    """Sort the items topologically. `drained` maps a dequeue to its predecessor in a drain."""
    arriving = sorted((item.enter_from, n) for n, item in enumerate(items))
    entering = sorted((item.enter_by, n) for n, item in enumerate(items))
    leaving = sorted((item.leave_by, n) for n, item in enumerate(items))
    numbers = {item.dequeue.id: n for n, item in enumerate(items) if item.dequeue}
    previous = {numbers[a]: numbers[b] for a, b in drained.items() if a in numbers and b in numbers}
    blocked: dict[int, int] = {}
    ready: list[tuple[float, int]] = []
    done: set[int] = set()
    points: list[tuple[float, Operation | None]] = []
    entered = left = -inf
    for _ in items:
        for heap in (entering, leaving):
            while heap[0][1] in done:
                heappop(heap)
        while arriving and arriving[0][0] <= entering[0][0]:
            n = heappop(arriving)[1]
            if n in previous and previous[n] not in done:
                blocked[previous[n]] = n
            else:
                heappush(ready, (items[n].leave_from, n))
        if not ready or ready[0][0] > leaving[0][0]:
            return None
        n = heappop(ready)[1]
        done.add(n)
        if n in blocked:
            heappush(ready, (items[blocked[n]].leave_from, blocked[n]))
        entered, left = max(entered, items[n].enter_from), max(left, items[n].leave_from)
        points.append((entered, items[n].enqueue))
        if left < inf:
            points.append((left, items[n].dequeue))
    return tuple(one for _, one in sorted(points, key=lambda point: point[0]) if one)
