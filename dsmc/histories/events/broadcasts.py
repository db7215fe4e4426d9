"""Judges a recorded broadcast.

The nodes' lines are merged so that each message is sent before it is delivered. All such orders get the
same verdict. If there is none, or the times allow none, some delivery precedes its send in every order.

The observer's state holds every message, so it cannot follow a long recording. But a violation needs
only a few messages, and remains one if the others are left out. The observer therefore gets extracts:

* For integrity and reliability, each message alone. Messages that fare alike are judged once.
* For an order, the messages that `find_disorder` picks.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

from dsmc.base.limits import poll, polled
from dsmc.histories.declarations import Family
from dsmc.histories.events.guarantees import Guarantee
from dsmc.histories.events.model import FAILURES, Assumptions, Event, Events, Outcome, replay
from dsmc.histories.events.schedule import list_windows
from dsmc.histories.model import Value
from dsmc.histories.observing.delivery import Broadcast

_NO_MEMBERS = "no node delivers a message, so the members are unknown; name them with --nodes"


class Group(NamedTuple):
    """The events of one group, prepared for all guarantees."""

    members: Sequence[Value]
    #: The sends and deliveries, merged.
    order: Sequence[Event]
    failures: Sequence[Event]
    #: For each way in which a message can fare, the events of the first that does.
    samples: dict[Hashable, Sequence[Event]]


class Groups:
    """Prepares each group of a recording once."""

    def __init__(self, recording: Events, assumptions: Assumptions) -> None:
        self._recording = recording
        self._declared = assumptions.nodes
        self._skew = assumptions.skew
        self._prepared: dict[Value, Group] = {}
        #: A number for each fate, so that many small groups need not each store its description.
        self._fates: dict[Hashable, int] = {}

    def prepare(self, id: Value) -> Group:
        """Return the group with an id."""
        if id not in self._prepared:
            self._prepared[id] = self._build(self._recording.by_id[id])
        return self._prepared[id]

    def _build(self, events: Sequence[Event]) -> Group:
        order = merge_nodes([event for event in events if event.method not in FAILURES])
        receivers = (event.node for event in order if event.method == "deliver")
        members = self._declared or list(dict.fromkeys(receivers))

        nodes = dict.fromkeys([*members, *(event.node for event in order)])
        for event in order:
            if event.destinations:
                nodes.update(dict.fromkeys(event.destinations))
        failures = [event for event in events if event.method in FAILURES and event.node in nodes]
        failures = self._recording.add_failures(failures, nodes)

        by_message: dict[Value, list[Event]] = {}
        for event in polled(order):
            by_message.setdefault(event.value, []).append(event)
        for delivery in _list_early_deliveries(order, self._skew):
            by_message[delivery.value].remove(delivery)
            by_message[delivery.value].insert(0, delivery)
        numbers = {node: number for number, node in enumerate(nodes)}
        setting = (len(members), *((numbers[event.node], event.method) for event in failures))
        setting_number = self._number(setting)
        samples: dict[Hashable, Sequence[Event]] = {}
        for own in polled(by_message.values()):
            samples.setdefault(self._number((setting_number, _describe_fate(own, numbers))), own)
        return Group(members, order, failures, samples)

    def _number(self, description: Hashable) -> int:
        return self._fates.setdefault(description, len(self._fates))


def _list_early_deliveries(order: Sequence[Event], skew: float) -> Iterator[Event]:
    """Yield the deliveries whose times precede that of their send, or of an event that led to it."""
    if all(event.time is None for event in order):
        return
    windows = {window.event.offset: window for window in polled(list_windows(order, skew))}
    node_bounds: dict[Value, float] = {}
    send_bounds: dict[Value, float] = {}
    for event in polled(order):
        window = windows[event.offset]
        bound = max(window.earliest, node_bounds.get(event.node, -math.inf))
        if event.method == "send":
            send_bounds[event.value] = bound
        elif event.value in send_bounds:
            if window.latest < send_bounds[event.value]:
                yield event
            else:
                bound = max(bound, send_bounds[event.value])
        node_bounds[event.node] = bound


def _describe_fate(events: Sequence[Event], numbers: dict[Value, int]) -> Hashable:
    """Return who sent and delivered a message, with the nodes numbered, and if the send came first."""
    receivers = tuple(sorted(numbers[event.node] for event in events if event.method == "deliver"))
    send = next((event for event in events if event.method == "send"), None)
    if send is None:
        return (receivers,)
    destinations = send.destinations and frozenset(numbers[node] for node in send.destinations)
    return receivers, numbers[send.node], destinations, send is events[0]


def merge_nodes(events: Sequence[Event]) -> list[Event]:
    """Return the events with each node's in their order, and sends before deliveries where possible."""
    unsent = {event.value: event.node for event in events if event.method == "send"}
    #: The events that each node holds back, and the nodes whose first such event awaits a message.
    queues: dict[Value, deque[Event]] = {}
    waiting: dict[Value, list[Value]] = {}
    merged: list[Event] = []

    def release(first: Value) -> None:
        ready = [first]
        while ready:
            node = ready.pop()
            queue = queues[node]
            while queue:
                poll()
                message = queue[0].value
                if queue[0].method == "send":
                    del unsent[message]
                    ready += waiting.pop(message, ())
                elif message in unsent:
                    waiting.setdefault(message, []).append(node)
                    break
                merged.append(queue.popleft())
            else:
                del queues[node]

    for event in events:
        if event.node in queues:
            queues[event.node].append(event)
        else:
            queues[event.node] = deque([event])
            release(event.node)

    while queues:
        # Each remaining node waits for another, so following them leads into a cycle.
        node = next(iter(queues))
        visited = set()
        while node not in visited:
            visited.add(node)
            node = unsent[queues[node][0].value]
        early = queues[node].popleft()
        waiting[early.value].remove(node)
        merged.append(early)
        release(node)
    return merged


