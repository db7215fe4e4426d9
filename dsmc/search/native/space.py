"""The state space of the C engine in this process, searched breadth-first or depth-first.

C runs in short time slices. Between two of them the loop checks its limits, faster code takes over,
and states are saved to a checkpoint or spilled to disk. If the loop pauses for longer, the search goes
on without it (see `lookahead`).
"""

from __future__ import annotations

import math
import time
from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, nullcontext
from functools import cache
from pathlib import Path

from dsmc.backends.c.codegen.generate import generate, supports_liveness
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import Interrupts, overtime
from dsmc.base.resources import cores, has_spare_memory, most_bytes
from dsmc.engine.machine import State
from dsmc.engine.outcome import Limits, Pump, Run, SearchConfig, Statistics
from dsmc.engine.pumps import Pumps
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.goal import Goal
from dsmc.search.native import binding
from dsmc.search.native.checkpoint.checkpointer import (
    Checkpoint,
    Checkpointer,
    Searched,
    find_layout,
    hash_searched,
)
from dsmc.search.native.checkpoint.numbering import Numbering
from dsmc.search.native.code import NativeCode
from dsmc.search.native.compiled import STATE_COST, CompiledSpace
from dsmc.search.native.lookahead import Lookahead
from dsmc.search.native.spill import SpillFile
from dsmc.search.result import Store
from dsmc.search.space import Control, Counts, Event

#: The seconds of a slice. They are shorter while a search is young, so that faster code takes over soon.
_FIRST_SLICE, _SLICE, _YOUNG = 0.02, 0.1, 0.2
#: The share of the remaining time for finding the Python engine's trace, before any shortest one will do.
_FIRST_RUN_SHARE = 0.5

_EVENTS = {
    binding.Event.PAUSED: Event.PAUSED,
    binding.Event.DECIDED: Event.EVALUATED,
    binding.Event.OVERLOADED: Event.CROWDED,
    binding.Event.STATE_LIMIT: Event.FULL,
    binding.Event.FINISHED: Event.EXHAUSTED,
}


