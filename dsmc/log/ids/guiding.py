"""Guides the search of a system with a few ids by the local graphs of each id alone.

The local graphs of all ids together would be their product. No proof depends on a guide, so the ids need
not be independent.
"""

from __future__ import annotations

import functools
from bisect import bisect_left
from collections.abc import Callable
from contextlib import suppress
from itertools import chain
from typing import NamedTuple

from dsmc.backends.codec import decode, encode
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.log.guide import Guide
from dsmc.log.nodes import Local, Message, SlicedMachine
from dsmc.log.timeline import Positions, Selection, Timeline, collect_field_types
from dsmc.log.whole import SystemChecker

#: The most ids, and the fewest lines, for which the guide is worth its cost.
_MOST_IDS = 16
_FEWEST_LINES = 30


class _View(NamedTuple):
    """The guide of one id."""

    guide: Guide
    #: By node and position in the whole log, the position among the lines of this id.
    positions: list[list[int]]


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
    """Return a guide for a system whose ids are the symbols called `name`, if each id has a guide."""
    fields = collect_field_types(whole.system)
    symbols = (
        field for field in chain.from_iterable(fields.values()) if isinstance(field, t.Symbols)
    )
    id_type = next((field for field in symbols if field.name == name), None)
    if id_type is None or not 1 < id_type.size <= _MOST_IDS:
        return None
    if sum(timeline.ends) < _FEWEST_LINES or not whole.sliced:
        return None
    single = compile_single()
    if single is None or single.names != whole.names:
        return None

    views = []
    for id in range(id_type.size):
        parts = [
            _select_lines(timeline, node, fields, id_type, id) for node in range(len(timeline.ends))
        ]
        view = _build_view(single, timeline, parts)
        if view is None:
            return None
        views.append(view)
    assert single.sliced is not None
    return ProductGuide(whole.machine, whole.sliced, single.sliced, id_type, views, timeline)


def _select_lines(
    timeline: Timeline, node: int, fields: dict[str, list[t.Type]], id_type: t.Symbols, id: int
) -> Selection:
    """Return the lines of a node that name no other id, in the terms of the one-id system."""
    positions = []
    lines = []
    for position, line in enumerate(timeline.lines[node]):
        with suppress(_ForeignError):
            values = tuple(
                None if value is None else _project(field, value, id_type, id)
                for field, value in zip(fields[line.event], line.values, strict=True)
            )
            positions.append(position)
            lines.append(replace(line, values=values))
    return Selection(node, positions, lines)


def _build_view(single: SystemChecker, timeline: Timeline, parts: list[Selection]) -> _View | None:
    """Find a guide for the lines of one id, preferably one in which no crash interrupts a step."""
    selected = timeline.select(single.system, parts)
    guide = single.find_guide(selected, interruptions=False)
    if guide is None:
        guide = single.find_guide(selected, interruptions=True)
    if guide is None:
        return None
    positions = [
        [bisect_left(part.positions, position) for position in range(end + 1)]
        for part, end in zip(parts, timeline.ends, strict=True)
    ]
    return _View(guide, positions)


