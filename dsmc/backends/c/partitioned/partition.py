"""One partition of the visited set: the Python side of `runtime/partition.c`."""

from __future__ import annotations

import ctypes
import time
from collections.abc import Sequence
from functools import partial
from pickle import PickleBuffer
from typing import Any, TypeAlias

from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.partitioned.observers import ObserverClient
from dsmc.backends.c.search.driver import FINISHED, LOST, NO_MEMORY, NO_ROOM, Driver, view_bytes
from dsmc.backends.c.search.explore import compile_tiers, describe_engine
from dsmc.base.frozen import Frozen
from dsmc.engine.machine import State
from dsmc.engine.outcome import Engine, Limits
from dsmc.ir.system import System

#: A round ends when there are this many bytes for each owner. Ray is much slower on smaller objects.
_BATCH_BYTES = 4 << 20
_ROUND_SECONDS = 1.0
#: After this much time in TinyCC's code, the system compiler is started.
_OPTIMISE_AFTER = 0.1
#: How many of a level's states with many messages are examined for an unbounded channel.
_SUSPECTS = 16
#: The observer transitions of this many states are fetched together.
_TRIAL_STATES = 4096

#: Views of the runtime's memory, valid until the next call. Ray serialises them without a copy.
Buffers: TypeAlias = Sequence[PickleBuffer]


class Model(Frozen):
    """What every worker needs to compile and search: the system and its generated C."""

    system: System
    text: str
    wanted: frozenset[int]
    states: int | None = None
    fingerprints: bool = False
    compiler: str = ""


class Located(Frozen):
    """A state for the reference engine, and encoded for other partitions."""

    state: State
    encoded: bytes


class Counts(Frozen):
    """The progress of a partition. `transitions` and `sent` bytes are since its last counts."""

    states: int
    frontier: int
    unreduced: int
    transitions: int
    sent: int
    #: Whether the whole frontier is expanded.
    is_expanded: bool
    decided: dict[int, tuple[int, int]]
    overloaded: tuple[Located, ...]
    has_fingerprints: bool
    engine: Engine


