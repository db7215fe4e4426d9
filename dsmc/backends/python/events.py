"""The events of a step, such as a message that is sent or a node that crashes.

Generated code reports each `Mark` that it passes as a kind and a tuple of values. This module
names those values, so that a reader writes

    for sent in Sent.among(step.events):
        print(sent.sender, sent.receiver, sent.name)

An event without values, such as `heal`, is a plain `Event`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple, Self

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.faults import DELAY, STOPPING, TORN
from dsmc.ir.history import DATABASE, RECOVERED
from dsmc.ir.types import Type, Value

# Analyses add marks of the following kinds to their own copies of a system.
#: A `pick` or an `either` that a generated test must repeat.
CHOICE = "choice"
#: A wide choice that the spec has no `pick` for, such as an initial value.
INTERNAL_CHOICE = "internal choice"
#: A wide `pick` whose value a trace shows.
WIDE_PICK = "picked"
#: A wide `pick` that is restricted to its boundary values.
BOUNDARY_PICK = "boundary value"
#: The beginning of a node's `start` blocks.
STARTS = "starts"
#: The values of some variables before and after a step.
COMPARED = "compared"


class TypedValue(NamedTuple):
    """A plain value with the type that is needed to print it."""

    type: Type
    value: Value


class Envelope(NamedTuple):
    """A message with the ordinals of its ends. Identical messages have equal envelopes."""

    sender: int
    receiver: int
    content: Value


class Event(Frozen):
    """Something that happened in a step: its kind, plain values with their types, perhaps a label."""

    kind: str
    values: tuple[Value, ...]
    types: tuple[Type, ...]
    text: str = ""

    def __new__(cls, kind: str, values: tuple[Value, ...], *_: Any, **__: Any) -> Any:
        """Select the subclass for the kind. Stored events get theirs in this way too."""
        if cls is not Event or not values:
            return object.__new__(cls)
        if kind == "crash" and len(values) > 1:
            # The fault and the history event share a name. Only the latter also has a thread.
            return object.__new__(Recorded)
        return object.__new__(_CLASSES.get(kind, Event))

    @classmethod
    def among(cls, events: Iterable[Event]) -> list[Self]:
        """Return the events of this class, in order."""
        return [event for event in events if isinstance(event, cls)]

    @property
    def typed_values(self) -> tuple[TypedValue, ...]:
        """All its values, for a reader that treats them alike."""
        return tuple(map(TypedValue, self.types, self.values))


class MessageEvent(Event):
    """A message is sent, received, lost, dropped, duplicated, reordered, delayed or renumbered."""

    @property
    def sender(self) -> int:
        """The sender's ordinal among all nodes."""
        return int(self.values[0])

    @property
    def receiver(self) -> int:
        """The receiver's ordinal among all nodes."""
        return int(self.values[1])

    @property
    def node_type(self) -> Type:
        """The type with which the sender and the receiver are printed."""
        return self.types[0]

    @property
    def link(self) -> tuple[int, int]:
        """The sender and the receiver."""
        return self.sender, self.receiver

    @property
    def content(self) -> Value:
        """The message itself, as a value of `message_type`."""
        return self.values[2]

    @property
    def message_type(self) -> t.Message:
        """The type that has a case for each declared message."""
        message_type = self.types[2]
        assert isinstance(message_type, t.Message)
        return message_type

    @property
    def envelope(self) -> Envelope:
        """The message together with its ends."""
        return Envelope(self.sender, self.receiver, self.content)

    @property
    def case(self) -> int:
        """The position of the message's declaration in `message_type`."""
        return int(self.content[0])

    @property
    def name(self) -> str:
        """The declared name of the message, such as `Prepare`."""
        return self.message_type.kinds[self.case].name

    @property
    def fields(self) -> dict[str, TypedValue]:
        """The fields of the message, by name."""
        declared = self.message_type.kinds[self.case].fields
        pairs = zip(declared, self.content[1:], strict=True)
        return {name: TypedValue(of, value) for (name, of), value in pairs}

    def drop_fields(self) -> Self:
        """Return a copy for comparisons that ignore the fields of the message."""
        return replace(self, values=(*self.link, (self.case,)))


class Sent(MessageEvent):
    """A node sends a message."""


class Received(MessageEvent):
    """A node receives a message."""


class Renumbered(MessageEvent):
    """A message in flight gets another call number. `content` has the old one."""

    @property
    def new_envelope(self) -> Envelope:
        """The message with its new number."""
        return Envelope(self.sender, self.receiver, self.values[3])


