"""Quick checks of linearizability for a counter of integers.

The problem contains subset sum, so they may leave it open. Bounds on the reads refute a history, and a
search for a linearization that tries only the likely uses of pending additions confirms it.

Example: add(1) has completed, and add(2) is pending. A later read of 0 or 4 is outside the bounds 1..3. For
a read of 3, the search places both additions before it. A read of 2 is left to the general search.

The limits of the search cannot change a verdict: an order counts only after it is checked against real time,
and a failure to find one decides nothing.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import accumulate, groupby, islice
from math import inf
from operator import attrgetter
from typing import Any, NamedTuple, TypeAlias

from dsmc.base.frozen import replace
from dsmc.histories.budget import Budget
from dsmc.histories.linearization.blocks import IMPOSSIBLE, Impossible
from dsmc.histories.linearization.points import sort_by_time
from dsmc.histories.model import Operation, Status, Value

#: Limits on the choices before one read: the subsets of completed additions, and the latest pending
#: additions whose subsets are all tried. What they exclude is left to the general search.
_SUBSETS = 4096
_RECENT = 10
#: How often a set of completed additions is tried again with other pending ones.
_VISITS = 3

_INVOKED = attrgetter("invoked")
_RETURNED = attrgetter("returned")
_RESULT = attrgetter("result")


def linearize_counter(
    initial: Value, operations: Sequence[Operation], budget: Budget
) -> tuple[Operation, ...] | Impossible | None:
    """Return a linearization, or that there is none; None if a search is needed. Raises `Exhausted`."""
    if initial is None:
        return _linearize_absent(operations, budget)

    live = sorted((op for op in operations if op.status is not Status.FAIL), key=_INVOKED)
    adds: list[Any] = [op for op in live if op.f == "add"]
    reads: list[Any] = [op for op in live if op.f == "read" and op.returned is not None]
    numbers = [add.arg for add in adds] + [read.result for read in reads]
    if type(initial) is not int or any(type(number) is not int for number in numbers):
        return None

    bounds = Bounds([(add, add.arg) for add in adds])
    for read in reads:
        low, high = bounds.find(read)
        if not low <= read.result - initial <= high:
            return IMPOSSIBLE

    # The remaining checks need a counter that only grows.
    if any(add.arg < 0 for add in adds):
        return None
    if _loses_additions(adds, reads):
        return IMPOSSIBLE
    order = _Search(initial, [add for add in adds if add.arg], reads).run(budget)
    if order is None:
        return None
    return _fit_to_real_time(order, zeros=[add for add in adds if not add.arg])


def _fit_to_real_time(
    order: list[Operation], zeros: list[Operation]
) -> tuple[Operation, ...] | None:
    """Insert the additions of 0, which fit anywhere. Return None if the order contradicts real time."""
    earliest_times = accumulate((op.invoked for op in order), max)
    points = list(zip(earliest_times, order, strict=True))
    if any(time > op.deadline for time, op in points):
        return None
    points += [(add.invoked, add) for add in zeros]
    return sort_by_time(points)


def _linearize_absent(
    operations: Sequence[Operation], budget: Budget
) -> tuple[Operation, ...] | Impossible | None:
    """Linearize a counter that reads as nil until its first addition, by taking nil for 0."""
    zeroed = []
    for op in operations:
        reads_nil = op.f == "read" and op.result is None
        zeroed.append(replace(op, result=0) if reads_nil else op)
    outcome = linearize_counter(0, zeroed, budget)
    if not isinstance(outcome, tuple):
        return outcome

    original = {op.id: op for op in operations}
    order = tuple(original[op.id] for op in outcome)
    is_absent = True
    for op in order:
        if op.f == "add":
            is_absent = False
        elif (op.result is None) != is_absent:
            return None
    return order


class Bounds:
    """The least and the most that these additions, each with its amount, can have added."""

    def __init__(self, adds: list[tuple[Operation, Any]]) -> None:
        self._rises = _Sums([(add, max(amount, 0)) for add, amount in adds])
        self._falls = _Sums([(add, min(amount, 0)) for add, amount in adds])

    def find(self, read: Operation) -> tuple[Any, Any]:
        """Return the bounds during a read."""
        low = self._rises.sum_certain(read) + self._falls.sum_possible(read)
        high = self._rises.sum_possible(read) + self._falls.sum_certain(read)
        return low, high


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
    """Return whether a read is below an earlier read plus the additions between the two.

    The additions must be sorted by invocation, and none may be negative.
    """
    ended = sorted(reads, key=_RETURNED)
    highest = list(accumulate((read.result for read in ended), max))
    for read in reads:
        earlier_reads = bisect_left(ended, read.invoked, key=_RETURNED)
        if not earlier_reads:
            continue
        previous = ended[earlier_reads - 1]
        start = bisect_right(adds, previous.returned, key=_INVOKED)
        end = bisect_left(adds, read.invoked, key=_INVOKED)
        added = sum(add.arg for add in adds[start:end] if add.deadline < read.invoked)
        if read.result < max(highest[earlier_reads - 1], previous.result + added):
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


#: A way to divide the completed additions: the amount that is still missing before the next read, those
#: that are placed before it, and those that wait. There are too many of these for a named tuple.
_Split: TypeAlias = tuple[int, tuple[Any, ...], tuple[Any, ...]]


class _Cover(NamedTuple):
    """A split, and the pending additions that may supply its missing amount."""

    split: _Split
    #: How many pending additions have begun in time.
    available: int
    #: The fewest recent ones that have the right sum, if any do.
    recent: tuple[int, ...] | None


class _Search:
    """Searches for an order of positive additions and reads.

    The reads must be ordered by value. Each *level* of the search fills the gap to the next value.
    """

    def __init__(self, initial: int, adds: list[Any], reads: list[Any]) -> None:
        self._completed = [add for add in adds if add.returned is not None]
        self._pending = [add for add in adds if add.returned is None]
        #: The reads of each level, which have the same result.
        self._reads = [list(same) for _, same in groupby(sorted(reads, key=_RESULT), _RESULT)]
        self._values = [initial, *(same[0].result for same in self._reads)]

        #: For each level, the last invocation of a read up to it.
        self._latest = list(accumulate((same[-1].invoked for same in self._reads), max))
        returns = (min(read.returned for read in same) for same in reversed(self._reads))
        #: For each level, the first return of a read from it on.
        self._earliest = list(accumulate(returns, min))[::-1]

        invoked = [add.invoked for add in self._completed]
        #: For each of the `_values`, how many completed additions begin early enough to be part of it.
        self._begun = [0, *(bisect_right(invoked, time) for time in self._earliest)]

    def run(self, budget: Budget) -> list[Operation] | None:
        """Return an order in which every read is right, by depth-first search."""
        path: list[_Step] = []
        start = _Step(placed=(), waiting=(), used=0)
        stack = [iter([start])]  # the untried steps of each level
        visits = Counter[tuple[int, ...]]()
        while stack:
            budget.spend(len(visits))
            level = len(stack) - 1
            step = next(stack[-1], None)
            if step is None:
                stack.pop()
                continue
            path[level:] = [step]
            if level == len(self._reads):
                return self._list_order(path)
            key = (level, *(add.id for add in step.waiting))
            visits[key] += 1
            if visits[key] <= _VISITS:
                stack.append(self._fill_gap(level, step))
        return None

    def _list_order(self, path: list[_Step]) -> list[Operation]:
        rest = (*path[-1].waiting, *self._completed[self._begun[-1] :])
        gaps = [*(step.placed for step in path[1:]), rest]
        order = []
        for adds, reads in zip(gaps, [*self._reads, []], strict=True):
            order += sorted(adds, key=_INVOKED)
            order += reads
        return order

    def _fill_gap(self, level: int, before: _Step) -> Iterator[_Step]:
        """Yield ways to reach the next value, those with the fewest pending additions first."""
        begun = self._completed[self._begun[level] : self._begun[level + 1]]
        adds = sorted((*before.waiting, *begun), key=_RETURNED)
        gap = self._values[level + 1] - self._values[level]

        incomplete = []
        for split in _split(adds, gap, self._latest[level]):
            missing, placed, waiting = split
            if missing:
                incomplete.append(split)
            else:
                yield _Step(placed, waiting, before.used)
        yield from self._add_pending(level, before, incomplete, gap)

    def _add_pending(
        self, level: int, before: _Step, splits: list[_Split], gap: int
    ) -> Iterator[_Step]:
        """Yield a step for each split whose missing amount some pending additions supply."""
        covers = []
        recent_sums = {}
        for split in splits:
            missing, _, waiting = split
            deadline = min(self._earliest[level], waiting[0].returned if waiting else inf)
            available = bisect_right(self._pending, deadline, key=_INVOKED)
            if available not in recent_sums:
                recent = islice(self._list_free(available, before), _RECENT)
                recent_sums[available] = self._list_sums(recent, gap)
            covers.append(_Cover(split, available, recent_sums[available].get(missing)))

        covers.sort(key=lambda cover: len(cover.recent) if cover.recent else inf)
        for cover in covers:
            missing, placed, waiting = cover.split
            chosen = cover.recent
            if not chosen:
                older = islice(self._list_free(cover.available, before), _RECENT, None)
                chosen = self._cover_greedily(missing, older, recent_sums[cover.available])
            if chosen:
                used = before.used | sum(1 << number for number in chosen)
                added = tuple(self._pending[number] for number in chosen)
                yield _Step(placed + added, waiting, used)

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


def _split(adds: list[Any], gap: int, now: int) -> list[_Split]:
    """List the ways to place some additions before a read invoked at `now`, and let the others wait.

    The placed ones may add at most `gap`. `adds` are sorted by deadline.
    """
    due = bisect_left(adds, now, key=_RETURNED)  # these have returned, and cannot wait
    gap -= sum(add.arg for add in adds[:due])
    if gap < 0:
        return []

    splits: list[_Split] = [(gap, tuple(adds[:due]), ())]
    for add in adds[due:]:
        start = max(now, add.invoked)
        extended: list[_Split] = []
        for missing, placed, waiting in splits[:_SUBSETS]:
            # An equal addition with an earlier deadline could take its place.
            has_twin = any(other.arg == add.arg and other.invoked <= start for other in waiting)
            must_wait = waiting and waiting[0].returned < add.invoked
            if add.arg <= missing and not has_twin and not must_wait:
                extended.append((missing - add.arg, (*placed, add), waiting))
            extended.append((missing, placed, (*waiting, add)))
        splits = extended
    return splits
