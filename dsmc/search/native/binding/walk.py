"""Random walks in C (`runtime/simulation/simulate.h`)."""

from __future__ import annotations

import functools
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from enum import IntEnum
from typing import NamedTuple

from dsmc.backends.acting import nodes
from dsmc.backends.c.toolchain.tier import Tier
from dsmc.base.limits import Interrupts
from dsmc.engine.simulate import SCHEDULERS, Plan
from dsmc.ir.system import System
from dsmc.search.native.binding.library import (
    MAX_WORD,
    WORD_BYTES,
    Library,
    ObserverCallback,
    Resource,
    make_words,
    require_memory,
    require_nonnegative,
)
from dsmc.search.native.binding.signatures import STOP_CALLBACK, U32, U64
from dsmc.search.native.code import NativeCode


class _WalkEvent(IntEnum):
    """The reason why C returned from a time slice of a simulation."""

    FINISHED = 0
    PAUSED = 1
    NO_MEMORY = 2


class WalkCounts(NamedTuple):
    """The size of a simulation so far."""

    runs: int
    steps: int
    #: The distinct states, by their hashes.
    states: int
    initial: int
    longest: int
    #: For each action, how often it was taken, and how often it was enabled.
    taken: Counter[int]
    enabled: Counter[int]


class Walk(Resource):
    """The random runs of a plan, which C takes in time slices. The caller closes `code`.

    For each property in `shorter_than`, C records the shortest run that decides it, if that is shorter
    than the given length (None: any length). C polls `should_stop` while it expands a very large state.
    """

    def __init__(
        self,
        code: NativeCode,
        system: System,
        plan: Plan,
        shorter_than: Mapping[int, int | None],
        should_stop: Callable[[], bool],
    ) -> None:
        self._code = code
        self._c = Library(code.runtime)
        self._action_count = len(system.actions)

        interrupts = Interrupts()
        self._interrupts = interrupts
        # C keeps pointers to both callbacks, so they must live as long as the walk.
        self._observers = ObserverCallback(system.observers, interrupts, resolver=None)
        self._should_stop = STOP_CALLBACK(lambda: interrupts.pending or should_stop())

        with interrupts:
            handle = code.stack.call(
                self._c.dsmc_walk_open,
                code.model.address("dsmc_model"),
                make_words(_encode_plan(plan, system)),
                make_words(_encode_length_bounds(shorter_than, system)),
                self._observers.function,
                self._should_stop,
            )
        self._handle = require_memory(handle)
        interrupts.cancel = functools.partial(self._c.dsmc_walk_cancel, self._handle)

    def close(self) -> None:
        """Free the recorded runs and the hashes of the states."""
        handle = self._handle
        self._handle = 0
        if handle:
            self._c.dsmc_walk_close(handle)

    @property
    def observer_calls(self) -> int:
        """How often C has had to ask a history observer so far."""
        return self._observers.calls.total()

    def advance(self, seconds: float, milestone: int) -> bool:
        """Run a time slice, which also ends at `milestone` steps; return whether all runs are done."""
        self._c.dsmc_walk_milestone(self._handle, milestone)
        with self._interrupts:
            event = self._code.stack.call(self._c.dsmc_walk_run, self._handle, seconds)
        self._observers.raise_error()
        if event == _WalkEvent.NO_MEMORY:
            raise MemoryError
        return event == _WalkEvent.FINISHED

    def upgrade_code(self) -> None:
        """Switch to the system compiler's code where it is ready. Call it between time slices."""
        has_new_runtime = self._c.upgrade()
        has_new_model = self._code.model.arrived()
        if has_new_runtime or has_new_model:
            self._c.dsmc_walk_adopt(self._handle, self._code.model.address("dsmc_model"))

    def counts(self) -> WalkCounts:
        """Return the size of the simulation so far."""
        totals = (U64 * 5)()
        taken = (U64 * self._action_count)()
        enabled = (U64 * self._action_count)()
        self._c.dsmc_walk_stats(self._handle, totals, taken, enabled)

        runs, steps, states, initial, longest = totals
        return WalkCounts(
            runs, steps, states, initial, longest, _make_counter(taken), _make_counter(enabled)
        )

    def list_hashes(self) -> bytes:
        """Return the 64-bit hashes of the distinct states."""
        hashes = (U64 * self.counts().states)()
        self._c.dsmc_walk_hashes(self._handle, hashes)
        return bytes(hashes)

    def list_choices(self, prop: int) -> list[int]:
        """Return the run recorded for a property, if any: the indices of its initial state and steps."""
        count = self._c.dsmc_walk_witness(self._handle, prop, None)  # without a buffer, it counts
        choices = (U32 * count)()
        self._c.dsmc_walk_witness(self._handle, prop, choices)
        return list(choices)


def _make_counter(counts: Iterable[int]) -> Counter[int]:
    """Convert an array with a count for each action to a counter without zeros."""
    return Counter({action: count for action, count in enumerate(counts) if count})


def _encode_plan(plan: Plan, system: System) -> list[int]:
    """Return the fields of a `walk_plan` of C."""
    scheduler_number = list(SCHEDULERS).index(plan.scheduler)
    first_fault = MAX_WORD if plan.postpone_from is None else plan.postpone_from
    return [
        min(plan.runs, MAX_WORD),
        plan.depth,
        plan.seed & MAX_WORD,
        scheduler_number,
        len(system.actions),
        nodes(system),
        plan.first,
        first_fault,
    ]


def _encode_length_bounds(shorter_than: Mapping[int, int | None], system: System) -> list[int]:
    """Return for each property the length below which C records a run that decides it."""
    bounds = []
    for prop in range(len(system.properties)):
        # No run is shorter than 0, so C records none for the properties that are not listed.
        length = shorter_than.get(prop, 0)
        bounds.append(MAX_WORD if length is None else length)
    return bounds


class HashSet(Resource):
    """A set of 64-bit state hashes in the simulation's `runtime`, for the union of several walks."""

    def __init__(self, runtime: Tier) -> None:
        self._c = Library(runtime)
        self._handle = require_memory(self._c.dsmc_union_open())

    def close(self) -> None:
        """Free the set."""
        handle = self._handle
        self._handle = 0
        if handle:
            self._c.dsmc_union_close(handle)

    def add(self, hashes: bytes) -> int:
        """Add the result of `Walk.list_hashes`, and return the size of the set."""
        count = len(hashes) // WORD_BYTES
        return require_nonnegative(self._c.dsmc_union_add(self._handle, hashes, count))
