"""The visited set and the frontier of one search in C (`runtime/search.h`)."""

from __future__ import annotations

import ctypes
import functools
import sys
from collections.abc import Callable, Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple

from dsmc.backends.c.codegen.layout import Layout, box_register
from dsmc.base.limits import Interrupts
from dsmc.engine.machine import State
from dsmc.ir.system import System
from dsmc.search.native.binding.library import (
    MAX_WORD,
    Library,
    ObserverCallback,
    Resource,
    make_words,
    require_memory,
    require_nonnegative,
    view_array,
    view_bytes,
)
from dsmc.search.native.binding.signatures import POINTER, STOP_CALLBACK, U32, U64
from dsmc.search.native.code import NativeCode
from dsmc.search.native.observers import PartialResolver
from dsmc.search.space import LostTraceError


class Event(IntEnum):
    """The reason why C returned from a time slice. Checkpoints store these numbers."""

    FINISHED = 0  # the frontier is empty
    PAUSED = 1  # the time is up, or a milestone was passed
    DECIDED = 2  # a state or transition decided a property
    OVERLOADED = 3  # a state has more messages than the load limit
    NO_MEMORY = 4
    STATE_LIMIT = 5


class HitKind(IntEnum):
    """The place where the search found a violation or a witness. Checkpoints store these numbers."""

    STEP = 0  # while expanding a state: in one of its steps, or because it has none
    STATE = 1  # in a stored state
    OUTSIDE = 2  # in a successor that `explore while` excludes
    NONE = 3  # the property is undecided
    KEY = 4  # no property: the trace leads to a given state


class TraceStatus(IntEnum):
    """The outcome of reconstructing a trace."""

    NO_MEMORY = 0
    FOUND = 1
    LOST = 2


class Decision(NamedTuple):
    """The place where a property was decided. Level 1 holds the initial states."""

    level: int
    kind: HitKind


class Counts(NamedTuple):
    """The size of a search so far."""

    states: int
    transitions: int
    initial: int
    #: The levels begun, or the greatest depth of a depth-first search.
    levels: int
    #: The states of the last level, or of the depth-first stack.
    frontier: int
    #: The shared subtrees of the compressed states.
    nodes: int
    #: The number of states that `list_overloaded` returns.
    overloaded: int
    #: The sum of the orbit sizes under symmetry, or 0 if it is too large to count.
    unreduced: int
    #: The storage of the states that may go to a file: the expanded ones, or all with fingerprints.
    spillable_words: int


class Covering(NamedTuple):
    """The effort of subsumption in a search whose states stand for many (`runtime/cover.c`)."""

    comparisons: int
    #: The attempts to unite two regions.
    unions: int
    #: The most states of one shape.
    most: int


class Extent(NamedTuple):
    """The size of a search at the end of its last complete level. Checkpoints store these fields."""

    #: The lengths of the three arrays of `Search.view_arrays`, in words.
    states: int
    levels: int
    nodes: int
    transitions: int
    initial: int
    #: The `Event` with which the level ended.
    event: int
    #: The arguments of `Search.set_load_limit`.
    load_limit: int
    grows: int
    #: Unused, but part of the stored format.
    looked: int = 0
    unreduced: int = 0


