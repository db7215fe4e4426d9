"""Divides the state of a system into *slots*, which steps read and write separately.

A slot is a tuple that begins with the name of its variable. A map has a slot for each key, and the ranks of
the keys follow the name. A bag of messages in flight is cut by some parts of the messages, whose values
follow the name. Each of its slots holds a bag. The value of a slot is a register (see `backends.codec`).

Example: `("Shard.balance", 1)` is the balance of the second shard, and `("network~.Vote", 1, 0)` has the
votes that are in flight from the second shard to the first coordinator.
"""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, TypeAlias

from dsmc.backends.codec import Register, decode, encode
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.types import Type, Value

Slot: TypeAlias = tuple[Any, ...]
#: The indexes that lead to a part of a plain value. In a variant, 0 is the case and the fields follow.
PartPath: TypeAlias = tuple[int, ...]

#: A map is divided only as far as its variable has at most this many slots.
_MOST_SLOTS_OF_VARIABLE = 256
_NODE_TYPES = (t.Role, t.NodeId, t.Symbols)


class Channel:
    """A bag of messages in flight. It gets a slot whenever a message is the first that belongs there."""

    def __init__(self, name: str, message: t.Record) -> None:
        self.name = name
        self.message = message
        fields = enumerate(t.field_types(message, 0), start=1)
        #: The fields that name nodes, such as the sender. Every cut includes them.
        self.node_parts = tuple((index,) for index, of in fields if isinstance(of, _NODE_TYPES))
        self.cut(())

    def cut(self, parts: Sequence[PartPath]) -> None:
        """Forget all slots, and from now on divide the messages by their nodes and by further `parts`."""
        self._parts = (*self.node_parts, *parts)
        #: The positions of the fields in which all messages of a slot are equal.
        self.fixed_fields = frozenset(path[0] - 1 for path in self._parts if len(path) == 1)
        #: The first message of each slot.
        self.examples: dict[Slot, Register] = {}
        #: The slot of each message so far.
        self.slots: dict[Register, Slot] = {}

    def find_slot(self, message: Register) -> Slot:
        """Return the slot in which a message belongs."""
        slot = self.slots.get(message)
        if slot is None:
            plain = decode(self.message, message)
            slot = (self.name, *(get_part(plain, path) for path in self._parts))
            self.slots[message] = slot
            self.examples.setdefault(slot, message)
        return slot

    def divide(self, messages: Iterable[Register]) -> dict[Slot, Register]:
        """Return the bag of each slot to which some of the messages belong."""
        bags: dict[Slot, list[Any]] = defaultdict(list)
        for message in messages:
            bags[self.find_slot(message)].append(message)
        return {slot: tuple(sorted(bag)) for slot, bag in bags.items()}


def get_part(value: Value, path: PartPath) -> Value:
    """Return the part of a plain value at the end of a path."""
    for index in path:
        value = value[index]
    return value


class SlotLayout:
    """The slots of a system's variables."""

    def __init__(self, system: System) -> None:
        self.channels: dict[str, Channel] = {}
        #: For each variable, the types of the keys by which it is divided, and that of its slots.
        self.key_types: dict[str, tuple[Type, ...]] = {}
        self.slot_types: dict[str, Type] = {}
        for variable in system.variables:
            name = variable.name
            self.key_types[name], self.slot_types[name] = _divide_type(variable.type)
            match variable.type:
                case t.Bag(t.Record() as message, None) if name in system.channels:
                    self.channels[name] = Channel(name, message)
        #: The value that the slots of a variable have unless a state lists them.
        self.defaults = {name: encode(of, t.default(of)) for name, of in self.slot_types.items()}

    def list_slots(self) -> Iterator[Slot]:
        """Yield all slots, and of a channel those that it has so far."""
        for name, key_types in self.key_types.items():
            if name in self.channels:
                yield from self.channels[name].examples
            else:
                ranks = (range(t.size(of) or 0) for of in key_types)
                yield from itertools.product([name], *ranks)

    def divide(self, variables: Mapping[str, Value]) -> dict[Slot, Register]:
        """Return the slots of a state that is given by plain values. Empty ones of channels are left out."""
        slots: dict[Slot, Register] = {}
        for name, value in variables.items():
            if channel := self.channels.get(name):
                slots |= channel.divide(encode(channel.message, message) for message in value)
                continue
            entries: dict[Slot, Value] = {(name,): value}
            for _ in self.key_types[name]:
                entries = {
                    (*slot, rank): entry
                    for slot, mapped in entries.items()
                    for rank, entry in enumerate(mapped)
                }
            slot_type = self.slot_types[name]
            slots |= {slot: encode(slot_type, entry) for slot, entry in entries.items()}
        return slots

    def join(self, slots: Mapping[Slot, Register]) -> dict[str, Value]:
        """Return the plain values of the variables, given those of all slots."""

        def join_entries(prefix: Slot, key_types: Sequence[Type]) -> Value:
            if not key_types:
                return decode(self.slot_types[prefix[0]], slots[prefix])
            ranks = range(t.size(key_types[0]) or 0)
            return tuple(join_entries((*prefix, rank), key_types[1:]) for rank in ranks)

        variables = {}
        for name, key_types in self.key_types.items():
            if channel := self.channels.get(name):
                bags: list[Any] = [slots.get(slot, ()) for slot in channel.examples]
                variables[name] = decode(
                    self.slot_types[name], tuple(sorted(itertools.chain(*bags)))
                )
            else:
                variables[name] = join_entries((name,), key_types)
        return variables


def _divide_type(of: Type) -> tuple[tuple[Type, ...], Type]:
    """Return the types of the keys by which a variable is divided, and the type of its slots."""
    key_types = []
    slots = 1
    while isinstance(of, t.Map):
        slots *= t.size(of.key) or 0
        if not 0 < slots <= _MOST_SLOTS_OF_VARIABLE:
            break
        key_types.append(of.key)
        of = of.value
    return tuple(key_types), of
