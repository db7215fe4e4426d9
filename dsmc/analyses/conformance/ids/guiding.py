"""Guides the search of a system with a few ids by the local graphs of each id alone.

The local graphs of all ids together would be their product. No proof depends on a guide, so the ids need
not be independent.
"""

from __future__ import annotations

import functools
from bisect import bisect_left
from collections.abc import Callable

from dsmc.analyses.conformance.guide import Guide
from dsmc.analyses.conformance.nodes import Local, Message, SlicedMachine
from dsmc.analyses.conformance.timeline import Positions, Selection, Timeline
from dsmc.analyses.conformance.whole import SystemChecker
from dsmc.backends.codec import decode, encode
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import types as t

#: The most ids, and the fewest lines, for which the guide is worth its cost.
_MOST_IDS, _FEWEST_LINES = 16, 30


class _ForeignError(Exception):
    """A value names another id."""


def guide_one_id(single: SystemChecker, timeline: Timeline) -> Guide | None:
    """Return a guide for the lines of a long-lived id, in which no crash interrupts a step."""
    is_long = sum(timeline.ends) >= _FEWEST_LINES
    return single.find_guide(timeline, interruptions=False) if is_long else None


def guide_by_id(
    compile_single: Callable[[], SystemChecker | None],
    name: str,
    whole: SystemChecker,
    timeline: Timeline,
) -> ProductGuide | None:
    """Return a guide for the lines of a system whose ids are the symbols of a name, if each id has one."""
    fields = {event.name: [of for _, of in event.fields] for event in whole.system.events}
    types = (of for own in fields.values() for of in own)
    of = next((of for of in types if isinstance(of, t.Symbols) and of.name == name), None)
    if not (
        of and 1 < of.size <= _MOST_IDS and sum(timeline.ends) >= _FEWEST_LINES and whole.sliced
    ):
        return None
    if (single := compile_single()) is None or single.names != whole.names:
        return None
    views = []
    for id in range(of.size):
        parts = []
        for node, lines in enumerate(timeline.lines):
            kept = {}
            for at, line in enumerate(lines):
                pairs = list(zip(fields[line.event], line.values, strict=True))
                if all(value is None or _is_own(one, value, of, id) for one, value in pairs):
                    values = tuple(value and _project(one, value, of, id) for one, value in pairs)
                    kept[at] = replace(line, values=values)
            parts.append(Selection(node, list(kept), list(kept.values())))
        own = timeline.select(single.system, parts)
        guide = single.find_guide(own, interruptions=False) or single.find_guide(
            own, interruptions=True
        )
        if guide is None:
            return None
        counts = [
            [bisect_left(part.positions, at) for at in range(end + 1)]
            for part, end in zip(parts, timeline.ends, strict=True)
        ]
        views.append((guide, counts))
    assert single.sliced is not None
    return ProductGuide(whole.machine, whole.sliced, single.sliced, of, views, timeline)


class ProductGuide:
    """Adds up the guides of the ids. Each view has an id's guide, and its position at each of the logs."""

    def __init__(
        self,
        machine: PythonMachine,
        whole: SlicedMachine,
        single: SlicedMachine,
        of: t.Symbols,
        views: list[tuple[Guide, list[list[int]]]],
        timeline: Timeline,
    ) -> None:
        self._whole, self._single, self._id, self._views = whole, single, of, views
        self._machine, self.ranks = machine, timeline.ranks
        self._locals: dict[tuple[int, Local], list[State]] = {}
        self._split = functools.cache(self._split_message)
        self._split_value = functools.cache(self._split_variable)
        self._encode = functools.cache(self._encode_private)
        self._private = sorted(whole.slice.private & single.slice.private)
        self._blank = {v.name: t.default(v.type) for v in single.machine.system.variables}
        self._narrow = functools.cache(self._narrow_positions)

    def measure(self, node: int, position: int, state: State) -> int | None:
        """See `Advice`."""
        key = node, self._whole.nodes[node].project(state)
        if key not in self._locals:
            self._locals[key] = self._split_state(state)
        total = 0
        for (guide, counts), own in zip(self._views, self._locals[key], strict=True):
            if (distance := guide.measure(node, counts[node][position], own)) is None:
                return None
            total += distance
        return total

    def count_uses(self, message: Message, positions: Positions) -> int:
        """See `Advice`."""
        return sum(
            self._views[id][0].count_uses(own, self._narrow(id, positions))
            for id, own in self._split(message)
        )

    def is_awaited(self, message: Message, node: int, positions: Positions) -> bool:
        """See `Advice`."""
        return any(
            self._views[id][0].is_awaited(own, node, self._narrow(id, positions))
            for id, own in self._split(message)
        )

    def _narrow_positions(self, id: int, positions: Positions) -> Positions:
        return tuple(own[at] for own, at in zip(self._views[id][1], positions, strict=True))

    def _split_message(self, message: Message) -> list[tuple[int, Message]]:
        """Return the ids that a message concerns, each with the message in its own system."""
        channel, code = message
        of, narrow = self._whole.records[channel], self._single.records.get(channel)
        value = decode(of, code)
        return [
            (id, (channel, encode(narrow, _project(of, value, self._id, id))))
            for id in range(self._id.size)
            if narrow and _is_own(of, value, self._id, id)
        ]

    def _split_state(self, state: State) -> list[State]:
        """Return for each id a state of the one-id slice with its part of the private variables."""
        values = self._machine.decode(state)
        parts = {name: self._split_value(name, values[name]) for name in self._private}
        ids = range(self._id.size)
        return [self._encode(tuple(own[id] for own in parts.values())) for id in ids]

    def _split_variable(self, name: str, value: t.Value) -> list[t.Value]:
        of, id = self._machine.system.variable(name).type, self._id
        return [
            _project(of, value, id, n) if _is_own(of, value, id, n) else self._blank[name]
            for n in range(id.size)
        ]

    def _encode_private(self, values: tuple[t.Value, ...]) -> State:
        return self._single.machine.encode(
            self._blank | dict(zip(self._private, values, strict=True))
        )


def _is_own(type: t.Type, value: t.Value, of: t.Symbols, id: int) -> bool:
    try:
        _project(type, value, of, id)
    except _ForeignError:
        return False
    return True


@functools.lru_cache(maxsize=4096)
def _project(type: t.Type, value: t.Value, of: t.Symbols, id: int) -> t.Value:
    """Return a value without the entries of other ids, for the one-id system. Raises `_ForeignError`."""
    match type:
        case _ if of not in t.inside(type):
            return value
        case t.Map(key, entry):
            pairs = zip(t.values(key), value, strict=True)
            return tuple(_project(entry, v, of, id) for k, v in pairs if _is_own(key, k, of, id))
        case t.Set(element) | t.Seq(element) | t.Bag(element):
            own = (_project(element, v, of, id) for v in value if _is_own(element, v, of, id))
            return frozenset(own) if isinstance(type, t.Set) else tuple(own)
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            fields = zip(t.field_types(type, value[0]), value[1:], strict=True)
            return value[0], *(_project(one, v, of, id) for one, v in fields)
    if value != id:
        raise _ForeignError
    return 0
