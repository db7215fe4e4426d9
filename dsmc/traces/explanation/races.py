"""Finds two conflicting steps whose other order averts a violation."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from itertools import product, takewhile
from typing import NamedTuple

from dsmc.reduce.symmetry.detect import are_mirror_images
from dsmc.traces.explanation.absences import add_delivery
from dsmc.traces.explanation.conflicts import Conflict, Footprints
from dsmc.traces.explanation.moves import follow_moved_step
from dsmc.traces.explanation.replays import Outcome, Replays
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.components import list_failures
from dsmc.traces.record.data import Step, Thread, TraceData
from dsmc.traces.record.findings import Absence, Failure, Obstacle, Race, TurningPoint
from dsmc.traces.record.locations import describe_value, locate
from dsmc.traces.record.phrases import list_terms

#: The steps of a race are at most so far apart.
_REACH = 60


class _Pair(NamedTuple):
    """Two conflicting steps, and the step `since` which the late one has been enabled."""

    early: Step
    late: Step
    since: int

    @property
    def is_overdue(self) -> bool:
        return self.since < self.early.number


class _Swap(NamedTuple):
    """A run with the `moved` steps of a pair first, and the conflict that can explain why that helps."""

    pair: _Pair
    moved: list[int]
    conflict: Conflict
    outcome: Outcome


def find_race(trace: TraceData, replays: Replays) -> Race | None:
    """Return the race of a run, or the earliest stale read that leads to it."""
    search = _Search(trace, replays)
    race = search.find_first()
    with suppress(Spent):
        race = search.find_stale_read(race) if race else search.find_torn_read()
    if race and race.late_reads:
        _add_late_message(trace, replays, race)
    return race


def _add_late_message(trace: TraceData, replays: Replays, race: Race) -> None:
    """If a message loses a race, add to the graph the write that it makes in the other order."""
    late = trace.steps[race.late]
    if not late.received or late.lane is None:
        return
    *leading, receipt = race.alternative.steps[: len(race.leading) + 1]
    before = leading[-1].target if leading else race.alternative.first
    absence = Absence(Obstacle.LATE, late.number, late.lane, message=late.received[0])
    add_delivery(trace, absence, receipt, replays.decode(before), replays.decode(receipt.target))


def has_faults(trace: TraceData) -> bool:
    """A declared fault is the likelier cause, and a search tests whether it is needed."""
    return any(step.fault for step in trace.steps)


def is_same_thread(one: Step, other: Step) -> bool:
    """Do both steps belong to one thread of one node?"""
    return one.thread is not None and (one.lane, one.thread) == (other.lane, other.thread)


def list_leading(trace: TraceData, replays: Replays, number: int, start: int) -> list[int]:
    """Return a step, after those from `start` on that lead to it through threads and messages."""
    found: list[int] = []
    needed = {number}
    threads = set[tuple[int | None, Thread | None]]()
    for step in reversed(trace.steps[start : number + 1]):
        if step.number in needed or (step.thread and (step.lane, step.thread) in threads):
            found.append(step.number)
            needed.update(trace.message(n).sent for n in step.received)
            threads.add((step.lane, step.thread))
            if replays.is_livelock and not (step.received or step.thread):
                # A slow answer is often sent by a timeout, which the request has enabled.
                needed.add(replays.find_enabling(step.number, step.number - 1))
    return found[::-1]


def _reorders_operations(trace: TraceData, moved: list[int], start: int) -> bool:
    """Would moving some steps before step `start` begin an operation before one that preceded it ends?

    That only gives a guarantee another history to judge. It would excuse any stale read.
    """
    if trace.diagnosis is None:
        return False
    last_begun = max((bar.begun for bar in trace.operations if bar.begun in moved), default=start)
    passed = set(range(start, last_begun)).difference(moved)
    return any(bar.ended in passed for bar in trace.operations)


def _rank(pair: _Pair) -> tuple[int, int]:
    return pair.since - pair.late.number, pair.late.number - pair.early.number


class _Search:
    def __init__(self, trace: TraceData, replays: Replays) -> None:
        self._trace, self._replays, self._prints = trace, replays, Footprints(trace)
        self._triggers = {one.step for one in trace.findings if isinstance(one, Failure)}
        self._list_leading = partial(list_leading, trace, replays)
        self._all_pairs = list(self._list_pairs())
        self._pairs = self._all_pairs
        for n in (one.step for one in trace.findings if isinstance(one, TurningPoint)):
            # A race is settled at the decisive step.
            self._pairs = [p for p in self._pairs if p.early.number <= n <= p.late.number]
        if replays.is_livelock:
            self._pairs = list(filter(self._is_late_in_cycle, self._pairs))
        if trace.missed:
            self._pairs = list(filter(self._is_late_overwrite, self._pairs))

    def _is_late_in_cycle(self, pair: _Pair) -> bool:
        """Does a step of a cycle skip a write that the goal needs, because of what an earlier one wrote?"""
        assert self._trace.execution is not None
        if not self._replays.may_change(pair.early.number):
            return False
        read = self._trace.execution.get_graph().list_preventing_reads(pair.late.number)
        written = self._prints.writes[pair.early.number]
        return any(source.overlaps(target) for source in read for target in written)

    def _is_late_overwrite(self, pair: _Pair) -> bool:
        """Does a message overwrite what a newer one of its kind and sender has written?"""
        if not (pair.early.received and pair.late.received):
            return False
        new, old = (self._trace.message(step.received[0]) for step in (pair.early, pair.late))
        conflicts = self._prints.list_conflicts(pair.early.number, pair.late.number)
        overwrites = any(not (one.early_reads or one.late_reads) for one in conflicts)
        return (
            overwrites and old.sent < new.sent and (old.kind, old.sender) == (new.kind, new.sender)
        )

    def find_first(self) -> Race | None:
        """Most exchanges merely derail a run. One counts if all other steps still follow, or else if
        the late step was enabled all along since before the early one. The longest wait is preferred.
        Last comes a check that is stale by the time of its write. A livelock is meant to be derailed.
        """
        overdue, checks = [], []
        for pair in sorted(self._pairs, key=_rank):
            if swap := self._swap(pair):
                is_plain = not swap.outcome.skipped or self._replays.is_livelock
                if is_plain and (race := self._confirm(swap)):
                    return race
                if swap.outcome.skipped and pair.is_overdue and not has_faults(self._trace):
                    overdue.append(swap)
                elif swap.outcome.skipped and self._is_check_then_write(swap):
                    checks.append(swap)
        checks.sort(key=lambda swap: swap.pair.late.number)
        return next(filter(None, map(self._confirm, [*overdue, *checks])), None)

    def _is_check_then_write(self, swap: _Swap) -> bool:
        """Does the early read lead to a write, by its thread or to that variable, which is then skipped?"""
        early, variable = swap.pair.early, swap.conflict.location.variable
        if not swap.conflict.early_reads or (has_faults(self._trace) and not early.thread):
            return False
        for n in (n for n in swap.outcome.skipped if n > swap.pair.late.number):
            writes = any(early.thread or one.variable == variable for one in self._prints.writes[n])
            if writes and early.number in self._list_leading(n, early.number):
                return True
        return False

    def find_stale_read(self, effect: Race) -> Race:
        """Return the earliest stale read that leads to a race, or that the race writes back; or else
        that race.
        """
        leading = {*self._list_leading(effect.step, 1), *self._list_leading(effect.late, 1)}
        for pair in sorted(self._pairs, key=lambda p: p.early.number):
            early, late = pair.early.number, pair.late.number
            leads = {early, late} <= leading and late < effect.step and pair.is_overdue
            if not (leads or self._is_written_back(pair, effect)):
                continue
            only_reads = all(one.early_reads for one in self._prints.list_conflicts(early, late))
            if only_reads and (swap := self._swap(pair)) and (race := self._confirm(swap)):
                return race
        return effect

    def find_torn_read(self) -> Race | None:
        """Return a race in which a thread combines an old value with a new one.

        Unlike other races, it may lie before the decisive step: often only a later fault exposes it.
        """
        if self._trace.missed or self._replays.is_livelock:
            return None
        for pair in self._all_pairs:
            torn = self._list_torn_reads(pair)
            swap = self._swap(pair, torn) if torn else None
            if swap and not swap.outcome.skipped and (race := self._confirm(swap)):
                return race
        return None

    def _list_torn_reads(self, pair: _Pair) -> list[Conflict]:
        """Return what the late step reads from the early one, if its thread has read another variable
        before the early step's thread changed that too.
        """
        conflicts = self._prints.list_conflicts(pair.early.number, pair.late.number)
        new = [conflict for conflict in conflicts if conflict.late_reads]
        if not new or pair.early.lane != pair.late.lane:
            return []
        old = set()
        for reader, writer in product(self._list_so_far(pair.late), self._list_so_far(pair.early)):
            if reader < writer:
                conflicts = self._prints.list_conflicts(reader, writer)
                old |= {one.location.variable for one in conflicts if one.early_reads}
        return [conflict for conflict in new if old - {conflict.location.variable}]

    def _list_so_far(self, last: Step) -> Iterator[int]:
        """Yield a step, and the recent ones of its thread since that was started."""
        for step in reversed(self._trace.steps[max(1, last.number - _REACH) : last.number + 1]):
            if step.number == last.number or is_same_thread(step, last):
                yield step.number
                if step.starts_thread:
                    return

    def _is_written_back(self, pair: _Pair, effect: Race) -> bool:
        """Does the late step of a race overwrite what changed after its own thread had used it?"""
        writer = self._trace.steps[effect.late]
        if effect.late_reads or not is_same_thread(pair.early, writer):
            return False
        conflicts = self._prints.list_conflicts(pair.early.number, pair.late.number)
        is_same_place = any(effect.location.overlaps(one.location) for one in conflicts)
        return is_same_place and pair.early.number < effect.step and pair.late.number < effect.late

    def _list_pairs(self) -> Iterator[_Pair]:
        """The steps are not of one thread, and no fault lies between them. A step that a node takes of
        its own accord is late only if the node had prepared it in time. A client's new call is never late.
        """
        trace, failures = self._trace, list_failures(self._trace)
        steps = trace.explained[1:] if self._prints.reads else ()
        for place, late in enumerate(steps):
            if late.lane is None or late.silent or late.fault or late.number in failures:
                continue
            window, rivals = steps[max(0, place - _REACH) : place], []
            for early in takewhile(lambda step: not step.fault, reversed(window)):
                is_other = early.lane is not None and not is_same_thread(early, late)
                conflicts = self._prints.list_conflicts(early.number, late.number)
                if is_other and not early.silent and any(conflicts):
                    rivals.append(early)
            since = self._find_readiness(late) if rivals else 0
            is_receipt = any(trace.message(n).sent < late.number for n in late.received)
            is_voluntary = not is_receipt and (late.thread is None or late.starts_thread)
            is_request = any(bar.begun == late.number for bar in trace.operations)
            is_prepared = trace.steps[since].lane == late.lane and not is_request
            for early in rivals:
                if not is_voluntary or (since < early.number and is_prepared):
                    yield _Pair(early, late, since)

    def _find_readiness(self, step: Step) -> int:
        """Return the step since which another one has been enabled, but for its thread's bookkeeping."""
        while True:
            earlier = self._trace.steps[self._replays.find_enabling(step.number, step.number - 1)]
            if not (earlier.silent and is_same_thread(earlier, step)):
                return earlier.number
            step = earlier

    def _swap(self, pair: _Pair, suspected: list[Conflict] | None = None) -> _Swap | None:
        """Replay the run with the late step, and those that lead to it, before the early one.

        They must stay the same operations, and the late one must still use the place of the conflict.
        Two equal steps have no other order, and neither have those of interchangeable nodes.
        """
        trace, replays, start = self._trace, self._replays, pair.early.number
        moved = self._list_leading(pair.late.number, start)
        if start in moved or not replays.is_enabled(moved[0], start):
            return None
        if _reorders_operations(trace, moved, start):
            return None
        if not self._triggers.isdisjoint(moved):
            return None  # that a failure should have come sooner explains nothing
        assert trace.execution is not None
        if trace.execution.steps[moved[0] - 1].key == trace.execution.steps[start - 1].key:
            return None
        reads = all(c.early_reads for c in self._prints.list_conflicts(start, pair.late.number))
        if reads and moved[1:] and not (pair.early.thread or pair.early.sent):
            return None  # it acts at once on what it reads, before the late step is even on its way
        rest = (n for n in range(start, trace.length + 1) if n not in moved)
        outcome = replays.run(start, moved, rest)
        if outcome is None or not outcome.is_harmless:
            return None
        system, end = trace.execution.system, pair.late.number
        for state in outcome.paths[0].list_states()[end - start + 1 :][:1]:
            if are_mirror_images(system, replays.decode(state), trace.states[end]):
                return None
        step = follow_moved_step(trace, replays, moved, outcome.paths[0])
        written = {one.variable for one in self._prints.writes[start]}
        conflicts = suspected or self._list_explaining(pair, moved)
        conflicts = [one for one in conflicts if step and step.has_conflict(one, written)]
        conflict = self._choose_conflict(pair, conflicts)
        return conflict and _Swap(pair, moved, conflict, outcome)

    def _confirm(self, swap: _Swap) -> Race | None:
        """Return the race if the exchanged run goes on without the violation."""
        if (alternative := self._replays.finish(swap.outcome)) is None:
            return None
        early, late, conflict = swap.pair.early.number, swap.pair.late.number, swap.conflict
        reader = early if conflict.early_reads else late if conflict.late_reads else None
        is_snapshot = reader is not None and self._prints.is_snapshot(reader, conflict.location)
        return Race(early, late, *conflict, is_snapshot, tuple(swap.moved[:-1]), alternative)

    def _list_explaining(self, pair: _Pair, moved: list[int]) -> list[Conflict]:
        """Return the conflicts that can explain why the other order helps.

        Either the late step then changes the place, or it finds there a reason to do nothing. The latter
        is no race with a node's own action, such as an expiry, that a fault has brought about. If the
        steps that move along have conflicts too, the cause may lie there.
        """
        early, start = pair.early, pair.early.number
        conflicts = list(self._prints.list_conflicts(start, pair.late.number))
        if self._replays.is_livelock:
            return [conflict for conflict in conflicts if conflict.late_reads]
        changed = [locate(c.place) for c in self._replays.list_changes(start, moved) if c.place]
        found = [c for c in conflicts if any(map(c.location.overlaps, changed))]
        is_forced = has_faults(self._trace) and not (early.received or early.thread)
        if not (found or is_forced or all(c.late_reads for c in conflicts)):
            found = [c for c in conflicts if c.late_reads] or conflicts
        others = set()
        for n in moved[:-1]:
            for passed in set(range(start, n)).difference(moved):
                others |= {c.location.variable for c in self._prints.list_conflicts(passed, n)}
        return [c for c in found if not others or c.location.variable in others]

    def _choose_conflict(self, pair: _Pair, conflicts: list[Conflict]) -> Conflict | None:
        """Prefer a row that the early step's operation names, then a stale read, then a variable of the
        property. A read is not stale if the late step writes the value that it saw.
        """
        trace, named = self._trace, {str(term) for term in list_terms(pair.early.title)}
        watched = {one.place.variable for one in trace.relevant if one.place}

        def rank(conflict: Conflict) -> tuple[bool, ...]:
            place = describe_value(trace, conflict.location, 0).place
            keys = place.keys if place and pair.early.operations else ()
            is_other_row = any(str(key) not in named for key in keys)
            ends = (pair.early.number - 1, pair.late.number)
            seen, written = (describe_value(trace, conflict.location, n).now for n in ends)
            is_harmless = conflict.early_reads and seen == written
            is_unwatched = conflict.location.variable not in watched
            return is_other_row, is_harmless, not conflict.early_reads, is_unwatched

        return min(conflicts, key=rank, default=None)