class NodeEvent(Event):
    """Something happens at one node."""

    @property
    def node(self) -> TypedValue:
        """The node, as a member of its role or of all nodes."""
        return TypedValue(self.types[0], self.values[0])

    @property
    def ordinal(self) -> int:
        """The node's position among all nodes, which is also its lane in a trace."""
        of, number = self.node
        first = of.first if isinstance(of, t.Role) else 0
        return int(first + number)


class Stopped(NodeEvent):
    """A fault stops a node within a step. `kind` names the fault, and `text` the interrupted code."""


class Torn(NodeEvent):
    """A crash with torn writes finds an unsynced entry of the variable that `text` names."""

    @property
    def keys(self) -> tuple[TypedValue, ...]:
        """The keys of the entry; none if the variable is no map."""
        return self.typed_values[1:-2]

    @property
    def written(self) -> TypedValue:
        """Its value just before the crash."""
        return self.typed_values[-2]

    @property
    def kept(self) -> TypedValue:
        """Its value after the crash."""
        return self.typed_values[-1]


class Purged(NodeEvent):
    """The network drops all messages to a node (`forget`), or all from it (`disown`)."""

    def covers(self, sender: int, receiver: int) -> bool:
        """Are the messages between these nodes dropped?"""
        end = sender if self.kind == "disown" else receiver
        return end == self.ordinal


class Emitted(NodeEvent):
    """A node executes `emit`. `text` is the declared name of the event."""

    @property
    def fields(self) -> tuple[TypedValue, ...]:
        """The emitted values, in the order of their declaration."""
        return self.typed_values[1:]


class Recorded(NodeEvent):
    """A history records an event of a client. `text` is `history.method`.

    A crash or recovery concerns every history, and has no text.
    """

    @property
    def lane(self) -> int | None:
        """The client's ordinal; None if the client is no node."""
        return self.ordinal if isinstance(self.node.type, t.NodeId) else None

    @property
    def thread(self) -> Value:
        """The client's thread within its node."""
        return self.values[1]

    @property
    def arguments(self) -> tuple[TypedValue, ...]:
        """The arguments or the result of the method."""
        return self.typed_values[2:]


class Described(Event):
    """A component says what it does, with `emit "…"`. `text` is the sentence."""

    @property
    def instance(self) -> TypedValue:
        """The component's instance. Its type tells whether this is a failure."""
        return self.typed_values[0]

    @property
    def arguments(self) -> tuple[TypedValue, ...]:
        """The values that fill the gaps in the sentence."""
        return self.typed_values[1:]


class Partitioned(Event):
    """The network is cut."""

    @property
    def cut(self) -> Value:
        """The new value of the system's variable `cut`."""
        return self.values[0]

    @property
    def links(self) -> frozenset[tuple[int, int]]:
        """The sender and the receiver of each link that is cut."""
        return frozenset((sender, receiver) for _, sender, receiver in self.cut)


class Compared(Event):
    """A step reports some variables as it found them and as it leaves them."""

    @property
    def old(self) -> tuple[Value, ...]:
        """The value of each variable before the step."""
        return self.values[: len(self.values) // 2]

    @property
    def new(self) -> tuple[Value, ...]:
        """The value of each variable after the step."""
        return self.values[len(self.values) // 2 :]


class ValueEvent(Event):
    """A step reports a value that its next state may not hold. `text` identifies the value."""

    @property
    def value(self) -> Value:
        """The plain value."""
        return self.values[0]

    @property
    def type(self) -> Type:
        """The type of the value."""
        return self.types[0]


class Assigned(ValueEvent):
    """A local variable, or the count of a quorum, gets a value."""


class Chosen(ValueEvent):
    """A nondeterministic choice is made."""

    @property
    def loop_elements(self) -> tuple[TypedValue, ...]:
        """For a `WIDE_PICK`, the current element of each `for` loop around it."""
        return self.typed_values[1:]


_KINDS: dict[type[Event], Iterable[str]] = {
    Sent: ["send"],
    Received: ["receive"],
    Renumbered: [s.RENUMBER],
    MessageEvent: ["lose", "drop", "duplicate", "reorder", DELAY],
    NodeEvent: [STARTS],
    Stopped: STOPPING,
    Torn: (TORN,),
    Purged: ["forget", "disown"],
    Emitted: [s.EMIT],
    Recorded: ["begin", "end", "refused", "unknown", "does", DATABASE, RECOVERED],
    Described: [s.DESCRIBE],
    Partitioned: ["partition"],
    Compared: [COMPARED],
    Assigned: ["set"],
    Chosen: [CHOICE, INTERNAL_CHOICE, WIDE_PICK, BOUNDARY_PICK],
}
_CLASSES = {kind: cls for cls, kinds in _KINDS.items() for kind in kinds}
