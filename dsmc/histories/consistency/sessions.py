"""Sessions of a history: what one client asked, in its order."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.frozen import Frozen, replace
from dsmc.histories.model import Operation, Operations, Status, Value


class Lane(Frozen):
    """Operations that follow each other. The first follows `after`, if there is one."""

    session: Value
    operations: tuple[Operation, ...]
    after: Operation | None = None


def lanes(operations: Iterable[Operation]) -> tuple[Lane, ...]:
    """The sessions' operations, without those that did not happen.

    What nobody answered may happen later than what the session went on with: it gets a lane of its
    own, which leaves the session's where it was asked.
    """
    own: dict[Value, list[Operation]] = {}
    aside = []
    for one in sorted(operations, key=lambda o: o.invoked):
        lane = own.setdefault(one.session, [])
        if one.status is Status.OK:
            lane.append(one)
        elif one.status is Status.INFO:
            aside.append(Lane(one.session, (one,), lane[-1] if lane else None))
    return (*(Lane(session, tuple(ops)) for session, ops in own.items() if ops), *aside)


def are_in_turn(history: Operations) -> bool:
    """Has each operation ended before its session goes on? Equal times do not tell."""
    return not _cut(_live(history))


def in_turn(history: Operations) -> Operations:
    """The same operations, where one ends at the latest when its session goes on.

    So real time keeps the order of the sessions, and an order that respects it respects the one that
    was recorded.
    """
    live = _live(history)
    begins = {one.id: (one.invoked, place, 1) for place, one in enumerate(live)}
    ends = {one.id: (one.returned, len(live), 0) for one in live if one.returned is not None}
    ends |= _cut(live)
    moments = sorted({*begins.values(), *ends.values()})
    ranks = {moment: rank for rank, moment in enumerate(moments)}
    return Operations(tuple(
        replace(one, invoked=ranks[begins[one.id]],
                returned=ranks[ends[one.id]] if one.id in ends else None)
        for one in live
    ))  # fmt: skip


def _live(history: Operations) -> list[Operation]:
    happened = (one for one in history.operations if one.status is not Status.FAIL)
    return sorted(happened, key=lambda o: o.invoked)


def _cut(live: Iterable[Operation]) -> dict[int, tuple[int, int, int]]:
    """The operations that had not ended when their session went on; the moment just before that."""
    found: dict[int, tuple[int, int, int]] = {}
    last: dict[Value, Operation] = {}
    for place, one in enumerate(live):
        before = last.get(one.session)
        if before is not None and before.returned is not None and before.returned >= one.invoked:
            found.setdefault(before.id, (one.invoked, place, 0))
        if one.returned is not None:
            last[one.session] = one
    return found
