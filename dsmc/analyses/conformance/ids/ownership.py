"""Divides the variables and steps of the one-id system between the id and what all ids share."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import Any, NamedTuple

from dsmc.analyses.conformance.ids.footprints import has_footprint
from dsmc.analyses.conformance.ids.sharing import Sharing
from dsmc.analyses.conformance.ids.threads import locate_steps
from dsmc.backends.acting import labels
from dsmc.backends.codec import decode, mask
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.machine import RawStep
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.system import Kind, System


class Slot(NamedTuple):
    """A thread that works for one id at a time: its program counter, its node, and its number there."""

    counter: str
    node: int
    thread: int = 0


class Ownership:
    """`known` has the answer for the variables that the proof of independence saw.

    The others are inside the components that it saw as footprints. Each id has its own copy of those that
    hold ids or belong to threads, and the rest are budgets.
    """

    def __init__(self, system: System, of: t.Role | t.Symbols, known: Mapping[str, bool]) -> None:
        self.type, self._actions, sharing = of, system.actions, Sharing(system, of)
        self.variables = {
            v.name
            for v in system.variables
            if known.get(
                v.name, any(p == of or isinstance(p, t.Role | t.NodeId) for p in t.inside(v.type))
            )
        }
        self._steps = {
            number: at
            for number, at in locate_steps(system).items()
            if at.counter.name in self.variables and not sharing.has_id(at.counter.type)
        }
        self._counters = {at.counter.name: at for at in self._steps.values() if at.is_first}
        inner = {n for n, a in enumerate(system.actions) if has_footprint(a.origin.span.source)}
        #: What a component does of its own accord, such as a timeout of a delivery.
        self.failures = {n for n in inner if not system.actions[n].origin.kind.is_work}
        choosing = {n for n, action in enumerate(system.actions) if sharing.chooses_id(action)}
        self.actions = choosing | inner | self._steps.keys()
        self._locate_slot = functools.lru_cache(4096)(self._compute_slot)

    def list_steps(self, slot: Slot) -> list[int]:
        """Return the actions of a thread that are no faults."""
        own = (number for number, at in self._steps.items() if at.counter.name == slot.counter)
        return [number for number in own if self._actions[number].origin.kind is not Kind.FAULT]

    def find_slot(self, step: RawStep) -> Slot | None:
        """Return the thread that takes a step."""
        return self._locate_slot(step[0], step[1])

    def _compute_slot(self, number: int, arguments: tuple[Any, ...]) -> Slot | None:
        if (at := self._steps.get(number)) is None:
            return None
        names = (name for name, _ in labels(self._actions[number]))
        values = dict(zip(names, arguments, strict=True))
        node, *thread = (
            key.value if isinstance(key, x.Lit) else values[key.name] for key in at.keys
        )
        assert at.counter.owner is not None
        return Slot(at.counter.name, at.counter.owner.first + node, *thread)

    def list_busy(self, layout: Layout, state: Any) -> set[Slot]:
        """Return the threads that are not idle in a state."""
        word, busy = state[0] if layout.boxed else state, set()
        for name, of, offset in layout.packed:
            if (at := self._counters.get(name)) and at.counter.owner:
                for node, entry in enumerate(
                    decode(of, word >> offset & mask(of)), at.counter.owner.first
                ):
                    points = enumerate(entry if isinstance(entry, tuple) else (entry,))
                    busy |= {
                        Slot(name, node, thread) for thread, point in points if point != at.point
                    }
        return busy
