"""Which write each read of a history saw: its value tells it where no value is written twice."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import NamedTuple

from dsmc.base.frozen import Frozen
from dsmc.histories import words
from dsmc.histories.consistency.sessions import Lane, lanes
from dsmc.histories.model import Operation, Operations, Status, Value
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Undecided, Violated

Sources = Mapping[int, tuple[Operation | None, ...]]


class Seen(Frozen):
    """A history of reads and writes, numbered in the order of their invocations.

    `source` gives for each read of which it is known the write that it saw, or None for the value at
    the beginning;
    `lanes` the numbers in the order of each session, and `aside` what follows what as the only one
    (writes that nobody answered, where somebody read what they wrote).
    """

    operations: tuple[Operation, ...]
    source: Mapping[int, int | None]
    lanes: tuple[tuple[int, ...], ...]
    aside: tuple[tuple[int, int], ...]

    def is_write(self, number: int) -> bool:
        """Does the operation write?"""
        return self.operations[number].f == "write"


class Candidates(NamedTuple):
    """The writes of the value that a read returned, in their order, and whether that is the initial value."""

    read: Operation
    writes: Sequence[Operation]
    is_initial: bool

    def count_sources(self) -> int:
        """Return how many sources the read may have."""
        return len(self.writes) + self.is_initial

    def iterate_sources(self) -> Iterator[Operation | None]:
        """Yield the last write that began before the read ended, those before it, None, and the rest."""
        begun = bisect_right(self.writes, self.read.deadline, key=lambda write: write.invoked)
        for place in reversed(range(begun)):
            yield self.writes[place]
        if self.is_initial:
            yield None
        for place in range(begun, len(self.writes)):
            yield self.writes[place]


class Readings(Frozen):
    """For each read the writes that it may have seen."""

    lanes: tuple[Lane, ...]
    candidates: tuple[Candidates, ...]

    @property
    def are_told(self) -> bool:
        """Is it known which write each read saw?"""
        return all(found.count_sources() == 1 for found in self.candidates)

    def list_sources(self, most: int | None = None) -> Sources:
        """Return the `most` likeliest sources of each read, or all."""
        return {
            found.read.id: tuple(islice(found.iterate_sources(), most)) for found in self.candidates
        }

    def seen(self, sources: Sources) -> Seen:
        """The history as far as only one write is left for a read; what others saw is not known."""
        known = {read: found[0] for read, found in sources.items() if len(found) == 1}
        return _numbered(self.lanes, known)


def is_of_registers(history: Operations, spec: Specification) -> bool:
    """Return whether a history has only reads and writes of registers, as the causal models need."""
    return not _name_other_operation(history, spec)


def _name_other_operation(history: Operations, spec: Specification) -> str:
    strange = next((o for o in history.operations if o.f not in ("read", "write")), None)
    if strange is not None:
        return f"#{strange.id} is {words.a(strange.f)}"
    return (
        "" if spec.name in ("register", "cas_register") else f"the object is {words.a(spec.name)}"
    )


def readings(history: Operations, spec: Specification) -> Readings | Violated | Undecided:
    """Who may have seen what. A read of what nobody wrote breaks every guarantee."""
    if what := _name_other_operation(history, spec):
        return Undecided(f"this check supports only register reads and writes, but {what}")
    writes: dict[tuple[Value, Value], list[Operation]] = {}
    for one in history.operations:
        if one.f == "write" and one.status is not Status.FAIL:
            writes.setdefault((one.object, one.arg), []).append(one)
    candidates = []
    for one in history.operations:
        if one.f == "read" and one.status is Status.OK:
            alike = writes.get((one.object, one.result), [])
            candidates.append(Candidates(one, alike, is_initial=one.result == spec.initial))
            if not candidates[-1].count_sources():
                return _thin_air(history, one)
    return Readings(lanes(history.operations), tuple(candidates))


def _thin_air(history: Operations, one: Operation) -> Violated:
    asked = ("write", one.object, one.result)
    failed = (o.id for o in history.operations if (o.f, o.object, o.arg) == asked)
    number = next(failed, None)
    said = "which was never written" if number is None else f"but its write #{number} failed"
    return Violated("ThinAirRead", (f"{words.named(one)} saw {words.value(one.result)}, {said}.",),
                    (), (one.id,) if number is None else (number, one.id))  # fmt: skip


def _numbered(found: Iterable[Lane], seen: Mapping[int, Operation | None]) -> Seen:
    """What counts: all that was answered, and of the rest what somebody saw."""
    used = {source.id for source in seen.values() if source is not None}
    kept = [
        lane
        for lane in found
        if lane.operations[0].status is Status.OK or lane.operations[0].id in used
    ]
    unsorted = (o for lane in kept for o in lane.operations)
    operations = tuple(sorted(unsorted, key=lambda o: o.invoked))
    numbers = {o.id: number for number, o in enumerate(operations)}
    return Seen(
        operations,
        {numbers[id]: None if s is None else numbers[s.id] for id, s in seen.items()},
        tuple(tuple(numbers[o.id] for o in lane.operations) for lane in kept),
        tuple((numbers[n.after.id], numbers[n.operations[0].id]) for n in kept if n.after),
    )
