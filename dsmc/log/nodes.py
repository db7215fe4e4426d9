"""Runs the slice of a spec for one node at a time.

An encoded state is an integer, the *word*, that packs the small variables. If there are others, it is
a tuple of the word and one *box* for each of them.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from typing import Any, TypeAlias

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.codec import decode, encode, entry_shift, mask
from dsmc.backends.python.machine import RawStep
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.evaluate import convert
from dsmc.ir.ops import RangeError
from dsmc.log.raw import RawMark, make_scratch
from dsmc.log.slicing import ACTING, Slice

#: A channel of the relaxed system, and an encoded message with its ends.
Message: TypeAlias = tuple[str, Any]
#: The private variables of one node.
Local: TypeAlias = Hashable
#: Stands for the channel of the actions that receive no message.
NO_CHANNEL = ""


def list_nodes(role: t.Role) -> range:
    """Return the nodes of a role, as ordinals among all nodes."""
    return range(role.first, role.first + role.size)


def address_message(
    record: t.Record, nodes: t.NodeId, sender: int, receiver: int, payload: Sequence[t.Value]
) -> t.Value:
    """Return the record in which a channel stores a message: its case 0, both ends, and the payload."""
    sender_type, receiver_type, *_ = t.field_types(record, 0)
    return (
        0,
        convert(sender, nodes, sender_type),
        convert(receiver, nodes, receiver_type),
        *payload,
    )


class SlicedMachine:
    """The compiled slice, with a `NodeMachine` for each node."""

    def __init__(self, sliced: Slice) -> None:
        self.slice = sliced
        self.machine = LeapingMachine(sliced.system)
        roles = sliced.system.roles
        self.nodes = [NodeMachine(self, role, n) for role in roles for n in range(role.size)]
        self._ids = t.NodeId(roles)
        #: The type of the messages in each channel.
        self.records: dict[str, Any] = {
            name: bag.of for name, bag in self.machine.layout.boxed if isinstance(bag, t.Bag)
        }
        self.find_receiver = functools.cache(self._find_receiver)

    def _find_receiver(self, message: Message) -> int:
        channel, code = message
        record = self.records[channel]
        _case, _sender, receiver, *_ = decode(record, code)
        _, receiver_type = record.fields[1]
        return int(convert(receiver, receiver_type, self._ids))

    def list_messages(self, marks: Sequence[RawMark], wanted: str) -> Iterator[Message]:
        """Yield the messages of the whole system's `send` or `receive` marks."""
        system = self.slice.system
        channels = {system.variable(name).subject: name for name in system.channels}
        for kind, values, types, _ in marks:
            if kind != wanted:
                continue
            sender, receiver, code = values
            _, _, message_type = types
            case, *payload = decode(message_type, code)
            if channel := channels.get(message_type.kinds[case].name):
                record = self.records[channel]
                message = address_message(record, self._ids, sender, receiver, payload)
                yield channel, encode(record, message)


class NodeMachine:
    """The steps of one node, from its local states."""

    def __init__(self, sliced: SlicedMachine, role: t.Role, index: int) -> None:
        system = sliced.slice.system
        layout = sliced.machine.layout
        self._index = index
        self._facts = sliced.slice.actions

        private = {v.name for v in system.variables if v.owner == role} & sliced.slice.private
        #: The bits of the word that hold the node's private variables.
        self._mask = 0
        for name, table, offset in layout.packed:
            if name in private and isinstance(table, t.Map):
                self._mask |= mask(table.value) << (offset + entry_shift(table, index))
        #: The place of each boxed variable in a state, and the places of the private ones.
        self._places = {name: place for place, (name, _) in enumerate(layout.boxed, 1)}
        self._boxes = [place for name, place in self._places.items() if name in private]

        defaults = {variable.name: t.default(variable.type) for variable in system.variables}
        blank = layout.encode(defaults | {ACTING: role.first + index})
        #: The parts of a state in which this node acts, still without its private variables.
        self._blank: list[Any] = list(blank) if isinstance(blank, tuple) else [blank]
        self._blank[0] &= ~self._mask

        #: The compiled actions, by the channel from which they receive.
        self._actions: dict[str, list[Callable[..., None]]] = {}
        for facts, run in zip(self._facts, sliced.machine.raw_actions, strict=True):
            if facts.role == role.name:
                self._actions.setdefault(facts.channel, []).append(run)
        self._numbers = {run: number for number, run in enumerate(sliced.machine.raw_actions)}
        #: Set once a range error may have hidden real steps.
        self.is_incomplete = False

    def project(self, state: Any) -> Local:
        """Return the node's part of a state of the slice, or of the whole system."""
        word = state if type(state) is int else state[0]
        private_bits: int = word & self._mask
        if not self._boxes:
            return private_bits
        return (private_bits, *(state[place][self._index] for place in self._boxes))

    def list_steps(self, local: Any, inbox: Mapping[str, Sequence[Any]]) -> list[RawStep]:
        """Return the steps that receive one of these messages. `NO_CHANNEL` selects all other steps."""
        state = self._build_state(local, inbox)
        steps: list[RawStep] = []
        scratch = make_scratch()
        for channel, messages in inbox.items():
            for add_steps in self._actions.get(channel, ()):
                try:
                    add_steps(state, steps, scratch)
                except RangeError:
                    if len(messages) > 1:
                        # The error must not hide the steps that take the other messages.
                        for message in messages:
                            steps += self.list_steps(local, {channel: (message,)})
                        break
                    self.is_incomplete |= self._facts[self._numbers[add_steps]].is_fragile
        return steps

    def _build_state(self, local: Any, inbox: Mapping[str, Sequence[Any]]) -> State:
        """Return a state of the slice with a result of `project`, and with some messages in flight."""
        parts = self._blank.copy()
        private_bits = local[0] if self._boxes else local
        parts[0] |= private_bits
        for number, place in enumerate(self._boxes, 1):
            # Each node of the role gets the value, but only this node's entry is read.
            parts[place] = (local[number],) * len(parts[place])
        for channel, messages in inbox.items():
            if channel != NO_CHANNEL:
                parts[self._places[channel]] = messages
        state: State = tuple(parts) if self._places else parts[0]
        return state
