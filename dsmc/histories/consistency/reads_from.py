"""Which write each read of a history saw: its value tells it where no value is written twice."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from dsmc.base.frozen import Frozen
from dsmc.histories import words
from dsmc.histories.consistency.sessions import Lane, lanes
from dsmc.histories.model import Operation, Operations, Status, Value
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Undecided, Violated

Sources = Mapping[int, tuple[Operation | None, ...]]


class Seen(Frozen):
    """A history of reads and writes, numbered through.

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


class Readings(Frozen):
    """For each read the writes that it may have seen, the likeliest first."""

    lanes: tuple[Lane, ...]
    sources: Sources

    @property
    def are_told(self) -> bool:
        """Is it known which write each read saw?"""
        return all(len(found) == 1 for found in self.sources.values())

    def seen(self, sources: Sources) -> Seen:
        """The history as far as only one write is left for a read; what others saw is not known."""
        known = {read: found[0] for read, found in sources.items() if len(found) == 1}
        return _numbered(self.lanes, known)


def readings(history: Operations, spec: Specification) -> Readings | Violated | Undecided:
    """Who may have seen what. A read of what nobody wrote breaks every guarantee."""
    strange = next((o for o in history.operations if o.f not in ("read", "write")), None)
    if strange is not None or spec.name not in ("register", "cas_register"):
        what = (
            f"#{strange.id} is {words.a(strange.f)}"
            if strange
            else f"the object is {words.a(spec.name)}"
        )
        return Undecided(f"this check supports only register reads and writes, but {what}")
    writes: dict[tuple[Value, Value], list[Operation]] = {}
    for one in history.operations:
        if one.f == "write" and one.status is not Status.FAIL:
            writes.setdefault((one.object, one.arg), []).append(one)
    sources = {}
    for one in history.operations:
        if one.f == "read" and one.status is Status.OK:
            alike = writes.get((one.object, one.result), [])
            sources[one.id] = _likeliest_first(one, alike, may_be_first=one.result == spec.initial)
            if not sources[one.id]:
                return _thin_air(history, one)
    return Readings(lanes(history.operations), sources)


def _likeliest_first(
    read: Operation, alike: Sequence[Operation], *, may_be_first: bool
) -> tuple[Operation | None, ...]:
    """The last write that began before the read ended, those before it, the beginning, then the others."""
    assert read.returned is not None
    before = [one for one in alike if one.invoked <= read.returned]
    after = [one for one in alike if one.invoked > read.returned]
    return (*reversed(before), *([None] * may_be_first), *after)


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
    operations = tuple(o for lane in kept for o in lane.operations)
    numbers = {o.id: number for number, o in enumerate(operations)}
    return Seen(
        operations,
        {numbers[id]: None if s is None else numbers[s.id] for id, s in seen.items()},
        tuple(tuple(numbers[o.id] for o in lane.operations) for lane in kept),
        tuple((numbers[n.after.id], numbers[n.operations[0].id]) for n in kept if n.after),
    )