class Search(Resource):
    """A search for the given `properties`, which runs in time slices. C identifies a state by a key.

    `resolve` answers observer queries in place of this process's observers, and `renumber` then
    translates the observers' state numbers in decoded states. The caller closes `code`.
    """

    def __init__(
        self,
        code: NativeCode,
        system: System,
        layout: Layout,
        properties: frozenset[int],
        *,
        threads: int = 1,
        max_states: int | None = None,
        fingerprints: bool = False,
        resolve: PartialResolver | None = None,
        renumber: Callable[[State], State] | None = None,
    ) -> None:
        self.layout, self.threads = layout, threads
        self._code, self._renumber = code, renumber
        self._property_count = len(system.properties)
        self._c = Library(code.runtime)
        bitset = (U64 * (self._property_count // 64 + 1))()
        for number in properties:
            bitset[number // 64] |= 1 << number % 64
        limit = MAX_WORD if max_states is None else max_states
        model = code.model.address("dsmc_model")
        self._handle = require_memory(
            self._c.dsmc_open(model, threads, bitset, limit, fingerprints)
        )
        self._c.dsmc_thread_stack(self._handle, code.stack.size)
        self._interrupts = Interrupts(functools.partial(self._c.dsmc_cancel, self._handle, True))
        # C keeps pointers to both callbacks, so they must live as long as the search.
        self._observers = ObserverCallback(system.observers, self._interrupts, resolve)
        self._should_stop = STOP_CALLBACK()
        self._c.dsmc_observers(self._handle, self._observers.function)
        self._boxes: dict[int, list[int]] = {}
        self._is_depth_first = self._is_in_background = False
        self._decided_initially: frozenset[int] = frozenset()

    def close(self) -> None:
        """Free the visited set."""
        handle, self._handle = self._handle, 0
        if handle:
            self._c.dsmc_close(handle)

    def _run(self, function: Callable[..., int], *arguments: object) -> int:
        """Call a C function on the search. Ctrl-C or a limit cancels it, and is raised afterwards."""
        try:
            with self._interrupts:
                result = self._code.stack.call(function, self._handle, *arguments)
        except KeyboardInterrupt:
            self.cancel(is_cancelled=False)
            raise
        self._observers.raise_error()
        return result

    # ------------------------------------------------------------ searching

    def set_stop_check(self, should_stop: Callable[[], bool]) -> None:
        """Set the function that C polls when the expansion of one state outlasts its time slice."""
        interrupts = self._interrupts

        def is_over() -> bool:
            # During a pause, a pending interrupt may be meant only for the work of that pause.
            return (interrupts.pending and not self._is_in_background) or should_stop()

        self._should_stop = STOP_CALLBACK(is_over)
        self._c.dsmc_ask(self._handle, self._should_stop)

    def set_load_limit(self, messages: int, grows_since: int = 0) -> None:
        """Report states with more messages in flight than this as `Event.OVERLOADED`.

        `grows_since` is the level at which unbounded growth was first found; checkpoints save it.
        """
        self._c.dsmc_load_limit(self._handle, messages, grows_since)

    def begin(self) -> Event:
        """Store the initial states and evaluate the properties on them."""
        return Event(self._run(self._c.dsmc_begin))

    def switch_to_depth_first(self) -> None:
        """Make `advance` search depth-first. Call it directly after `begin`."""
        self._is_depth_first, self._decided_initially = True, frozenset(self.list_decisions())
        require_memory(self._c.dsmc_first_dive(self._handle))

    def advance(self, seconds: float, milestone: int = MAX_WORD) -> Event:
        """Expand states for a time slice, which also ends at `milestone` transitions in all."""
        self._c.dsmc_milestone(self._handle, milestone)
        expand = self._c.dsmc_dive if self._is_depth_first else self._c.dsmc_run
        return Event(self._run(expand, seconds))

    def advance_in_background(self, seconds: float, milestone: int) -> Event:
        """Like `advance`, for a breadth-first search without observers, in a thread that has the
        stack for its model. The thread that owns the search handles the limits and Ctrl-C.
        """
        self._c.dsmc_milestone(self._handle, milestone)
        self._is_in_background = True
        event = self._c.dsmc_run(self._handle, seconds)
        self._is_in_background = False
        return Event(event)

    def leave_cores(self, count: int) -> None:
        """Start so many fewer threads from now on."""
        self._c.dsmc_leave_cores(self._handle, count)

    def end_slice(self) -> None:
        """Make the time slice that another thread runs end soon. The search can continue after it."""
        self._c.dsmc_milestone(self._handle, 0)

    def cancel(self, *, is_cancelled: bool = True) -> None:
        """End the search even in the middle of a state, or allow the reconstruction of traces again."""
        self._c.dsmc_cancel(self._handle, is_cancelled)

    def upgrade_code(self) -> None:
        """Switch to the system compiler's code where it is ready. Call it between time slices."""
        if self._c.upgrade():
            require_memory(self._c.dsmc_adopt(self._handle, self.threads))
        if self._code.model.arrived():
            self._c.dsmc_swap(self._handle, self._code.model.address("dsmc_model"))

    def spill(self, descriptor: int) -> bool:
        """Move the spillable states to an open file, and return whether it had room for them."""
        file = descriptor
        if sys.platform == "win32":
            import msvcrt

            file = msvcrt.get_osfhandle(descriptor)
        return bool(self._c.dsmc_cool(self._handle, file))

    # ------------------------------------------------------------ progress

    def _read_statistics(self) -> list[int]:
        """Return the fields of `Counts`, followed by the flag for fingerprints."""
        numbers = (U64 * (len(Counts._fields) + 1))()
        self._c.dsmc_stats(self._handle, numbers)
        return list(numbers)

    def counts(self) -> Counts:
        """Return the size of the search so far."""
        return Counts(*self._read_statistics()[:-1])

    def count_observer_calls(self) -> int:
        """Return how often the complete levels have called an observer. C caches each answer."""
        return self._c.dsmc_questions(self._handle)

    @property
    def has_fingerprints(self) -> bool:
        """Whether states are compared by fingerprints. States of one word are always exact."""
        return bool(self._read_statistics()[-1])

    def list_decisions(self) -> dict[int, Decision]:
        """Return the place of the violation or witness of each decided property."""
        levels, kinds = (U32 * self._property_count)(), (U32 * self._property_count)()
        self._c.dsmc_decided(self._handle, levels, kinds)
        return {
            number: Decision(level, HitKind(kind))
            for number, (level, kind) in enumerate(zip(levels, kinds, strict=True))
            if kind != HitKind.NONE
        }

    def list_overloaded(self) -> list[int]:
        """Return the keys of the frontier states that exceed the load limit.

        A depth-first search returns the path to one such state instead.
        """
        keys = (U64 * self.counts().overloaded)()
        self._c.dsmc_loaded(self._handle, keys)
        return list(keys)

    def approximate(self, precision: int, most_similar: int) -> None:
        """Set the precision of a model with subsumption, before the search begins."""
        self._c.dsmc_approximate(self._handle, precision, most_similar)

    def measure_covering(self) -> Covering:
        """Return the effort of subsumption so far, if the model has it."""
        numbers = (U64 * len(Covering._fields))()
        self._c.dsmc_covering(self._handle, numbers)
        return Covering(*numbers)

    def match_outlines(self, states: Sequence[Sequence[int]]) -> list[list[int]]:
        """Return for each state, given by its words, the keys of the stored ones with its outline."""
        words = make_words([word for state in states for word in state])
        groups, address = (U64 * len(states))(), POINTER()
        count = require_nonnegative(
            self._run(self._c.dsmc_match, words, len(states), groups, ctypes.byref(address))
        )
        pairs = view_array(address.value, 2 * count, "Q")
        keys: dict[int, list[int]] = {group: [] for group in groups}
        for group, key in zip(pairs[::2], pairs[1::2], strict=True):
            if group in keys:
                keys[group].append(key)
        return [keys[group] for group in groups]

    # ------------------------------------------------------------ checkpoints

    def extent(self) -> Extent:
        """Return the size of the search at the end of its last complete level."""
        numbers = (U64 * len(Extent._fields))()
        self._c.dsmc_mark(self._handle, numbers)
        return Extent(*numbers)

    def view_arrays(self, extent: Extent) -> dict[str, memoryview]:
        """Return the append-only arrays `states`, `levels` and `nodes`, to be saved or filled."""
        addresses = {name: POINTER() for name in ("states", "levels", "nodes")}
        outputs = map(ctypes.byref, addresses.values())
        require_memory(self._c.dsmc_arrays(self._handle, make_words(extent), *outputs))
        return {
            name: view_bytes(address.value, 8 * getattr(extent, name))
            for name, address in addresses.items()
        }

    def renew_forms(self) -> None:
        """Make `restore` replace each stored state by its present canonical form."""
        self._c.dsmc_renew_forms(self._handle)

    def restore(self, extent: Extent, decisions: Mapping[int, Decision]) -> None:
        """Rebuild the visited set from the arrays that the caller has filled, in place of `begin`."""
        levels = (U32 * self._property_count)()
        kinds = (U32 * self._property_count)(*[HitKind.NONE] * self._property_count)
        for number, decision in decisions.items():
            levels[number], kinds[number] = decision
        require_memory(self._run(self._c.dsmc_restore, make_words(extent), levels, kinds))

    # ------------------------------------------------------------ traces and states

    def find_trace(self, prop: int, decision: Decision, seconds: float) -> list[int]:
        """Return the keys of the trace that decided a property. Raises `LostTraceError`.

        Among the shortest traces, C prefers the one that Python would choose, for at most `seconds`.
        A depth-first search saves its stack at each hit instead, except for hits in initial states.
        """
        keys = (U64 * decision.level)()
        if self._is_depth_first and prop not in self._decided_initially:
            self._c.dsmc_way(self._handle, prop, keys)
        else:
            paths = 1
            status = self._run(
                self._c.dsmc_trace, prop, decision.kind, paths, decision.level, keys, seconds
            )
            _require_trace(status)
        return list(keys)

    def find_paths(self, level: int, keys: Sequence[int], seconds: float) -> list[list[int]]:
        """Return the keys of shortest paths to some states of a level. Raises `LostTraceError`.

        C tracks at most 16 targets at once. `seconds` is as in `find_trace`.
        """
        count, unused_property = len(keys), 0
        # C reads the targets from this buffer, and writes step i of path j at i * count + j.
        interleaved = (U64 * (level * count))(*keys)
        status = self._run(
            self._c.dsmc_trace, unused_property, HitKind.KEY, count, level, interleaved, seconds
        )
        _require_trace(status)
        return [interleaved[first::count] for first in range(count)]

    def get_key(self, index: int) -> int:
        """Return the key of a state by its position in discovery order. Needs an exact store."""
        return self._c.dsmc_key_at(self._handle, index)

    def decode(self, key: int) -> State:
        """Return the state with a key, in the form of the Python engine.

        In C it is some words of bit fields, then a reference for each value of unbounded size (a box).
        """
        words = (U64 * (self.layout.words + 1))()
        require_memory(self._c.dsmc_state(self._handle, key, words))
        count = self.layout.packed_words
        packed = sum(words[index] << 64 * index for index in range(count))
        boxes = tuple(
            box_register(type_, words[count + index], self._read_box)
            for index, type_ in enumerate(self.layout.boxed.values())
        )
        state = self.layout.to_reference(packed, boxes)
        return self._renumber(state) if self._renumber else state

    def _read_box(self, reference: int) -> list[int]:
        """Return the leaves of the tree that stores a value of unbounded size."""
        if reference not in self._boxes:
            leaves = (U32 * self._c.dsmc_box(self._handle, reference, None))()
            self._c.dsmc_box(self._handle, reference, leaves)
            self._boxes[reference] = list(leaves)
        return self._boxes[reference]


def _require_trace(status: int) -> None:
    """Raise the error for a `TraceStatus` other than `FOUND`."""
    if status != TraceStatus.FOUND:
        raise LostTraceError if status == TraceStatus.LOST else MemoryError
