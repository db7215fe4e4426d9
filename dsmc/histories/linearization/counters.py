"""Quick checks of linearizability for a counter of integers.

The problem contains subset sum, so they may leave it open. Bounds on the reads refute a history, and a
search for a linearization that tries only the likely uses of pending additions confirms it.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import accumulate, groupby, islice
from math import inf
from typing import Any, NamedTuple

from dsmc.base.frozen import replace
from dsmc.histories.budget import Budget
from dsmc.histories.linearization.blocks import IMPOSSIBLE, Impossible
from dsmc.histories.model import Operation, Status, Value

#: Limits on the choices before one read: the subsets of completed additions, and the latest pending
#: additions whose subsets are all tried. What they exclude is left to the general search.
_SUBSETS, _RECENT = 4096, 10
#: How often a set of completed additions is tried again with other pending ones.
_VISITS = 3


def linearize_counter(
    initial: Value, operations: Sequence[Operation], budget: Budget
) -> tuple[Operation, ...] | Impossible | None:
    """Return a linearization, or that there is none; None if a search is needed. Raises `Exhausted`."""
    if initial is None:
        return _linearize_absent(operations, budget)
    live = sorted((o for o in operations if o.status is not Status.FAIL), key=lambda o: o.invoked)
    adds: list[Any] = [one for one in live if one.f == "add"]
    reads: list[Any] = [one for one in live if one.f == "read" and one.returned is not None]
    numbers = [*(one.arg for one in adds), *(one.result for one in reads)]
    if type(initial) is not int or any(type(number) is not int for number in numbers):
        return None
    bounds = Bounds([(one, one.arg) for one in adds])
    for read in reads:
        low, high = bounds.find(read)
        if not low <= read.result - initial <= high:
            return IMPOSSIBLE
    if any(one.arg < 0 for one in adds):
        return None
    if _loses_additions(adds, reads):
        return IMPOSSIBLE
    order = _Search(initial, [one for one in adds if one.arg], reads).run(budget)
    if order is None:
        return None
    times = list(accumulate((one.invoked for one in order), max))
    if any(time > one.deadline for time, one in zip(times, order, strict=True)):
        return None
    zeros = [(one.invoked, one) for one in adds if not one.arg]  # they fit anywhere
    points = sorted([*zip(times, order, strict=True), *zeros], key=lambda point: point[0])
    return tuple(one for _, one in points)


def _linearize_absent(
    operations: Sequence[Operation], budget: Budget
) -> tuple[Operation, ...] | Impossible | None:
    """Read nil as 0. The order then counts if exactly the reads before the first addition are nil."""
    original = {one.id: one for one in operations}
    zeroed = [replace(o, result=0) if o.f == "read" and o.result is None else o for o in operations]
    found = linearize_counter(0, zeroed, budget)
    if not isinstance(found, tuple):
        return found
    order = tuple(original[one.id] for one in found)
    first = next((n for n, one in enumerate(order) if one.f == "add"), len(order))
    reads = ((n, one) for n, one in enumerate(order) if one.f == "read")
    return order if all((one.result is None) == (n < first) for n, one in reads) else None


class Bounds:
    """The least and the most that these additions, each with its amount, can have added."""

    def __init__(self, adds: list[tuple[Operation, Any]]) -> None:
        self._rises = _Sums([(add, max(amount, 0)) for add, amount in adds])
        self._falls = _Sums([(add, min(amount, 0)) for add, amount in adds])

    def find(self, read: Operation) -> tuple[Any, Any]:
        """Return the bounds during a read."""
        low = self._rises.sum_certain(read) + self._falls.sum_possible(read)
        return low, self._rises.sum_possible(read) + self._falls.sum_certain(read)


class _Sums:
    """Prefix sums of additions, by invocation time and by completion time."""

    def __init__(self, adds: list[tuple[Operation, Any]]) -> None:
        self._invoked = sorted((add.invoked, n) for add, n in adds)
        self._returned = sorted((add.returned, n) for add, n in adds if add.returned is not None)
        self._possible = [0, *accumulate(n for _, n in self._invoked)]
        self._certain = [0, *accumulate(n for _, n in self._returned)]

    def sum_certain(self, read: Operation) -> Any:
        """The additions that completed before the read was invoked."""
        return self._certain[bisect_left(self._returned, (read.invoked, -inf))]

    def sum_possible(self, read: Operation) -> Any:
        """The additions that were invoked by the time the read completed."""
        return self._possible[bisect_left(self._invoked, (read.deadline, inf))]


def _loses_additions(adds: list[Any], reads: list[Any]) -> bool:
    """Is a read below an earlier read plus the additions between the two? None is negative."""
    ended = sorted(reads, key=lambda one: one.returned)
    highest = list(accumulate((one.result for one in ended), max))
    for read in reads:
        if count := bisect_left(ended, read.invoked, key=lambda one: one.returned):
            last = ended[count - 1]
            first = bisect_right(adds, last.returned, key=lambda one: one.invoked)
            between = adds[first : bisect_left(adds, read.invoked, key=lambda one: one.invoked)]
            certain = sum(one.arg for one in between if one.deadline < read.invoked)
            if read.result < max(highest[count - 1], last.result + certain):
                return True
    return False


class _Step(NamedTuple):
    """The additions placed before the reads of one value.

    `waiting` are the completed additions that have begun and come later, by deadline. `used` has a bit
    for each pending addition that has been placed.
    """

    placed: tuple[Any, ...]
    waiting: tuple[Any, ...]
    used: int


class _Search:
    """With positive amounts the reads are ordered by value, so only the gaps must be filled."""

    def __init__(self, initial: int, adds: list[Any], reads: list[Any]) -> None:
        self._completed = [one for one in adds if one.returned is not None]
        self._pending = [one for one in adds if one.returned is None]
        by_value = sorted(reads, key=lambda one: one.result)
        self._reads = [list(same) for _, same in groupby(by_value, lambda one: one.result)]
        self._values = [initial, *(same[0].result for same in self._reads)]
        #: For each value, the last invocation of a read up to it, and the first return from it on.
        self._latest = list(accumulate((same[-1].invoked for same in self._reads), max))
        returns = (min(one.returned for one in same) for same in reversed(self._reads))
        self._earliest = list(accumulate(returns, min))[::-1]
        invoked = [one.invoked for one in self._completed]
        self._begun = [0, *(bisect_right(invoked, time) for time in self._earliest)]

    def run(self, budget: Budget) -> list[Operation] | None:
        """Return an order in which every read is right, by depth-first search."""
        path: list[_Step] = []
        stack, visits = [iter([_Step((), (), 0)])], Counter[tuple[int, ...]]()
        while stack:
            budget.spend(len(visits))
            level, step = len(stack) - 1, next(stack[-1], None)
            if step is None:
                stack.pop()
                continue
            path[level:] = [step]
            if level == len(self._reads):
                return self._list_order(path)
            key = (level, *(one.id for one in step.waiting))
            visits[key] += 1
            if visits[key] <= _VISITS:
                stack.append(self._fill_gap(level, step))
        return None

    def _list_order(self, path: list[_Step]) -> list[Operation]:
        rest = (*path[-1].waiting, *self._completed[self._begun[-1] :])
        gaps = [*(step.placed for step in path[1:]), rest]
        order = []
        for adds, reads in zip(gaps, [*self._reads, []], strict=True):
            order += [*sorted(adds, key=lambda one: one.invoked), *reads]
        return order

    def _fill_gap(self, level: int, before: _Step) -> Iterator[_Step]:
        """Yield ways to reach the next value, those with the fewest pending additions first."""
        begun = self._completed[self._begun[level] : self._begun[level + 1]]
        adds = sorted((*before.waiting, *begun), key=lambda one: one.returned)
        gap, inexact = self._values[level + 1] - self._values[level], []
        for missing, placed, waiting in _split(adds, gap, self._latest[level]):
            if missing:
                inexact.append((missing, placed, waiting))
            else:
                yield _Step(placed, waiting, before.used)
        covers, sums = [], {}
        for missing, placed, waiting in inexact:
            until = min(self._earliest[level], waiting[0].returned if waiting else inf)
            count = bisect_right(self._pending, until, key=lambda one: one.invoked)
            if count not in sums:
                sums[count] = self._list_sums(islice(self._list_free(count, before), _RECENT), gap)
            covers.append((sums[count].get(missing), missing, count, placed, waiting))
        covers.sort(key=lambda cover: len(cover[0]) if cover[0] else inf)
        for found, missing, count, placed, waiting in covers:
            older = islice(self._list_free(count, before), _RECENT, None)
            if chosen := found or self._cover_greedily(missing, older, sums[count]):
                used = before.used | sum(1 << number for number in chosen)
                yield _Step((*placed, *(self._pending[n] for n in chosen)), waiting, used)

    def _list_free(self, count: int, step: _Step) -> Iterator[int]:
        """Yield the unused ones among the first pending additions, the latest first."""
        return (number for number in reversed(range(count)) if not step.used >> number & 1)

    def _list_sums(self, numbers: Iterator[int], most: int) -> dict[int, tuple[int, ...]]:
        """Map each sum of these pending additions to a smallest subset that has it."""
        sums: dict[int, tuple[int, ...]] = {0: ()}
        for number in numbers:
            for total, subset in list(sums.items()):
                total += self._pending[number].arg
                if total <= most and (total not in sums or len(subset) + 1 < len(sums[total])):
                    sums[total] = (*subset, number)
        return sums

    def _cover_greedily(
        self, missing: int, numbers: Iterator[int], sums: dict[int, tuple[int, ...]]
    ) -> tuple[int, ...]:
        """Take pending additions until the rest is one of `sums`. Return nothing if it never is."""
        chosen = []
        for number in numbers:
            if self._pending[number].arg <= missing:
                chosen.append(number)
                missing -= self._pending[number].arg
                if missing in sums:
                    return (*chosen, *sums[missing])
        return ()


def _split(
    adds: list[Any], gap: int, now: int
) -> list[tuple[int, tuple[Any, ...], tuple[Any, ...]]]:
    """List the ways to place some additions before a read invoked at `now`, and let the others wait.

    Each way starts with what it leaves of the gap. `adds` are sorted by deadline.
    """
    due = bisect_left(adds, now, key=lambda one: one.returned)
    gap -= sum(one.arg for one in adds[:due])
    ways: list[tuple[int, tuple[Any, ...], tuple[Any, ...]]] = [(gap, tuple(adds[:due]), ())]
    for add in adds[due:]:
        before, ways = ways, []
        for missing, placed, waiting in before[:_SUBSETS]:
            # An equal addition with an earlier deadline could take its place.
            is_second = any(
                o.arg == add.arg and o.invoked <= max(now, add.invoked) for o in waiting
            )
            is_late = waiting and waiting[0].returned < add.invoked
            if add.arg <= missing and not is_second and not is_late:
                ways.append((missing - add.arg, (*placed, add), waiting))
            ways.append((missing, placed, (*waiting, add)))
    return ways if gap >= 0 else []