class NativeSpace(CompiledSpace):
    """One search in C. Close it to free its states.

    Raises `CompileError` if no compiler works, and later `Mistakes` if a checkpoint belongs to another
    search.
    """

    def __init__(
        self,
        machine: PythonMachine,
        goal: Goal,
        config: SearchConfig,
        limits: Limits,
        symmetric: tuple[Symmetric, ...],
        requested: float,
    ) -> None:
        super().__init__(machine, symmetric, requested)
        where = Checkpoint(Path(config.checkpoint), config.resume, config.provenance)
        system, model = machine.system, config.checkpoint and hash_searched(machine, symmetric)
        layout = Layout(system, model and find_layout(where, model))
        self.is_depth_first = config.depth_first
        self._deadline = math.inf if limits.seconds is None else requested + limits.seconds
        text = generate(system, layout, symmetric, stubborn=machine.stubborn)
        with ExitStack() as stack:
            self._code = stack.enter_context(closing(NativeCode(text, config.compiler)))
            self._spill = stack.enter_context(closing(SpillFile()))
            numbering = Numbering(machine) if config.checkpoint and system.observers else None
            #: The visited states, on which liveness is checked after the search.
            self.search = stack.enter_context(
                binding.Search(
                    self._code,
                    system,
                    layout,
                    goal.properties,
                    threads=_count_threads(config, machine, symmetric),
                    max_states=limits.states,
                    fingerprints=config.fingerprints,
                    resolve=numbering.resolve if numbering else None,
                    renumber=numbering.share if numbering else None,
                )
            )
            self._lookahead = Lookahead(self.search, self._code.stack.size)
            stack.callback(self._lookahead.close)
            self._resources = stack.pop_all()
        stores_graph = self.store is Store.EXACT and not self.is_depth_first
        self.has_liveness_graph = stores_graph and supports_liveness(system)
        self._checkpoint: Checkpointer | None = None
        if config.checkpoint:
            searched = Searched(machine, symmetric, layout, text, goal.properties, goal.exhaustive)
            self._checkpoint = Checkpointer(where, self.search, numbering, searched, model)
        self._memory = limits.memory
        # Observers run in Python. Checkpoints and liveness checks read all stored states.
        needs_loop = system.observers or config.checkpoint or goal.exhaustive or self.is_depth_first
        self._may_look_ahead = self.search.threads > 1 and not needs_loop
        self._opened = time.perf_counter()
        #: The processor time that this thread has spent in C.
        self._searched = 0.0

    def close(self) -> None:
        """Free the states, and cancel a compilation that is still running."""
        self._resources.close()

    # ------------------------------------------------------------ time slices

    def begin(self, control: Control) -> Event:
        """Resume from the checkpoint if there is one, and otherwise store the initial states."""
        self.search.set_stop_check(control.must_stop)
        if self._checkpoint and self._checkpoint.resume(control.milestones) is not None:
            extent = self.search.extent()
            self._pumps = Pumps(self.machine, extent.load_limit, extent.grows)
            event = binding.Event(extent.event)
            self._end_slice(control, event)
            return self._translate(event)
        self._apply_load_limit()
        event = self.search.begin()
        if self.is_depth_first and self.counts().levels:  # else some initial states are missing
            self.search.switch_to_depth_first()
        return self._translate(event)

    def advance(self, control: Control) -> Event:
        """Search for one time slice."""
        if control.must_stop():
            return Event.PAUSED
        if (event := self._lookahead.take_slice()) is None:
            seconds = _FIRST_SLICE if self._is_young else _SLICE
            began = time.thread_time()
            event = self.search.advance(min(seconds, control.seconds_left), control.next_milestone)
            self._searched += time.thread_time() - began
        with self._look_ahead(control, event):
            self._end_slice(control, event)
        if self._may_look_ahead:  # the search goes on during the pauses
            self._code.optimise_if_due(time.perf_counter() - self._opened)
        else:  # faster code would not shorten them
            self._code.optimise_if_due(self._searched)
        self.search.upgrade_code()
        if self._checkpoint is not None:
            self._checkpoint.save_if_due()
        self._spill.spill_if_due(self.search)
        return self._translate(event)

    @property
    def _is_young(self) -> bool:
        return time.perf_counter() - self._opened <= _YOUNG

    def _look_ahead(self, control: Control, event: binding.Event) -> AbstractContextManager[None]:
        """Keep the other cores searching during a block, unless the loop may need the states."""
        if not self._may_look_ahead or self._is_young or event is not binding.Event.PAUSED:
            return nullcontext()
        memory = self._memory = self._memory or most_bytes()
        return self._lookahead.run(lambda: control.seconds_left > 0 and has_spare_memory(memory))

    @property
    def seconds_ahead(self) -> float:
        """How long C has searched during pauses."""
        return self._lookahead.seconds

    def catch_up(self) -> None:
        """Include what the search has found during the last pauses."""
        self._lookahead.catch_up()

    def _end_slice(self, control: Control, event: binding.Event) -> None:
        """Report progress after a time slice. C can rebuild a trace only between two levels."""
        if self.is_depth_first:
            control.end_slice(None, can_trace=False)
            return
        extent = self._lookahead.position.extent
        level_start = Counts(extent.states, extent.transitions, extent.levels, frontier=0)
        is_between_levels = event in (binding.Event.DECIDED, binding.Event.OVERLOADED)
        control.end_slice(level_start, can_trace=is_between_levels)

    def _translate(self, event: binding.Event) -> Event:
        """Return the loop's event for one of C. Raises `MemoryError` if C ran out of memory."""
        if event is binding.Event.NO_MEMORY:
            raise MemoryError
        if event is binding.Event.DECIDED and not self.counts().frontier:
            return Event.EXHAUSTED  # the hit was in the last level
        return _EVENTS[event]

    # ------------------------------------------------------------ checkpoints

    @overtime()
    def save_checkpoint(self, stopped: str) -> None:
        """Write a checkpoint, if one was requested and the reason `stopped` allows resuming."""
        if self._checkpoint is not None:
            with Interrupts():
                self._checkpoint.save_after_stop(stopped)

    def complete_checkpoint(self) -> None:
        """Add the last levels to the checkpoint, before a long phase such as the liveness check."""
        if self._checkpoint is not None:
            self._checkpoint.save_remaining_levels()

    # ------------------------------------------------------------ traces

    def list_decisions(self) -> dict[int, binding.Decision]:
        """Return the level and the kind of each hit."""
        return self._lookahead.position.decisions

    @property
    def _trace_seconds(self) -> float:
        """How long C may look for the trace that Python would give, before any shortest one will do."""
        return (self._deadline - time.perf_counter()) * _FIRST_RUN_SHARE

    def _find_path(self, prop: int, decision: binding.Decision) -> list[State]:
        """Return the stored states that lead to a hit."""
        keys = self.search.find_trace(prop, decision, self._trace_seconds)
        return [self.search.decode(key) for key in keys]

    def _find_paths(self, level: int, keys: Sequence[int]) -> Iterable[list[State]]:
        """Return the paths to some states of a level, all found in one pass over the levels."""
        paths = self.search.find_paths(level, keys, self._trace_seconds)
        decode = cache(self.search.decode)
        return ([decode(key) for key in path] for path in paths)

    # ------------------------------------------------------------ unbounded growth

    def _list_crowded(self) -> dict[State, int]:
        """Return the frontier states with too many messages in flight, with their keys."""
        return {self.search.decode(key): key for key in self.search.list_overloaded()}

    def _apply_load_limit(self) -> None:
        """Tell C above how many messages in flight to report a state. Checkpoints store that too."""
        self.search.set_load_limit(self._pumps.limit, self._pumps.since)

    def find_pump(self, seconds: float) -> Pump | None:
        """Look for repeatable steps that each time add messages to a channel.

        A depth-first search examines the top of its stack, as far as `_growth_allowance` pays for.
        """
        if not self.is_depth_first:
            return super().find_pump(seconds)
        stack, deadline = self.search.list_overloaded(), time.perf_counter() + seconds
        first = max(0, len(stack) - self._growth_allowance // STATE_COST)
        top = self._decode_suffix(stack[first:], deadline)
        pump = self._pumps.at_end_of(top)
        self._growth_cost += len(top) * STATE_COST
        self._apply_load_limit()
        if pump is None:
            return None
        stem = self._decode_suffix(stack[: -len(top)], deadline)
        if len(stem) + len(top) < len(stack):  # the time is up
            return None
        return Pump(Run((*stem, *pump.run.states)), len(stem) + pump.start)

    def _decode_suffix(self, keys: Sequence[int], deadline: float) -> list[State]:
        """Decode a path from its end, and return the suffix that is ready at the deadline."""
        states: list[State] = []
        for key in reversed(keys):
            if time.perf_counter() >= deadline:
                break
            states.append(self.search.decode(key))
        return states[::-1]

    # ------------------------------------------------------------ statistics

    @property
    def store(self) -> Store:
        """How visited states are recognised. A state of one word is always stored exactly."""
        return Store.FINGERPRINTS if self.search.has_fingerprints else Store.EXACT

    def counts(self) -> Counts:
        """Return the size of the search so far."""
        counts = self._lookahead.position.counts
        return Counts(counts.states, counts.transitions, counts.levels, counts.frontier)

    def count_observer_calls(self) -> int | None:
        """Return the calls of the complete levels, if the search has observers.

        Under symmetry their number depends on the order of the threads, and a resumed search repeats them.
        """
        varies = self.symmetric or self._checkpoint or self.is_depth_first
        is_counted = self.machine.system.observers and not varies
        return self.search.count_observer_calls() if is_counted else None

    def measure(self, *, is_exhausted: bool) -> Statistics:
        """Return the final counts. A depth-first search completes no depth unless it is exhaustive."""
        counts = self._lookahead.position.counts
        engine = self._code.describe_engine(self.search.threads)
        statistics = self._build_statistics(counts.initial, counts.unreduced, engine)
        if self.is_depth_first:
            complete_depth = counts.levels if is_exhausted else 0
            statistics = replace(statistics, depth=counts.levels, complete_depth=complete_depth)
        return replace(
            statistics, earlier=self._checkpoint.earlier_transitions if self._checkpoint else 0
        )

    def list_notes(self) -> tuple[str, ...]:
        """Return the remarks about the checkpoint and about fingerprints."""
        saved = self._checkpoint.list_notes() if self._checkpoint is not None else ()
        return (*saved, *super().list_notes())


def _count_threads(
    config: SearchConfig, machine: PythonMachine, symmetric: tuple[Symmetric, ...]
) -> int:
    """Choose the number of threads, so that counts are repeatable by default.

    Threads number an observer's states in any order. That can change a canonical form, and with it the
    stubborn set.
    """
    depends_on_order = machine.system.observers and symmetric and machine.stubborn
    is_sequential = config.depth_first or (depends_on_order and not config.threads)
    return 1 if is_sequential else config.threads or cores()
