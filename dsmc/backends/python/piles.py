"""Decides whether messages with a delay bound pile up for ever.

More such messages can disable a tick, so a run need not repeat just because it ends with more of them.
It does repeat if the added messages change no guard. Guards ask only whether a bag has a message, which
message heads a queue, and whether a queue has one that is due.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import takewhile
from typing import Any, Protocol

from dsmc.backends.python.events import MessageEvent, Purged
from dsmc.ir import types as t
from dsmc.ir.faults import DRIFT
from dsmc.ir.names import DUE
from dsmc.ir.system import Action, Construct, System

#: The events that take one message from its place.
_TAKING = ("receive", "lose", "reorder")


def has_delays(system: System) -> bool:
    """Return whether some message has a delay bound."""
    messages = (_find_message_type(system.variable(name).type) for name in system.channels)
    return any(_has_bound(of, case) for of in messages for case in range(len(t.cases(of))))


def _find_message_type(channel: t.Type) -> t.Record | t.Message:
    while isinstance(channel, t.Map):
        channel = channel.value
    assert isinstance(channel, t.Bag | t.Seq)
    assert isinstance(channel.of, t.Record | t.Message)
    return channel.of


def _has_bound(message: t.Record | t.Message, case: int) -> bool:
    _, fields = t.cases(message)[case]
    names = [name for name, _ in fields]
    return names[-1:] == [DUE]


class _Step(Protocol):
    """What a loop needs of a step of the machine."""

    @property
    def action(self) -> Action: ...

    @property
    def events(self) -> Sequence[Any]: ...


class Loop:
    """Steps after which the state differs only in its channels.

    If `enough` is not 0, the system merges the copies of a message beyond that number.
    """

    def __init__(self, steps: Sequence[_Step], channel: t.Type, enough: int) -> None:
        self._events = [event for step in steps for event in step.events]
        origins = (step.action.origin for step in steps)
        self._passes_time = any(o.construct is Construct.TICK or o.fault == DRIFT for o in origins)
        self._message = _find_message_type(channel)
        self._enough = enough

    def repeats(self, contents: Sequence[Any]) -> bool:
        """Return whether the steps can run again, given the channel's plain value in each state."""
        if isinstance(self._message, t.Record):
            return self._repeats_in_bag(contents)
        for sender, (row, later_row) in enumerate(zip(contents[0], contents[-1], strict=True)):
            for receiver, (old, new) in enumerate(zip(row, later_row, strict=True)):
                if old != new and (self._takes(sender, receiver) or not self._extends(old, new)):
                    return False
        return True

    def _repeats_in_bag(self, bags: Sequence[Any]) -> bool:
        """Does the bag gain only copies of messages that it always has, and that do not age?"""
        before = Counter(bags[0])
        after = Counter(bags[-1])
        if before - after:
            return False
        for message in after - before:
            is_always_there = all(message in bag for bag in bags)
            if before[message] < self._enough or self._ages(message) or not is_always_there:
                return False
        return True

    def _takes(self, sender: int, receiver: int) -> bool:
        """Does a step take a message from the queue between two nodes?"""
        assert isinstance(self._message, t.Message)
        kinds = {kind.name for kind in self._message.kinds}
        for purge in Purged.among(self._events):
            if purge.ordinal in (sender, receiver):
                return True
        for event in MessageEvent.among(self._events):
            if event.kind in _TAKING and event.link == (sender, receiver) and event.name in kinds:
                return True
        return False

    def _extends(self, old: Any, new: Any) -> bool:
        """Does a queue only gain messages behind its head, and ahead of those that still age?"""
        settled = tuple(takewhile(lambda message: not self._ages(message), old))
        ageing = old[len(settled) :]
        added = new[len(settled) : len(new) - len(ageing)]
        if not (settled and added) or new != (*settled, *added, *ageing):
            return False

        gains_due_message = 0 in map(self._read_delay, added)
        if gains_due_message and 0 not in map(self._read_delay, settled):
            return False  # that would disable the tick
        would_merge = self._enough > 0 and len(set(added)) == 1
        return not (would_merge or any(map(self._ages, added)))

    def _ages(self, message: Any) -> bool:
        return self._passes_time and bool(self._read_delay(message))

    def _read_delay(self, message: Any) -> int | None:
        """Return the remaining delay of a message, or None if it has no bound."""
        if not _has_bound(self._message, message[0]):
            return None
        is_bounded, *ticks = message[-1]
        return int(ticks[0]) if is_bounded else None
