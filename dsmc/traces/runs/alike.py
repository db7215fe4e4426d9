"""Do messages that are alike arrive as one in a run? Where there was a copy of one, what is sent again may
join it (see `dsmc.frontend.lower.faults.copies`): then a run may have fewer arrivals than there would be.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Any

from dsmc.backends.python.events import Envelope, Event, MessageEvent, Purged, Renumbered, Sent
from dsmc.frontend.lower.faults.merging import Conclusion, can_conclude
from dsmc.ir import types as t
from dsmc.ir.channels import MERGE_MARKS
from dsmc.ir.protocol import Program
from dsmc.ir.stmt import TAKES_MERGED
from dsmc.ir.system import System

_OF_MESSAGES = ("send", "duplicate", "receive", "lose", "drop", "reorder")


def is_real_run(
    program: Program, system: System, story: Sequence[tuple[Event, ...]], *, may_lose: bool
) -> bool:
    """Return whether the steps with these events are also possible if no messages are merged.

    Further copies may then be left in flight, so this says nothing about how the run ends. If the run
    `may_lose` messages in further steps, it can get rid of the copies that unlimited loss applies to.
    """
    marks = ("merge",) if may_lose else MERGE_MARKS
    kinds = {event.kind for event in chain.from_iterable(story)}
    if TAKES_MERGED in kinds:
        return False
    if kinds.isdisjoint(marks):
        return True
    if any(overtakes_merged(system, story, mark) for mark in marks):
        return False
    return can_conclude(Conclusion.ORDERLY_RUN, program, system)


def arrive_as_one(story: Iterable[tuple[Event, ...]], mark: str = "merge") -> bool:
    """Is a message that joined another one, by a `mark`, left without an arrival of its own?"""
    there = Counter[Envelope]()
    owed = Counter[Envelope]()
    joins = 0
    for event in chain.from_iterable(story):
        match event:
            case Event(kind=kind) if kind == mark:
                joins = 1
            case Sent(envelope=message):
                owed[message] += 1
                there[message] += 1 - joins
                joins = 0
            case MessageEvent(kind="duplicate", envelope=message):
                there[message] += 1
                owed[message] = max(owed[message], there[message])
            case Renumbered(envelope=old, new_envelope=new):
                owed[new] += owed.pop(old, 0)
                there[old] -= 1
                there[new] += 1 - joins
                joins = 0
            case MessageEvent(kind="drop", envelope=message):
                there[message] -= 1
                owed[message] -= 1
            case MessageEvent(kind="receive" | "lose", envelope=message):
                there[message] -= 1
                owed[message] -= 1
                if owed[message] > 0 >= there[message]:
                    return True
            case Purged():
                _forget(event, there, owed)
    return False


def overtakes_merged(system: System, story: Iterable[tuple[Event, ...]], mark: str) -> bool:
    """Does a message arrive while an earlier one in its FIFO queue, merged by a `mark`, has not?"""
    ordered = find_queued_kinds(system)
    # For each link, its messages in the order of sending, and whether each was merged.
    queues = defaultdict[tuple[Any, ...], list[tuple[Any, bool]]](list)
    is_merged = False
    for event in chain.from_iterable(story):
        if isinstance(event, Purged):
            for link in [link for link in queues if event.covers(*link)]:
                del queues[link]
        elif (
            isinstance(event, MessageEvent) and event.kind in _OF_MESSAGES and event.name in ordered
        ):
            queue = queues[event.link]
            message = event.content
            if event.kind == "send":
                queue.append((message, is_merged))
            elif event.kind == "duplicate":  # the copy stands for a merged message, if there is one
                if (message, True) in queue:
                    queue[queue.index((message, True))] = (message, False)
                elif (message, False) in queue:
                    queue.insert(queue.index((message, False)), (message, False))
            elif (message, False) in queue:
                place = queue.index((message, False))
                skipped = {other for other, merged in queue[:place] if merged} - {message}
                if event.kind == "receive" and skipped:
                    return True
                del queue[place]
                queue[:0] = [(message, False)] * (event.kind == "reorder")
        is_merged = event.kind == mark
    return False


def find_queued_kinds(system: System) -> frozenset[str]:
    """Return the kinds of message that travel in FIFO queues."""
    channels = (system.variable(name).type for name in system.channels)
    contents = (of for one in channels if isinstance(one, t.Map) for of in t.inside(one))
    return frozenset(k.name for of in contents if isinstance(of, t.Message) for k in of.kinds)


def goes_on_by_copies(round_: Iterable[tuple[Event, ...]]) -> bool:
    """Do more messages arrive on each way round than are sent there? For ever, that takes copies of them."""
    left = Counter[Envelope]()
    for event in MessageEvent.among(chain.from_iterable(round_)):
        if event.kind in ("send", "receive", "lose", "drop"):
            left[event.envelope] += 1 if event.kind == "send" else -1
        elif isinstance(event, Renumbered):
            left.update({event.envelope: -1, event.new_envelope: 1})
    return any(count < 0 for count in left.values())


def _forget(event: Purged, *counts: Counter[Envelope]) -> None:
    """Nothing is on its way to a node that is gone, or from one that disowns it."""
    for count in counts:
        for message in [one for one in count if event.covers(one.sender, one.receiver)]:
            del count[message]
