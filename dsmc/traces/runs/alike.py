"""Do messages that are alike arrive as one in a run? Where there was a copy of one, what is sent again may
join it (see `dsmc.frontend.lower.faults.copies`): then a run may have fewer arrivals than there would be.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from itertools import chain
from typing import Any, TypeAlias

from dsmc.backends.python.machine import Event
from dsmc.ir import types as t
from dsmc.ir.system import System

#: The types and values of its sender, its receiver and its content.
_Message: TypeAlias = tuple[tuple[Any, ...], tuple[Any, ...]]
_OF_MESSAGES = ("send", "duplicate", "receive", "lose", "drop", "reorder")


def arrive_as_one(story: Iterable[tuple[Event, ...]], mark: str = "merge") -> bool:
    """Is a message that joined another one, by a `mark`, left without an arrival of its own?"""
    there, owed = Counter[_Message](), Counter[_Message]()
    joins = 0
    for event in chain.from_iterable(story):
        message = (event.types, event.values)
        match event.kind:
            case kind if kind == mark:
                joins = 1
            case "send":
                owed[message] += 1
                there[message] += 1 - joins
                joins = 0
            case "duplicate":
                there[message] += 1
                owed[message] = max(owed[message], there[message])
            case "renumber":
                old, new = _split_renumbering(event)
                owed[new] += owed.pop(old, 0)
                there[old] -= 1
                there[new] += 1 - joins
                joins = 0
            case "drop":
                there[message] -= 1
                owed[message] -= 1
            case "receive" | "lose":
                there[message] -= 1
                owed[message] -= 1
                if owed[message] > 0 >= there[message]:
                    return True
            case "forget" | "disown":
                _forget(event, there, owed)
    return False


def overtakes_merged(system: System, story: Iterable[tuple[Event, ...]], mark: str) -> bool:
    """Does a message arrive while an earlier one in its FIFO queue, merged by a `mark`, has not?"""
    ordered = _find_queued_kinds(system)
    # For each link, its messages in the order of sending, and whether each was merged.
    queues = defaultdict[tuple[Any, ...], list[tuple[Any, bool]]](list)
    is_merged = False
    for event in chain.from_iterable(story):
        if event.kind in ("forget", "disown"):
            for link in [
                link for link in queues if link[event.kind == "forget"] == event.values[0]
            ]:
                del queues[link]
        elif event.kind in _OF_MESSAGES and _get_kind(event) in ordered:
            queue, message = queues[event.values[:2]], event.values[2]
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


def _find_queued_kinds(system: System) -> frozenset[str]:
    channels = (system.variable(name).type for name in system.channels)
    contents = (of for one in channels if isinstance(one, t.Map) for of in t.inside(one))
    return frozenset(k.name for of in contents if isinstance(of, t.Message) for k in of.kinds)


def _get_kind(event: Event) -> str:
    of = event.types[2]
    assert isinstance(of, t.Message)
    return str(of.kinds[event.values[2][0]].name)


def goes_on_by_copies(round_: Iterable[tuple[Event, ...]]) -> bool:
    """Do more messages arrive on each way round than are sent there? For ever, that takes copies of them."""
    left = Counter[_Message]()
    for event in chain.from_iterable(round_):
        if event.kind in ("send", "receive", "lose", "drop"):
            left[event.types, event.values] += 1 if event.kind == "send" else -1
        elif event.kind == "renumber":
            old, new = _split_renumbering(event)
            left.update({old: -1, new: 1})
    return any(count < 0 for count in left.values())


def _split_renumbering(event: Event) -> tuple[_Message, _Message]:
    """Return the message before and after it gets another number."""
    sender, receiver, old, new = event.values
    return (event.types[:3], (sender, receiver, old)), (event.types[:3], (sender, receiver, new))


def _forget(event: Event, *counts: Counter[_Message]) -> None:
    """Nothing is on its way to a node that is gone, or from one that disowns it."""
    end = 0 if event.kind == "disown" else 1
    for count in counts:
        for message in [one for one in count if one[1][end] == event.values[0]]:
            del count[message]
