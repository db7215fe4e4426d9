"""Runs the slice of a spec for one node at a time."""

from __future__ import annotations

import functools
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from typing import Any, TypeAlias

from dsmc.analyses.conformance.slicing import ACTING, Slice
from dsmc.analyses.conformance.timeline import RawMark
from dsmc.backends.codec import decode, encode, entry_shift, mask
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.evaluate import convert
from dsmc.ir.ops import RangeError

#: A channel of the relaxed system, and an encoded message with its ends.
Message: TypeAlias = tuple[str, Any]
#: The private variables of one node.
Local: TypeAlias = Hashable


class SlicedMachine:
    """The compiled slice, with a `NodeMachine` for each node."""

    def __init__(self, sliced: Slice) -> None:
        self.slice, self.machine = sliced, PythonMachine(sliced.system)
        roles = sliced.system.roles
        self.nodes = [NodeMachine(self, role, n) for role in roles for n in range(role.size)]
        self._ids = t.NodeId(roles)
        self.records: dict[str, Any] = {
            name: of.of for name, of in self.machine.layout.boxed if isinstance(of, t.Bag)
        }
        self.find_receiver = functools.cache(self._find_receiver)

    def _find_receiver(self, message: Message) -> int:
        record = self.records[message[0]]
        return int(convert(decode(record, message[1])[2], record.fields[1][1], self._ids))

    def list_messages(self, marks: Sequence[RawMark], wanted: str) -> Iterator[Message]:
        """Yield the messages of the whole system's `send` or `receive` marks."""
        system = self.slice.system
        channels = {system.variable(name).subject: name for name in system.channels}
        for kind, values, types, _ in marks:
            if kind == wanted:
                case, *fields = decode(types[2], values[2])
                if channel := channels.get(types[2].kinds[case].name):
                    record = self.records[channel]
                    ends = (convert(values[i], self._ids, record.fields[i][1]) for i in (0, 1))
                    yield channel, encode(record, (0, *ends, *fields))


class NodeMachine:
    """The steps of one node, from its local states."""

    def __init__(self, sliced: SlicedMachine, role: t.Role, index: int) -> None:
        system, layout = sliced.slice.system, sliced.machine.layout
        mine = {v.name for v in system.variables if v.owner == role} & sliced.slice.private
        self._mask, self._index, self._facts = 0, index, sliced.slice.actions
        for name, of, offset in layout.packed:
            if name in mine and isinstance(of, t.Map):
                self._mask |= mask(of.value) << offset + entry_shift(of, index)
        self._places = {name: place for place, (name, _) in enumerate(layout.boxed, 1)}
        self._boxes = [place for name, place in self._places.items() if name in mine]
        values = {v.name: t.default(v.type) for v in system.variables} | {
            ACTING: role.first + index
        }
        blank = layout.encode(values)
        self._blank: list[Any] = list(blank) if isinstance(blank, tuple) else [blank]
        self._blank[0] &= ~self._mask
        #: The actions by the channel from which they receive. The others have the empty name.
        self._actions: dict[str, list[Callable[..., None]]] = {}
        for facts, run in zip(self._facts, sliced.machine.raw_actions, strict=True):
            if facts.role == role.name:
                self._actions.setdefault(facts.channel, []).append(run)
        self._numbers = {run: number for number, run in enumerate(sliced.machine.raw_actions)}
        #: Set once a range error may have hidden real steps.
        self.is_incomplete = False

    def project(self, state: Any) -> Local:
        """Return the node's part of a state of the slice, or of the whole system."""
        word = (state if type(state) is int else state[0]) & self._mask
        return (
            (word, *(state[place][self._index] for place in self._boxes)) if self._boxes else word
        )

    def list_steps(self, local: Any, inbox: Mapping[str, Sequence[Any]]) -> list[RawStep]:
        """Return the steps that receive one of these messages. The empty channel selects all other steps."""
        parts = self._blank.copy()
        parts[0] |= local[0] if self._boxes else local
        for number, place in enumerate(self._boxes, 1):
            parts[place] = (local[number],) * len(parts[place])
        for channel, messages in inbox.items():
            if channel:
                parts[self._places[channel]] = messages
        state: State = tuple(parts) if self._places else parts[0]
        found: list[RawStep] = []
        scratch = [(), (), ""]
        for channel, messages in inbox.items():
            for run in self._actions.get(channel, ()):
                try:
                    run(state, found, scratch)
                except RangeError:
                    if len(messages) > 1:  # it must not hide the steps that take other messages
                        found += (
                            s for one in messages for s in self.list_steps(local, {channel: (one,)})
                        )
                        break
                    self.is_incomplete |= self._facts[self._numbers[run]].is_fragile
        return found
