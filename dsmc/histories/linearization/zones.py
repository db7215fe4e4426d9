"""Linearizability where each value tells which operation put it there (Gibbons and Korach 1997).

What was put there, with all that read it, is a block: nothing else may take effect in between. The
zone of a block lasts from the first end of one of its operations to the last beginning of one. If the
end is first, the zone is a forward one, and the block takes effect all through it; otherwise it can do
so at any one moment of its zone, which is a backward one. So there is a legal order if no two forward
zones overlap, and no backward one lies inside a forward one. Compare-and-sets and appends, which
follow what they saw, belong to its block: their order in it is known.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Sequence
from itertools import pairwise
from math import inf
from typing import NamedTuple

from dsmc.histories.linearization.blocks import (
    IMPOSSIBLE,
    Block,
    Blocks,
    Group,
    Impossible,
    is_read,
)
from dsmc.histories.model import Operation, Status, Truth, Value
from dsmc.histories.objects import Specification

# ---------------------------------------------------------------- register blocks
# The blocks of a register, with or without compare-and-set: which write was read is told by its value.


class _Ambiguous(Exception):
    """Several may have put a value there."""


class _Absent(Exception):
    """Nothing has put a value there that was read."""


def register_blocks(initial: Value, live: Sequence[Operation]) -> Blocks:
    """The blocks of what may have happened."""
    try:
        return _Registers(initial, live).blocks()
    except _Ambiguous:
        return None
    except _Absent:
        return IMPOSSIBLE


def _new(one: Operation) -> Value:
    """What a write or a compare-and-set puts there."""
    return _pair(one)[1] if one.f == "cas" else one.arg


def _pair(cas: Operation) -> tuple[Value, Value]:
    """What was expected, and what is new."""
    assert isinstance(cas.arg, tuple)
    expected, new = cas.arg
    return expected, new


class _Registers:
    """Operations by the values that they put there and need; None stands for the beginning."""

    def __init__(self, initial: Value, live: Sequence[Operation]) -> None:
        self._initial = initial
        self._writers: dict[Value, list[Operation]] = {}
        for one in live:
            if one.f in ("write", "cas"):
                self._writers.setdefault(_new(one), []).append(one)
        self._reads = [one for one in live if is_read(one)]
        self._changes = self._needed([one for one in live if one.f != "read"])

    def _writer(self, value: Value) -> Operation | None:
        """Who put a value there. Raises `_Ambiguous` or `_Absent`."""
        found: list[Operation | None] = [*self._writers.get(value, ())]
        found += [None] * (value == self._initial)
        if len(found) > 1:
            raise _Ambiguous
        if not found:
            raise _Absent
        return found[0]

    def _needed(self, changes: Sequence[Operation]) -> list[Operation]:
        """Those that ended, and those of whose effect something was seen."""
        kept = {one.id: one for one in changes if one.status is Status.OK}
        waiting = [*self._reads, *kept.values()]
        while waiting:
            one = waiting.pop()
            writer = self._before(one)
            if writer is not None and writer.id not in kept:
                kept[writer.id] = writer
                waiting.append(writer)
        return list(kept.values())

    def _before(self, one: Operation) -> Operation | None:
        """What put that there which an operation saw; a write sees nothing."""
        match one.f:
            case "write":
                return None
            case "cas":
                return self._writer(_pair(one)[0])
            case _:
                return self._writer(one.result)

    def blocks(self) -> Blocks:
        """A chain from each write, and from the beginning."""
        readers: dict[int | None, list[Operation]] = {}
        for read in self._reads:
            readers.setdefault(_id(self._before(read)), []).append(read)
        after: dict[int | None, Operation] = {}
        for cas in (one for one in self._changes if one.f == "cas"):
            if after.setdefault(_id(self._before(cas)), cas) is not cas:
                return IMPOSSIBLE  # the value was changed twice, and put there once
        roots = (None, *(one for one in self._changes if one.f == "write"))
        chains = [list(_chain(root, after)) for root in roots]
        if sum(map(len, chains)) <= len(self._changes):
            return IMPOSSIBLE  # some go round in a circle
        return [_block(chain, readers) for chain in chains]


def _id(one: Operation | None) -> int | None:
    return None if one is None else one.id


def _chain(
    root: Operation | None, after: dict[int | None, Operation]
) -> Sequence[Operation | None]:
    found = [root]
    while (following := after.get(_id(found[-1]))) is not None:
        found.append(following)
    return found


def _block(chain: Sequence[Operation | None], readers: dict[int | None, list[Operation]]) -> Block:
    groups: list[Group] = []
    for one in chain:
        groups += [() if one is None else (one,), tuple(readers.get(_id(one), ()))]
    return Block(tuple(groups), chain[0] is None)


# ---------------------------------------------------------------- text blocks
# The blocks of a text that grows: which pieces were there when it was read is told by the text.


def text_blocks(initial: Value, live: Sequence[Operation]) -> Blocks:
    """Texts that grow, of pieces that are all different and of which none begins another."""
    changes = [one for one in live if one.f != "get"]
    pieces = {one.arg: one for one in changes if isinstance(one.arg, str) and one.arg}
    unclear = any(later.startswith(piece) for piece, later in pairwise(sorted(pieces)))
    reads = [_Read(one.result, one) for one in live if is_read(one) and isinstance(one.result, str)]
    all_read = len(reads) == sum(map(is_read, live))
    if initial != "" or unclear or not all_read or len(pieces) < len(changes):
        return None
    return _Texts(pieces, reads).blocks()


class _Read(NamedTuple):
    """A text, and who read it."""

    text: str
    reader: Operation


class _Texts:
    """Each text that was read as the pieces that it was put together from."""

    def __init__(self, pieces: dict[str, Operation], reads: Sequence[_Read]) -> None:
        self._pieces = pieces
        self._sizes = sorted({len(piece) for piece in pieces})
        self._reads = sorted(reads, key=lambda read: -len(read.text))
        #: By the piece that was put, if one was: the longest text, and the readers by length.
        self._longest: dict[str | None, str] = {}
        self._readers: dict[str | None, dict[int, list[Operation]]] = {None: {}}

    def blocks(self) -> Blocks:
        """Each text with the beginnings of it that were read; what nobody saw is by itself."""
        for text, reader in self._reads:
            first = self._first(text)
            if not self._longest.setdefault(first, text).startswith(text):
                return IMPOSSIBLE
            self._readers.setdefault(first, {}).setdefault(len(text), []).append(reader)
        self._longest.setdefault(None, "")
        found: list[Block] = []
        for first, text in self._longest.items():
            groups = self._groups(first, text)
            if groups is None:
                return IMPOSSIBLE
            found.append(Block(groups, first is None))
        seen = [one.id for block in found for group in block.groups for one in group]
        if len(seen) != len(set(seen)):
            return IMPOSSIBLE  # a piece is in two texts
        unseen = {one.id: one for one in self._pieces.values() if one.status is Status.OK}
        for id in seen:
            unseen.pop(id, None)
        return found + [Block(((one,),), False) for one in unseen.values()]

    def _at(self, text: str, at: int) -> str | None:
        """The piece that stands there: only one can, as none begins another."""
        there = (text[at : at + size] for size in self._sizes)
        return next((piece for piece in there if piece in self._pieces), None)

    def _first(self, text: str) -> str | None:
        """The piece that was put, with which a text begins; None: it grew from the beginning."""
        piece = self._at(text, 0)
        return piece if piece is not None and self._pieces[piece].f == "put" else None

    def _groups(self, first: str | None, text: str) -> tuple[Group, ...] | None:
        """The pieces of a text in their order, with the readers of each beginning of it."""
        readers = dict(self._readers[first])
        groups: list[Group] = [tuple(readers.pop(0, ()))]
        at = 0
        while at < len(text):
            piece = self._at(text, at)
            if piece is None or (self._pieces[piece].f == "put" and at > 0):
                return None
            at += len(piece)
            groups += [(self._pieces[piece],), tuple(readers.pop(at, ()))]
        return None if readers else tuple(groups)  # who read half a piece read what nobody wrote


# ---------------------------------------------------------------- the order of blocks


class _Zone(NamedTuple):
    """From when to when; of a backward zone that is the moment at which its block takes effect."""

    start: float
    end: float
    block: Block


def ordered(
    spec: Specification, operations: Sequence[Operation]
) -> tuple[Operation, ...] | Impossible | None:
    """A legal order that respects real time, or that there is none; None where values do not tell."""
    blocks = _blocks(spec, operations)
    if blocks is None or blocks is IMPOSSIBLE:
        return blocks
    if any(_is_out_of_order(block) for block in blocks):
        return IMPOSSIBLE
    zones = [_Zone(_first_end(block), _last_begin(block), block) for block in blocks]
    forward = sorted((zone for zone in zones if zone.start < zone.end), key=lambda z: z.start)
    backward = [_placed(zone, forward) for zone in zones if zone.start >= zone.end]
    overlap = any(one.end > other.start for one, other in pairwise(forward))
    if overlap or None in backward:
        return IMPOSSIBLE
    placed = sorted((*filter(None, backward), *forward), key=_place)
    return tuple(one for zone in placed for group in zone.block.groups for one in group)


_MAKERS: dict[str, Callable[[Value, Sequence[Operation]], Blocks]] = {
    "register": register_blocks,
    "cas_register": register_blocks,
    "kv": text_blocks,
}


def _blocks(spec: Specification, operations: Sequence[Operation]) -> Blocks:
    """The blocks of the operations on one object."""
    live = [one for one in operations if one.status is not Status.FAIL]
    made = _MAKERS.get(spec.name)
    if made is None or not all(map(_is_plain, live)):
        return None
    return made(spec.initial, live)


def _is_plain(one: Operation) -> bool:
    """Did what changes something do so? A compare-and-set that did not says what the value was not."""
    if one.status is not Status.OK or one.f in ("read", "get"):
        return True
    return one.result == (Truth.TRUE if one.f == "cas" else None)


def _first_end(block: Block) -> float:
    """The initial state is there before all."""
    return -inf if block.initial else min(o.deadline for group in block.groups for o in group)


def _last_begin(block: Block) -> float:
    return max((o.invoked for group in block.groups for o in group), default=-inf)


def _is_out_of_order(block: Block) -> bool:
    """Did an operation end before one began that comes before it in the block?"""
    begun: float = -inf
    for group in block.groups:
        if any(one.deadline < begun for one in group):
            return True
        begun = max((begun, *(one.invoked for one in group)))
    return False


def _placed(zone: _Zone, forward: Sequence[_Zone]) -> _Zone | None:
    """A backward zone at the first moment that is in no forward one, if there is one."""
    moment, latest = zone.end, zone.start
    number = bisect_left(forward, moment, key=lambda other: other.start) - 1
    if number >= 0 and forward[number].end > moment:
        moment = forward[number].end
    return _Zone(moment, moment, zone.block) if moment <= latest else None


def _place(zone: _Zone) -> tuple[bool, float, float]:
    """The initial state, then by the beginnings; what is at one moment stands before what lasts."""
    return not zone.block.initial, zone.start, zone.end
