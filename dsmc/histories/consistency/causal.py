"""Causal consistency and what is near it, by the bad patterns of histories of reads and writes.

The patterns are those of Bouajjani, Enea, Guerraoui and Hamza (POPL 2017). They need to know which
write each read saw. The causal order is that of the sessions, and from writes to their reads.

Each check first puts all operations into one sequence that respects the causal order, and is otherwise close
to real time. A read that returns the last write before it in that sequence is explained by it. Only the other
reads, which are called *stale* here, need a search, which mostly goes back only as far as their source.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from heapq import heappop, heappush
from itertools import pairwise

from dsmc.base.limits import polled
from dsmc.histories import words
from dsmc.histories.budget import Budget
from dsmc.histories.consistency.precedence import Cycle, Edge, Precedence, explain_edges
from dsmc.histories.consistency.reads_from import Seen
from dsmc.histories.consistency.sources import for_some_source
from dsmc.histories.model import Operations, Value
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Holds, Verdict, Violated

_Decider = Callable[["_History", Budget], Verdict]
_Views = Iterable[tuple[int, ...]]


def causal(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Is each read explained by some order of its causal past?"""
    return _decided(history, spec, budget, _causal)


def causal_convergent(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Causal, and all agree on one order of the writes."""
    return _decided(history, spec, budget, _convergent)


def causal_memory(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Causal, and each session's reads are explained by one order of its causal past."""
    return _decided(history, spec, budget, _memory)


def pram(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Does each session see the writes of each other session in that one's order?"""
    return _decided(history, spec, budget, _pram)


def _decided(history: Operations, spec: Specification, budget: Budget, decide: _Decider) -> Verdict:
    return for_some_source(history, spec, budget, lambda seen: decide(_History(seen), budget))


class _History:
    """The causal order of some operations, and a sequence that respects it unless it has a `cycle`."""

    def __init__(self, seen: Seen) -> None:
        self.seen = seen
        pairs = [pair for lane in seen.lanes for pair in pairwise(lane)]
        self.session_order = Precedence(_list_session_edges([*pairs, *seen.aside]))
        self.causal_order = Precedence(_list_read_edges(seen, seen.source), self.session_order)
        self.cycle: list[Edge] = []
        self.positions: dict[int, int] = {}
        try:
            self.positions = self.causal_order.sort(range(len(seen.operations)))
        except Cycle as cycle:
            self.cycle = cycle.edges

    def name(self, number: int) -> str:
        return words.named(self.seen.operations[number])

    def get_key(self, number: int) -> Value:
        return self.seen.operations[number].object

    def locate(self, number: int | None) -> int:
        """Return the position of an operation or a junction; 0 for the initial value, or with a cycle."""
        if number is None or self.cycle:
            return 0
        return self.positions[max(number, ~number)]

    def group_stale_reads(self, sequence: Iterable[int]) -> list[list[int]]:
        """Return the reads that miss the last write before them in a sequence, by what they read."""
        latest: dict[Value, int] = {}
        stale: dict[tuple[Value, int | None], list[int]] = {}
        for number in sequence:
            key = self.get_key(number)
            if self.seen.is_write(number):
                latest[key] = number
            elif number in self.seen.source and self.seen.source[number] != latest.get(key):
                stale.setdefault((key, self.seen.source[number]), []).append(number)
        return list(stale.values())


def _list_session_edges(pairs: Iterable[tuple[int, int]]) -> Iterator[Edge]:
    for before, after in pairs:
        yield Edge(before, after, "session order", "session {session} invoked it first")


def _list_read_edges(seen: Seen, reads: Iterable[int]) -> Iterator[Edge]:
    for read in reads:
        if (write := seen.source[read]) is not None:
            yield Edge(write, read, "wr", "{after} read from {before}", read)


def _put_before(other: int, write: int, read: int) -> Edge:
    return Edge(other, write, "ww", "{read} follows {before} but read from {after}", read)


# ---------------------------------------------------------------- the causal past of each read


def _causal(one: _History, budget: Budget) -> Verdict:
    if one.cycle:
        return explain_edges(
            one.seen, "CyclicCO", "The causal order would have a cycle.", one.cycle
        )
    first_writes: dict[Value, int] = {}
    for number in filter(one.seen.is_write, one.positions):
        first_writes.setdefault(one.get_key(number), number)

    for reads in one.group_stale_reads(one.positions):
        budget.spend()
        source = one.seen.source[reads[0]]
        earliest = first_writes[one.get_key(reads[0])] if source is None else source
        if missed := _find_missed_write(one, reads, one.positions[earliest]):
            return _explain_missed_write(one, *missed)
    return Holds()


def _find_missed_write(one: _History, reads: list[int], start: int) -> tuple[int, int] | None:
    """Return a write that is causally between some reads and their common source, and one of those reads.

    Nothing before the position `start` can be in between.
    """
    source = one.seen.source[reads[0]]
    key = one.get_key(reads[0])
    past = one.causal_order.list_past(reads, lambda number: one.positions[number] > start)
    after_source = {source}
    #: For each operation, a write that is in its past and after the source.
    newer: dict[int, int] = {}
    for number in sorted(past, key=one.positions.__getitem__):
        earlier = [edge.before for edge in one.causal_order.list_edges_into(number)]
        if source is not None and after_source.isdisjoint(earlier):
            continue
        after_source.add(number)
        if inherited := [newer[before] for before in earlier if before in newer]:
            newer[number] = inherited[0]
        elif one.seen.is_write(number) and one.get_key(number) == key:
            newer[number] = number
    return next(((newer[read], read) for read in reads if read in newer), None)


def _explain_missed_write(one: _History, missed: int, read: int) -> Violated:
    source = one.seen.source[read]
    to_read = one.causal_order.find_path(missed, read)
    if source is None:
        says = f"{_saw_initial(one, read)} {one.name(missed)} is in its causal past."
        return explain_edges(one.seen, "WriteCOInitRead", says, to_read)
    says = (
        f"{one.name(read)} read from {one.name(source)}, although the later write"
        f" {one.name(missed)} is in the read's causal past."
    )
    steps = [*one.causal_order.find_path(source, missed), *to_read]
    return explain_edges(one.seen, "WriteCORead", says, steps)


def _saw_initial(one: _History, read: int) -> str:
    return f"{one.name(read)} returned the initial value, although"


# ---------------------------------------------------------------- one order of the writes


def _convergent(one: _History, budget: Budget) -> Verdict:
    """Reorder the sequence until each read returns the last of the writes in its causal past."""
    found = _causal(one, budget)
    if not isinstance(found, Holds):
        return found
    order = Precedence(base=one.causal_order)
    positions = one.positions
    while True:
        budget.spend()
        stale = polled(one.group_stale_reads(positions))
        forced = [edge for reads in stale for edge in _list_misplaced(one, reads, positions)]
        if not forced:
            return Holds()
        order.add(forced)
        try:
            positions = order.sort(positions)
        except Cycle as cycle:
            says = "No single order of the writes explains every read."
            return explain_edges(one.seen, "CyclicCF", says, cycle.edges)


def _list_misplaced(
    one: _History, reads: list[int], positions: Mapping[int, int]
) -> Iterator[Edge]:
    """Yield edges to the common source of some reads, from the writes in their past that stand after it."""
    source = one.seen.source[reads[0]]
    key = one.get_key(reads[0])
    if source is None:
        return  # the history is causal, so they have no write in their past
    searched: set[int] = set()

    def is_rival(number: int) -> bool:
        return one.seen.is_write(number) and one.get_key(number) == key

    def is_new(number: int) -> bool:
        return positions[number] > positions[source] and number not in searched

    for read in reads:
        # The past of a rival moves with it.
        past = one.causal_order.list_past([read], lambda n: is_new(n) and not is_rival(n))
        for number in sorted(past):
            if is_new(number) and is_rival(number):
                yield _put_before(number, source, read)
        searched |= past


# ---------------------------------------------------------------- one order for each session


def _memory(one: _History, budget: Budget) -> Verdict:
    found = _causal(one, budget)
    if not isinstance(found, Holds):
        return found
    views = one.seen.lanes
    return _check_views(one, one.causal_order, views, budget, "CyclicHB", "WriteHBInitRead")


def _pram(one: _History, budget: Budget) -> Verdict:
    views = one.seen.lanes
    return _check_views(one, one.session_order, views, budget, "CyclicView", "WriteBeforeInitRead")


def check_views(
    seen: Seen, base: Precedence, views: _Views, budget: Budget, anomaly: str
) -> Verdict:
    """Check that for each view, some total order that extends `base` explains its reads.

    A view is a sequence of operations of one session. The causal order must imply `base`.
    """
    return _check_views(_History(seen), base, views, budget, anomaly, anomaly)


def _check_views(
    one: _History, base: Precedence, views: _Views, budget: Budget, cyclic: str, initial: str
) -> Verdict:
    """See `check_views`. `cyclic` and `initial` name the two anomalies."""
    stale = {read for reads in one.group_stale_reads(one.positions) for read in reads}
    for lane in views:
        if not one.cycle and stale.isdisjoint(lane):
            continue
        budget.spend()
        reads = [number for number in lane if number in one.seen.source]
        view = _build_view(one, base, reads, stale)
        try:
            view.order.sort(reads)
        except Cycle as cycle:
            session = words.value(one.seen.operations[lane[0]].session)
            says = f"No single order explains the reads of session {session}."
            return explain_edges(one.seen, cyclic, says, cycle.edges)
        if view.before_initial:
            write, read = view.before_initial
            says = f"{_saw_initial(one, read)} {one.name(write)} comes before it."
            return explain_edges(one.seen, initial, says, view.order.find_path(write, read))
    return Holds()


def _build_view(one: _History, base: Precedence, reads: list[int], stale: set[int]) -> _View:
    """Return the view of some reads, within as short an end of the sequence as will do.

    The operations before that end keep their order, and stay in front. That explains the reads among them,
    since none is stale. It explains a later read of their writes too, unless the view puts a write before it.
    """
    if one.cycle:
        return _View(one, base, reads, start=0)
    start = min(one.locate(one.seen.source[read]) for read in reads if read in stale)
    end = one.locate(reads[-1])
    while (view := _View(one, base, reads, start)).is_too_short:
        start = max(0, start - (end - start))
    return view


class _View:
    """The order that one session's reads force: each write before a read is before the write that it saw.

    The *deadline* of an operation is the place of the first read that it must precede. The edges that a read
    forces join operations that already precede it, so they matter only to earlier reads. One pass from the
    last read to the first therefore finds all.

    It ignores the operations that stand before the position `start` in the history's sequence.
    """

    def __init__(self, one: _History, base: Precedence, reads: Sequence[int], start: int) -> None:
        self._history = one
        self._start = start
        #: Whether a write must come before one of the ignored operations.
        self.is_too_short = False
        reads = list(filter(self._is_inside, reads))
        self.order = Precedence(_list_session_edges(pairwise(reads)), base, self._is_inside)
        self.order.add(_list_read_edges(one.seen, reads))
        #: A write that must precede a read of its key's initial value, and that read.
        self.before_initial: tuple[int, int] | None = None
        self._deadlines: dict[int, int] = {}
        #: For each key, a heap of its writes with their negated deadlines. An entry may be outdated.
        self._writes: dict[Value, list[tuple[int, int]]] = {}

        previous_places = []
        last_places: dict[Value, int] = {}
        for place, read in enumerate(polled(reads)):
            self._advance(read, place)
            previous_places.append(last_places.get(one.get_key(read), -1))
            last_places[one.get_key(read)] = place

        for place in polled(reversed(range(len(reads)))):
            previous = previous_places[place]
            rivals = self._pop_writes(one.get_key(reads[place]), range(previous + 1, place + 1))
            # The source of the key's previous read stands for all writes that are due by then.
            if previous >= 0 and (earlier := one.seen.source[reads[previous]]) is not None:
                rivals.append(earlier)
            self._overwrite(rivals, reads[place])

    def _is_inside(self, number: int) -> bool:
        return self._history.locate(number) >= self._start

    def _advance(self, last: int, deadline: int) -> None:
        """Give an operation and its past a deadline, unless they have an earlier one."""
        waiting = [last]
        while waiting:
            number = waiting.pop()
            if self._deadlines.get(number, deadline + 1) <= deadline:
                continue
            self._deadlines[number] = deadline
            if number >= 0 and self._history.seen.is_write(number):
                writes = self._writes.setdefault(self._history.get_key(number), [])
                heappush(writes, (-deadline, number))
            waiting += [edge.before for edge in self.order.list_edges_into(number)]

    def _pop_writes(self, key: Value, deadlines: range) -> list[int]:
        """Return the writes of a key that have some deadlines, and forget those that have later ones."""
        writes = self._writes.get(key, [])
        due = []
        while writes and -writes[0][0] >= deadlines.start:
            negated, write = heappop(writes)
            if -negated in deadlines and -negated == self._deadlines[write]:
                due.append(write)
        return due

    def _overwrite(self, rivals: Collection[int], read: int) -> None:
        """Put some writes that precede a read before the write that it saw."""
        source = self._history.seen.source[read]
        for rival in filter(self._is_inside, rivals):
            if source is None:
                self.before_initial = rival, read
            elif not self._is_inside(source):
                self.is_too_short = True
            elif rival != source:
                self.order.add([_put_before(rival, source, read)])
                self._advance(rival, self._deadlines[source])
