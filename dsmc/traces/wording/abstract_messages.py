"""Explains a mismatch of a refinement by the messages of the abstract spec, which no trace shows.

Example: the concrete client takes `Answer(false)`, but the abstract server only sends `Answer(true)`. The
abstract handler is not at fault, so the explanation names the message that it lacks. That message is found
by experiment: each candidate is put in flight, until the handler makes the wanted change.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain, islice, product
from typing import NamedTuple

from dsmc.backends.python.events import Event, MessageEvent, Received, TypedValue
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.tracking import Tracker, View
from dsmc.base.source import Span
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.traces.record.changes import Values
from dsmc.traces.record.code import write_title
from dsmc.traces.record.in_flight import get_first_lane, list_in_flight, list_kinds
from dsmc.traces.record.phrases import Phrase, fill, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording.titles import place

#: The most experiments for one handler. If none succeeds, only the messages in flight are named.
_MOST_TRIALS = 2_000
#: The most abstract states in which one message is tried.
_MOST_SAMPLES = 10
#: The most messages in flight that are spelled out.
_MOST_LISTED = 6


class Awaited(NamedTuple):
    """A handler or `receive` that would make the wanted change if it could take a message."""

    action: y.Action
    message: MessageEvent
    #: Whether the message travels on a `fifo` network.
    is_queued: bool


class AbstractMessages:
    """The messages of the abstract `states` that fit a run. `events` are those of the rejected step."""

    def __init__(
        self,
        machine: PythonMachine,
        tracker: Tracker,
        states: Collection[State],
        events: Sequence[Event],
    ) -> None:
        self._machine = machine
        self._system = machine.system
        self._tracker = tracker
        self._states = states
        self._received = Received.among(events)
        self._channels = [self._system.variable(name) for name in self._system.channels]
        self._nodes = t.NodeId(self._system.roles)

    # ------------------------------------------------------------ the message that is missing

    def find_awaited(self, actions: Iterable[y.Action], view: View) -> dict[Span, Awaited]:
        """Return the actions that would lead to `view` with one more message, by their code.

        Faults add variants of an action with the same code. The first one stands for them all.
        """
        awaited: dict[Span, Awaited] = {}
        for action in actions:
            kind = action.origin.receives
            channel = next((one for one in self._channels if kind in list_kinds(one)), None)
            if channel is None or action.origin.span in awaited:  # a synchronous message has none
                continue

            messages = self._list_messages(channel, kind)
            trials = ((message, values) for message in messages for values in self._samples)
            for message, values in islice(trials, _MOST_TRIALS):
                content = _add_message(channel, values[channel.name], message)
                state = self._machine.encode(values | {channel.name: content})
                targets = (step.target for step in self._machine.steps_from(state, [action]))
                if any(one is not None and self._tracker.view(one) == view for one in targets):
                    is_queued = isinstance(channel.type, t.Map)
                    awaited[action.origin.span] = Awaited(action, message, is_queued)
                    break
        return awaited

    @cached_property
    def _decoded(self) -> list[Values]:
        return list(map(self._machine.decode, self._states))

    @cached_property
    def _samples(self) -> list[Values]:
        """Some states that differ in more than their messages. A node may have to start first, say."""
        samples: dict[tuple[t.Value, ...], Values] = {}
        for values in reversed(self._decoded):
            key = tuple(
                value for name, value in values.items() if name not in self._system.channels
            )
            samples.setdefault(key, values)
        return list(samples.values())[:_MOST_SAMPLES]

    def _list_messages(self, channel: y.Variable, kind: str) -> Iterator[MessageEvent]:
        """Yield the messages of a kind, beginning with those most like one that the concrete step took."""
        match channel.type:
            case t.Bag(t.Record(_, ((_, senders), (_, receivers), *fields))):
                of = t.Message((t.MessageKind(kind, tuple(fields)),))
            case t.Map(senders, t.Map(receivers, t.Seq(t.Message() as of))):
                pass
            case _:
                raise AssertionError(f"{channel.name} is no channel")
        case = list_kinds(channel).index(kind)
        links = list(product(_list_lanes(senders), _list_lanes(receivers)))

        taken = next((event for event in self._received if event.name == kind), None)
        if taken:
            ends = [str(Shown(taken.node_type, node)) for node in taken.link]
            links.sort(key=lambda link: [str(Shown(self._nodes, node)) for node in link] != ends)

        known = taken.fields if taken else {}
        domains = [
            _list_values(field_type, known.get(name)) for name, field_type in of.kinds[case].fields
        ]
        for values in product(*domains):
            for link in links:
                yield MessageEvent("", (*link, (case, *values)), (self._nodes, self._nodes, of))

    # ------------------------------------------------------------ words

    def describe_awaited(self, awaited: Awaited) -> str:
        """Say which message an action lacks."""
        origin = awaited.action.origin
        message = self._name(awaited.message)
        # It may wait behind others in a queue, or belong to a state with other hidden values.
        obstacle = "cannot arrive next" if message in self._in_flight else "is not in flight"
        title = quote(write_title(origin))
        where = place(origin.span, "")
        return fill("{} ({}) would make it, but {} {}", title, where, message, obstacle)

    def describe_in_flight(
        self, actions: Collection[y.Action], awaited: Collection[Awaited]
    ) -> Iterator[str]:
        """List what can be in flight to each node that awaits a message, or else runs one of the actions."""
        nodes = {one.message.receiver for one in awaited}
        if not nodes:
            names = {action.origin.role for action in actions}
            roles = (role for role in self._system.roles if role.name in names)
            nodes = {role.first + number for role in roles for number in range(role.size)}

        spec = self._system.title
        for node in sorted(nodes):
            name = Shown(self._nodes, node)
            messages = [text for text, receiver in self._in_flight.items() if receiver == node]
            if not messages:
                yield fill("{} has no message in flight to {}", spec, name)
                continue
            yield fill("{} can have only these messages in flight to {}:", spec, name)
            yield from (Phrase("  ", message) for message in messages[:_MOST_LISTED])
            if rest := messages[_MOST_LISTED:]:
                yield f"  and {len(rest):,} more messages"

    @cached_property
    def _in_flight(self) -> dict[str, int]:
        """The name and the receiver of each message that is in flight in some state."""
        contents: dict[tuple[y.Variable, t.Value], None] = {}
        for values in self._decoded:
            contents |= {(channel, values[channel.name]): None for channel in self._channels}
        events = dict.fromkeys(event for pair in contents for event in list_in_flight(*pair))
        return {self._name(event): event.receiver for event in events}

    def _name(self, event: MessageEvent) -> str:
        message = Shown(event.message_type, event.content, is_named=True)
        sender = Shown(self._nodes, event.sender)
        return fill("{} from {} to {}", message, sender, Shown(self._nodes, event.receiver))


def _list_lanes(nodes: t.Type) -> list[int]:
    """Return the numbers, among all nodes, of those of a type."""
    return [get_first_lane(nodes) + number for number in t.values(nodes)]


def _list_values(of: t.Type, concrete: TypedValue | None) -> list[t.Value]:
    """Return the values to try for a field, beginning with that of the `concrete` message."""
    first = [concrete.value] if concrete and concrete.type == of else []
    size = t.size(of)
    is_small = size is not None and size <= _MOST_TRIALS
    others = t.values(of) if is_small else [t.default(of)]
    return list(dict.fromkeys(chain(first, others)))


def _add_message(channel: y.Variable, content: t.Value, message: MessageEvent) -> t.Value:
    """Return the content of a channel with a further message, which can arrive next."""
    sender, receiver = message.link
    match channel.type:
        case t.Bag(t.Record(_, ((_, senders), (_, receivers), *_)) as record):
            ends = sender - get_first_lane(senders), receiver - get_first_lane(receivers)
            return t.sort_bag(record, (*content, (0, *ends, *message.content[1:])))
    queues = [list(from_one_node) for from_one_node in content]
    queues[sender][receiver] = (message.content, *queues[sender][receiver])
    return tuple(map(tuple, queues))