class BroadcastJudge:
    """Checks one guarantee of broadcast. See `Judge`."""

    def __init__(self, groups: Groups, guarantee: Guarantee) -> None:
        self._groups = groups
        self._declaration = guarantee.declaration
        self._modifiers = guarantee.modifiers
        self._fates: dict[Hashable, Outcome] = {}

    def find_shape(self, id: Value) -> Hashable:
        """See `Judge`."""
        if self._declaration.family is Family.ORDER:
            return id
        return tuple(self._groups.prepare(id).samples)

    def judge(self, id: Value) -> Outcome:
        """See `Judge`."""
        group = self._groups.prepare(id)
        if self._declaration.family is Family.ORDER:
            return self._judge_order(group)
        return self._judge_messages(group)

    def _judge_messages(self, group: Group) -> Outcome:
        for fate, events in group.samples.items():
            if fate not in self._fates:
                self._fates[fate] = self._observe(group, events)

        faulty = [fate for fate in group.samples if self._fates[fate].breach]
        faulty += [fate for fate in group.samples if self._fates[fate].omission]
        if faulty:
            # The stored outcome may have the names of another group.
            return self._observe(group, group.samples[faulty[0]])
        if not group.members and any(event.destinations is None for event in group.order):
            return Outcome(doubt_at_rest=_NO_MEMBERS)
        return Outcome()

    def _judge_order(self, group: Group) -> Outcome:
        name = self._declaration.name
        is_global = "global" in self._modifiers
        parts = _split_by_key(group.order) if "per_key" in self._modifiers else [group.order]
        for events in parts:
            if messages := find_disorder(name, events, is_global=is_global):
                extract = [event for event in polled(events) if event.value in messages]
                outcome = self._observe(group, extract)
                assert outcome.breach, "the observer accepts the messages that are out of order"
                return outcome
        return Outcome()

    def _observe(self, group: Group, events: Sequence[Event]) -> Outcome:
        is_global = "global" in self._modifiers
        observer = Broadcast(self._declaration.name, group.members, is_global=is_global)
        # A failure matters only at rest, so its place among the other events does not.
        failures = group.failures if self._declaration.progress else ()
        counts_restarts = "recovered" in self._modifiers
        return replay(observer, [*events, *failures], counts_restarts=counts_restarts)


def _split_by_key(events: Iterable[Event]) -> Collection[Sequence[Event]]:
    by_key: dict[Value, list[Event]] = {}
    for event in polled(events):
        assert isinstance(event.value, tuple)
        key, _ = event.value
        by_key.setdefault(key, []).append(event)
    return by_key.values()


# ---------------------------------------------------------------- disorder
# Picks the few messages that show a violation of an order, in a single pass over a broadcast.
#
# Example: of a million deliveries, one node has m7 before m5, which the same node sent earlier. The result
# is {m5, m7}. The observer then judges and explains the events of these two messages.
#
# The observer defines the guarantees. These functions must find a violation exactly if it would.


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
