"""One worker's share of a distributed visited set (`runtime/cluster/partition.h`)."""

from __future__ import annotations

import ctypes
from collections.abc import Callable, Sequence

from dsmc.search.native.binding.library import (
    WORD_BYTES,
    Resource,
    make_words,
    require_memory,
    view_bytes,
)
from dsmc.search.native.binding.search import Event, HitKind, Search, TraceStatus
from dsmc.search.native.binding.signatures import POINTER, U64


class Partition(Resource):
    """Makes a search store only the states that hash to worker `index` of `count`.

    Other successors go to their owners' outboxes, and a thread pauses when those hold `batch_words`.
    Levels count from 0 here. Close the partition before the search.
    """

    def __init__(self, search: Search, index: int, count: int, batch_words: int) -> None:
        self._search = search
        self._c = search._c
        handle = self._c.dsmc_part_open(index, count, search.threads, batch_words)
        self._handle = require_memory(handle)

    def close(self) -> None:
        """Free the outboxes."""
        handle = self._handle
        self._handle = 0
        if handle:
            self._c.dsmc_part_close(handle)

    def _run(self, function: Callable[..., int], *arguments: object) -> Event:
        """Call a C function that takes the search and returns an event."""
        event = Event(self._search._run(function, *arguments))
        if event is Event.NO_MEMORY:
            raise MemoryError
        return event

    def ignore(self, prop: int) -> None:
        """Stop evaluating a property, because some partition has decided it."""
        self._search._run(self._c.dsmc_part_ignore, prop)

    def begin(self) -> None:
        """Store the initial states that this partition owns."""
        self._run(self._c.dsmc_part_begin, self._handle)

    def expand(self, seconds: float) -> bool:
        """Expand states until the time is up or the outboxes are full; return whether none is left."""
        event = self._run(self._c.dsmc_part_expand, self._handle, seconds)
        return event is Event.FINISHED

    def expand_on_trial(self, position: int, count: int) -> int:
        """Expand `count` frontier states only for their observer queries, and discard the successors.

        `position` is 0 for the start of the frontier. Returns the position of the next state.
        """
        cursor = U64(position)
        self._run(self._c.dsmc_part_try, self._handle, ctypes.byref(cursor), count)
        return cursor.value

    def view_outbox(self, thread: int, owner: int) -> memoryview:
        """Return the states that a thread has found for an owner, valid until the next `expand`."""
        address = POINTER()
        words = self._c.dsmc_part_outbox(self._handle, thread, owner, ctypes.byref(address))
        return view_bytes(address.value, WORD_BYTES * words)

    def absorb(self, batches: Sequence[bytes]) -> None:
        """Add the new states from the outboxes of other partitions to the next level."""
        pointers = (ctypes.c_char_p * len(batches))(*batches)
        lengths = make_words([len(batch) // WORD_BYTES for batch in batches])
        self._run(self._c.dsmc_part_absorb, pointers, lengths, len(batches))

    def seal_level(self) -> None:
        """End the level, and make its new states the frontier."""
        self._run(self._c.dsmc_part_seal)

    def restore_level(self, states: bytes, nodes: bytes) -> None:
        """Append a saved level: its compressed states and their new subtrees."""
        state_words = len(states) // WORD_BYTES
        node_words = len(nodes) // WORD_BYTES
        self._run(self._c.dsmc_part_restore, states, state_words, nodes, node_words)

    def find_hit(self, level: int, prop: int, kind: HitKind) -> int | None:
        """Return the key of a state of a level that decides a property, if this partition has one."""
        return self._find(self._c.dsmc_part_find_goal, level, prop, kind)

    def find_parent(self, level: int, child: bytes) -> int | None:
        """Return the key of a predecessor of a state in a level, if this partition has one.

        `child` is that state, as `encode` of any partition has returned it.
        """
        return self._find(self._c.dsmc_part_find_parent, level, self._handle, child)

    def _find(self, function: Callable[..., int], *arguments: object) -> int | None:
        """Call a C function that returns a `TraceStatus` and writes a key to its last argument."""
        key = U64()
        status = self._search._run(function, *arguments, ctypes.byref(key))
        if status == TraceStatus.NO_MEMORY:
            raise MemoryError
        return key.value if status == TraceStatus.FOUND else None

    def encode(self, key: int) -> bytes:
        """Return a stored state by value, since its key means nothing to other partitions."""
        address = POINTER()
        word_count = self._search._run(
            self._c.dsmc_part_encode, self._handle, key, ctypes.byref(address)
        )
        require_memory(word_count)
        return ctypes.string_at(address, WORD_BYTES * word_count)
