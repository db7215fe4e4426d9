"""Do messages that are alike arrive as one in a run? Where there was a copy of one, what is sent again may
join it (see `dsmc.frontend.lower.faults.copies`): then a run may have fewer arrivals than there would be.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Any, NamedTuple

from dsmc.backends.python.events import Envelope, Event, MessageEvent, Purged, Renumbered, Sent
from dsmc.frontend.lower.faults.merging import Conclusion, can_conclude
from dsmc.ir import types as t
from dsmc.ir.channels import MERGE_MARKS
from dsmc.ir.protocol import Program
from dsmc.ir.stmt import TAKES_MERGED
from dsmc.ir.system import System

#: The events that take a message from its place in a queue.
_MOVING = ("receive", "lose", "drop", "reorder")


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


def overtakes_merged(
    system: System, story: Iterable[tuple[Event, ...]], mark: str, *, must_arrive: bool = False
) -> bool:
    """Does a message arrive while an earlier one in its FIFO queue, merged by a `mark`, has not?

    If merged messages `must_arrive`, it also counts if one is left at the head of its queue.
    """
    ordered = find_queued_kinds(system)
    queues = defaultdict[tuple[Any, ...], _Queue](_Queue)
    is_merged = False
    for events in story:
        may_corrupt = any(event.kind == "lose" for event in events)
        for event in events:
            if isinstance(event, Purged):
                for link in [link for link in queues if event.covers(*link)]:
                    del queues[link]
            elif isinstance(event, MessageEvent) and event.name in ordered:
                queue = queues[event.link]
                if event.kind == "receive" and queue.is_overtaken_by(event.content):
                    return True
                queue.follow(event, is_merged=is_merged, may_corrupt=may_corrupt)
            is_merged = event.kind == mark
    return must_arrive and any(queue.begins_with_merged() for queue in queues.values())


class _Entry(NamedTuple):
    content: Any
    is_merged: bool = False


class _Queue:
    """The messages that a FIFO link would hold without merging, in the order of sending.

    An event does not say which of several equal messages it concerns, so the first one is assumed.
    """

    def __init__(self) -> None:
        self._entries: list[_Entry] = []
        #: A duplicate was taken for a merged message, which is right only if the order here is.
        self._relies_on_order = False

    def begins_with_merged(self) -> bool:
        return bool(self._entries) and self._entries[0].is_merged

    def is_overtaken_by(self, content: Any) -> bool:
        """Return whether the arrival of a message passes another that must arrive before it."""
        if _Entry(content) not in self._entries:
            return False
        ahead = self._entries[: self._entries.index(_Entry(content))]
        passed = [entry for entry in ahead if entry.content != content]
        return any(entry.is_merged or self._relies_on_order for entry in passed)

    def follow(self, event: MessageEvent, *, is_merged: bool, may_corrupt: bool) -> None:
        entry = _Entry(event.content)
        if event.kind == "send":
            self._entries.append(_Entry(event.content, is_merged))
        elif event.kind == "duplicate":
            # A copy that is corrupted at once may be at any place, so it stands for no other message.
            has_replaced = not may_corrupt and self._replace_merged(entry)
            if not has_replaced and entry in self._entries:
                self._entries.insert(self._entries.index(entry), entry)
        elif event.kind in _MOVING and entry in self._entries:
            self._entries.remove(entry)
            if event.kind == "reorder":
                self._entries.insert(0, entry)
            if not self._entries:
                self._relies_on_order = False

    def _replace_merged(self, copy: _Entry) -> bool:
        """Let a copy stand for a merged message, if no other message is between that and its original."""
        has_begun = False
        for place, entry in enumerate(self._entries):
            if entry.content == copy.content:
                has_begun = True
                if entry.is_merged:
                    self._entries[place] = copy
                    self._relies_on_order = True
                    return True
            elif has_begun:
                break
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
