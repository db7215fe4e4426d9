"""Picks the few messages that show a violation of an order, in a single pass over a broadcast.

Example: of a million deliveries, one node has m7 before m5, which the same node sent earlier. The result
is {m5, m7}. The observer then judges and explains the events of these two messages.

The observer defines the guarantees. These functions must find a violation exactly if it would.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterable, Sequence
from itertools import combinations

from dsmc.base.limits import poll, polled
from dsmc.histories.events.model import Event
from dsmc.histories.model import Value


def find_disorder(guarantee: str, events: Sequence[Event], *, is_global: bool) -> set[Value]:
    """Return messages whose events violate a guarantee of order, or nothing if it holds."""
    if guarantee == "fifo_order":
        return _Causes(("send",)).find_overtaking(events)
    if guarantee == "causal_order":
        return _Causes(("send", "deliver")).find_overtaking(events)

    logs: dict[Value, list[Value]] = {}
    for event in polled(events):
        if event.method == "deliver":
            logs.setdefault(event.node, []).append(event.value)
    if guarantee == "uniform_total_order":
        messages = _find_gap(logs, events)
    else:
        messages = _find_disagreement(logs.values())
    if is_global and not messages:
        return _find_cycle(logs.values())
    return messages


class _Causes:
    """Checks that each node delivers a message only after those that its sender had seen.

    A sender's `past` lists the messages of its events with the given methods, so the causes of a message
    are a prefix of it. Each receiver moves along that list once.
    """

    def __init__(self, methods: Collection[str]) -> None:
        self._methods = methods
        self._past: dict[Value, list[Value]] = {}
        #: For each message, its `send` and the length that its sender's past had then.
        self._sends: dict[Value, tuple[Event, int]] = {}
        self._delivered: dict[Value, set[Value]] = {}
        #: For a receiver and a sender, how much of the sender's past the receiver is known to have.
        self._checked: dict[tuple[Value, Value], int] = {}

    def find_overtaking(self, events: Iterable[Event]) -> set[Value]:
        """Return the chain from the first message that is delivered too early to a missing cause."""
        for event in polled(events):
            past = self._past.setdefault(event.node, [])
            if event.method == "send":
                self._sends[event.value] = (event, len(past))
            else:
                self._delivered.setdefault(event.node, set()).add(event.value)
                if event.value in self._sends and (chain := self._check(event.node, event.value)):
                    return chain
            if event.method in self._methods:
                past.append(event.value)
        return set()

    def _check(self, receiver: Value, message: Value) -> set[Value]:
        """A cause that was sent to other nodes need not be delivered, but its own causes must."""
        delivered = self._delivered[receiver]
        chain = [message]
        while chain:
            send, length = self._sends[chain[-1]]
            position = self._checked.get((receiver, send.node), 0)
            if position >= length:
                chain.pop()
                continue
            self._checked[receiver, send.node] = position + 1
            cause = self._past[send.node][position]
            if cause in self._sends and _excludes(self._sends[cause][0], receiver):
                chain.append(cause)
            elif cause not in delivered:
                return {*chain, cause}
        return set()


def _excludes(send: Event, node: Value) -> bool:
    return send.destinations is not None and node not in send.destinations


def _find_mismatch(ours: Iterable[Value], theirs: Iterable[Value]) -> set[Value]:
    """Return the two messages at the first position at which two sequences differ."""
    poll()
    for our, their in zip(ours, theirs, strict=False):
        if our != their:
            return {our, their}
    return set()


def _find_disagreement(logs: Iterable[Sequence[Value]]) -> set[Value]:
    """Return two messages that two nodes first deliver in opposite orders."""
    distinct = dict.fromkeys(map(tuple, logs))
    for ours, theirs in combinations(map(dict.fromkeys, distinct), 2):
        our_shared = (message for message in ours if message in theirs)
        their_shared = (message for message in theirs if message in ours)
        if messages := _find_mismatch(our_shared, their_shared):
            return messages
    return set()


def _find_gap(logs: dict[Value, list[Value]], events: Iterable[Event]) -> set[Value]:
    """Return two messages that two nodes deliver at the same position among those that concern both."""
    addressed = {event.value: event for event in events if event.destinations is not None}
    delivered = {node: set(log) for node, log in logs.items()}

    def list_shared(node: Value, other: Value) -> Iterable[Value]:
        for message in logs[node]:
            is_excluded = message in addressed and _excludes(addressed[message], other)
            if not is_excluded or message in delivered[other]:
                yield message

    for node, other in combinations(logs, 2):
        if messages := _find_mismatch(list_shared(node, other), list_shared(other, node)):
            return messages
    return set()


def _find_cycle(logs: Iterable[Sequence[Value]]) -> set[Value]:
    """Return messages that no single order satisfies.

    A message can be removed once it is the first of every node that delivers it. If none can, each
    node's first message follows another node's first, so these messages contain a cycle.
    """
    queues = [deque(dict.fromkeys(log)) for log in logs]
    holders: dict[Value, list[deque[Value]]] = {}
    for queue in queues:
        for message in polled(queue):
            holders.setdefault(message, []).append(queue)

    candidates = [queue[0] for queue in queues]
    while candidates:
        poll()
        message = candidates.pop()
        if message in holders and all(queue[0] == message for queue in holders[message]):
            for queue in holders.pop(message):
                queue.popleft()
                if queue:
                    candidates.append(queue[0])
    return {queue[0] for queue in queues if queue}
