"""Divides the variables and steps of the one-id system between the id and what all ids share."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import Any, NamedTuple

from dsmc.backends.codec import decode, mask
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.machine import RawStep
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.system import Kind, System
from dsmc.log.ids.footprints import has_footprint
from dsmc.log.ids.sharing import Sharing
from dsmc.log.ids.threads import locate_steps
from dsmc.log.monitors import is_monitor
from dsmc.log.moves import name_labels
from dsmc.log.raw import get_action_number, get_labels


class Slot(NamedTuple):
    """A thread that works for one id at a time: its program counter, its node, and its number there."""

    counter: str
    node: int
    thread: int = 0


class Ownership:
    """The `variables` and `actions` that belong to the id.

    `known` has the answer for the variables that the proof of independence saw. The others are inside
    the components that it saw as footprints. Each id has its own copy of those that hold ids or belong
    to threads, and the rest are budgets. It also has its own monitor of each formula.
    """

    def __init__(
        self, system: System, id_type: t.Role | t.Symbols, known: Mapping[str, bool]
    ) -> None:
        self.type = id_type
        self._actions = system.actions
        sharing = Sharing(system, id_type)

        self.variables: set[str] = set()
        for variable in system.variables:
            parts = t.inside(variable.type)
            has_id_or_node = any(
                part == id_type or isinstance(part, t.Role | t.NodeId) for part in parts
            )
            if is_monitor(variable) or known.get(variable.name, has_id_or_node):
                self.variables.add(variable.name)

        #: The steps of the threads that work for one id at a time, and where each such thread is idle.
        self._steps = {
            number: position
            for number, position in locate_steps(system).items()
            if position.counter.name in self.variables and not sharing.has_id(position.counter.type)
        }
        self._idle_positions = {
            position.counter.name: position
            for position in self._steps.values()
            if position.is_first
        }

        self.actions = set(self._steps)
        #: What a component does of its own accord, such as a timeout of a delivery.
        self.failures: set[int] = set()
        for number, action in enumerate(system.actions):
            is_in_component = has_footprint(action.origin.span.source)
            if is_in_component or sharing.chooses_id(action):
                self.actions.add(number)
            if is_in_component and not action.origin.kind.is_work:
                self.failures.add(number)
        self._locate_slot = functools.lru_cache(4096)(self._compute_slot)

    def list_actions(self, slot: Slot) -> list[int]:
        """Return the actions of a thread that are no faults."""
        own = (
            number
            for number, position in self._steps.items()
            if position.counter.name == slot.counter
        )
        return [number for number in own if self._actions[number].origin.kind is not Kind.FAULT]

    def find_slot(self, step: RawStep) -> Slot | None:
        """Return the thread that takes a step."""
        return self._locate_slot(get_action_number(step), get_labels(step))

    def _compute_slot(self, number: int, arguments: tuple[Any, ...]) -> Slot | None:
        """Return the thread of a step, by evaluating the keys with which it reads its program counter."""
        position = self._steps.get(number)
        if position is None:
            return None
        values = name_labels(self._actions[number], arguments)
        keys = [key.value if isinstance(key, x.Lit) else values[key.name] for key in position.keys]
        node, *thread = keys  # a process with one thread has no key for it
        assert position.counter.owner is not None
        return Slot(position.counter.name, position.counter.owner.first + node, *thread)

    def list_busy(self, layout: Layout, state: Any) -> set[Slot]:
        """Return the threads that are not idle in a state."""
        word = state[0] if layout.boxed else state
        busy = set()
        for name, counter_type, offset in layout.packed:
            idle = self._idle_positions.get(name)
            if idle is None or idle.counter.owner is None:
                continue
            counters_by_node = decode(counter_type, (word >> offset) & mask(counter_type))
            for node, entry in enumerate(counters_by_node, idle.counter.owner.first):
                points = entry if isinstance(entry, tuple) else (entry,)
                for thread, point in enumerate(points):
                    if point != idle.point:
                        busy.add(Slot(name, node, thread))
        return busy