class ProductGuide:
    """Guides the system with all ids by adding up the guides of the single ids."""

    def __init__(
        self,
        machine: PythonMachine,
        whole: SlicedMachine,
        single: SlicedMachine,
        id_type: t.Symbols,
        views: list[_View],
        timeline: Timeline,
    ) -> None:
        self._machine = machine
        self._whole = whole
        self._single = single
        self._id_type = id_type
        self._views = views
        self.ranks = timeline.ranks
        self._private = sorted(whole.slice.private & single.slice.private)
        self._defaults = {v.name: t.default(v.type) for v in single.machine.system.variables}

        self._split_states: dict[tuple[int, Local], list[State]] = {}
        self._split_message_cached = functools.cache(self._split_message)
        self._split_variable_cached = functools.cache(self._split_variable)
        self._encode_private_cached = functools.cache(self._encode_private)
        self._narrow_positions_cached = functools.cache(self._narrow_positions)

    def measure(self, node: int, position: int, state: State) -> int | None:
        """Return the sum of a node's distances for all ids, or None if one id cannot finish."""
        key = node, self._whole.nodes[node].project(state)
        if key not in self._split_states:
            self._split_states[key] = self._split_state(state)
        total = 0
        for view, id_state in zip(self._views, self._split_states[key], strict=True):
            distance = view.guide.measure(node, view.positions[node][position], id_state)
            if distance is None:
                return None
            total += distance
        return total

    def count_uses(self, message: Message, positions: Positions) -> int:
        """See `Advice`."""
        return sum(
            self._views[id].guide.count_uses(
                id_message, self._narrow_positions_cached(id, positions)
            )
            for id, id_message in self._split_message_cached(message)
        )

    def is_awaited(self, message: Message, node: int, positions: Positions) -> bool:
        """See `Advice`."""
        return any(
            self._views[id].guide.is_awaited(
                id_message, node, self._narrow_positions_cached(id, positions)
            )
            for id, id_message in self._split_message_cached(message)
        )

    def _narrow_positions(self, id: int, positions: Positions) -> Positions:
        view = self._views[id]
        return tuple(view.positions[node][position] for node, position in enumerate(positions))

    def _split_message(self, message: Message) -> list[tuple[int, Message]]:
        """Return the ids that a message concerns, each with the message in the one-id system."""
        channel, code = message
        single_record = self._single.records.get(channel)
        if single_record is None:
            return []
        record = self._whole.records[channel]
        value = decode(record, code)
        messages: list[tuple[int, Message]] = []
        for id in range(self._id_type.size):
            with suppress(_ForeignError):
                projected = _project(record, value, self._id_type, id)
                messages.append((id, (channel, encode(single_record, projected))))
        return messages

    def _split_state(self, state: State) -> list[State]:
        """Return for each id a state of the one-id slice with its part of the private variables."""
        values = self._machine.decode(state)
        variables = [self._split_variable_cached(name, values[name]) for name in self._private]
        return [
            self._encode_private_cached(tuple(by_id[id] for by_id in variables))
            for id in range(self._id_type.size)
        ]

    def _split_variable(self, name: str, value: t.Value) -> list[t.Value]:
        """Return each id's part of a variable. That is the default if the value names another id."""
        value_type = self._machine.system.variable(name).type
        parts = []
        for id in range(self._id_type.size):
            try:
                parts.append(_project(value_type, value, self._id_type, id))
            except _ForeignError:
                parts.append(self._defaults[name])
        return parts

    def _encode_private(self, values: tuple[t.Value, ...]) -> State:
        private = dict(zip(self._private, values, strict=True))
        return self._single.machine.encode(self._defaults | private)


def _belongs_to(value_type: t.Type, value: t.Value, id_type: t.Symbols, id: int) -> bool:
    try:
        _project(value_type, value, id_type, id)
    except _ForeignError:
        return False
    return True


@functools.lru_cache(maxsize=4096)
def _project(value_type: t.Type, value: t.Value, id_type: t.Symbols, id: int) -> t.Value:
    """Return a value without the entries of other ids, for the one-id system. Raises `_ForeignError`."""
    if id_type not in t.inside(value_type):
        return value
    match value_type:
        case t.Map(key_type, entry_type):
            pairs = zip(t.values(key_type), value, strict=True)
            kept = [entry for key, entry in pairs if _belongs_to(key_type, key, id_type, id)]
            return tuple(_project(entry_type, entry, id_type, id) for entry in kept)
        case t.Set(item_type) | t.Seq(item_type) | t.Bag(item_type):
            kept = [item for item in value if _belongs_to(item_type, item, id_type, id)]
            items = (_project(item_type, item, id_type, id) for item in kept)
            return frozenset(items) if isinstance(value_type, t.Set) else tuple(items)
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            case, *fields = value
            typed_fields = zip(t.field_types(value_type, case), fields, strict=True)
            return case, *(
                _project(field_type, field, id_type, id) for field_type, field in typed_fields
            )
    if value != id:
        raise _ForeignError
    return 0  # the only id of the one-id system