class Partition:
    """The states that worker `index` of `count` owns. Every method may raise `MemoryError`.

    Partitions in different processes need a common `resolve` for observers.
    """

    def __init__(
        self,
        model: Model,
        index: int,
        count: int,
        threads: int,
        resolve: ObserverClient | None = None,
    ) -> None:
        self._count, self._threads, self._observers = count, threads, resolve
        self._tiers = compile_tiers(model.text, model.compiler)
        self._driver = Driver(
            model.system,
            Layout(model.system),
            *self._tiers,
            threads,
            model.wanted,
            Limits(model.states),
            fingerprints=model.fingerprints,
            resolve=resolve,
        )
        batch = _BATCH_BYTES // 8 * max(1, count - 1) // threads
        self._handle = self._driver.call("dsmc_part_open", index, count, threads, batch)
        if not self._handle:
            self._driver.close()
            raise MemoryError
        self._saved = self._driver.mark()
        self._transitions = self._sent = 0
        self._seconds = 0.0
        self._is_expanded = self._is_level_begun = False
        self._overloaded: tuple[Located, ...] = ()

    def close(self) -> None:
        """Free the memory."""
        self._driver.call("dsmc_part_close", self._handle)
        self._driver.close()
        for tier in self._tiers:
            tier.close()

    def _run(self, name: str, *arguments: Any) -> int:
        event: int = self._driver.call_with_search(name, *arguments)
        if event == NO_MEMORY:
            raise MemoryError
        return event

    def configure(self, decided: frozenset[int], load_limit: int) -> None:
        """Ignore decided properties, and report the states with more messages than the limit."""
        for number in decided:
            self._driver.call_with_search("dsmc_part_ignore", number)
        self._driver.load_limit(load_limit)

    def begin(self) -> Buffers:
        """Store the initial states, and return them as a saved level."""
        self._run("dsmc_part_begin", self._handle)
        return self._end_level()

    def expand(self) -> list[Buffers]:
        """Expand a part of the frontier, and return the successors for each owner."""
        if self._seconds > _OPTIMISE_AFTER:
            for tier in self._tiers:
                tier.order()
        self._driver.take_what_came()
        if self._observers and not self._is_level_begun:
            self._prefetch(self._observers)
        began, self._is_level_begun = time.perf_counter(), True
        self._is_expanded = self._run("dsmc_part_expand", self._handle, _ROUND_SECONDS) == FINISHED
        self._seconds += time.perf_counter() - began
        self._overloaded = ()
        return [
            [self._take_outbox(thread, owner) for thread in range(self._threads)]
            for owner in range(self._count)
        ]

    def _prefetch(self, observers: ObserverClient) -> None:
        """Fetch the frontier's observer transitions in batches, until a part of it needs none."""
        position = ctypes.c_uint64()

        def try_states(start: int) -> None:
            position.value = start
            self._run("dsmc_part_try", self._handle, ctypes.byref(position), _TRIAL_STATES)

        while observers.prefetch(partial(try_states, position.value)):
            pass

    def _take_outbox(self, thread: int, owner: int) -> PickleBuffer:
        at = ctypes.c_void_p()
        size = 8 * self._driver.call(
            "dsmc_part_outbox", self._handle, thread, owner, ctypes.byref(at)
        )
        self._sent += size
        return PickleBuffer(view_bytes(at.value, size))

    def absorb(self, inboxes: Sequence[Buffers]) -> None:
        """Store the states that other partitions sent."""
        for inbox in inboxes:
            batches = [bytes(batch) for batch in inbox]
            pointers = (ctypes.c_char_p * len(batches))(*batches)
            lengths = (ctypes.c_uint64 * len(batches))(*(len(batch) // 8 for batch in batches))
            self._run("dsmc_part_absorb", pointers, lengths, len(batches))

    def seal(self) -> Buffers:
        """Make the new states the frontier, and return them as a saved level."""
        self._run("dsmc_part_seal")
        self._is_level_begun = False
        return self._end_level()

    def _end_level(self) -> Buffers:
        self._overloaded = tuple(map(self._locate, self._driver.loaded()[:_SUSPECTS]))
        before, self._saved = self._saved, self._driver.mark()
        arrays = self._driver.arrays(self._saved)
        return PickleBuffer(arrays["states"][8 * before.states :]), PickleBuffer(
            arrays["nodes"][8 * before.nodes :]
        )

    def restore(self, level: Buffers) -> None:
        """Append a saved level. A new partition restores them all in order, in place of `begin`."""
        states, nodes = map(bytes, level)
        expected = self._saved.states + len(states) // 8, self._saved.nodes + len(nodes) // 8
        self._run("dsmc_part_restore", states, len(states) // 8, nodes, len(nodes) // 8)
        self._saved = self._driver.mark()
        assert (self._saved.states, self._saved.nodes) == expected

    def take_counts(self) -> Counts:
        """Return the progress."""
        driver = self._driver
        states, transitions, _, _, frontier = driver.stats()
        counts = Counts(
            states,
            frontier,
            driver.unreduced(),
            transitions - self._transitions,
            self._sent,
            self._is_expanded,
            driver.decided(),
            self._overloaded,
            driver.has_fingerprints(),
            describe_engine(*self._tiers, self._threads),
        )
        self._transitions, self._sent = transitions, 0
        return counts

    def find_goal(self, level: int, prop: int, kind: int) -> Located | None:
        """Return a state of a level (from 0) that decides a property."""
        return self._find("dsmc_part_find_goal", level, prop, kind)

    def find_parent(self, level: int, child: bytes) -> Located | None:
        """Return a state of a level (from 0) that has this successor."""
        return self._find("dsmc_part_find_parent", level, self._handle, child)

    def _find(self, name: str, *arguments: Any) -> Located | None:
        key = ctypes.c_uint64()
        found = self._driver.call_with_search(name, *arguments, ctypes.byref(key))
        if found == NO_ROOM:
            raise MemoryError
        return None if found == LOST else self._locate(key.value)

    def _locate(self, key: int) -> Located:
        at = ctypes.c_void_p()
        words = self._driver.call_with_search(
            "dsmc_part_encode", self._handle, key, ctypes.byref(at)
        )
        if not words:
            raise MemoryError
        return Located(self._driver.state(key), ctypes.string_at(at, 8 * words))
