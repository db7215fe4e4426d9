"""`engine.search.explore` on a cluster: the same verdicts, counts and trace lengths."""

from __future__ import annotations

import math
import time
from contextlib import closing

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.partitioned.coordinator import Coordinator
from dsmc.backends.c.partitioned.partition import Model
from dsmc.backends.c.search.growth import Growth
from dsmc.backends.c.search.result import Ended, Result
from dsmc.backends.c.search.told import Told
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.cluster import connect
from dsmc.base.frozen import replace
from dsmc.base.limits import no_overtime, overtime
from dsmc.engine.outcome import Engine, Explored, Limits, Pump, SearchConfig
from dsmc.engine.search import FIRST_FOUND, GROWS, Progress, Watcher, states_limit, time_limit
from dsmc.engine.stop import Stopped, stop_of
from dsmc.reduce.symmetry.permute import Symmetric

#: Progress lists up to this many workers, and otherwise the smallest and the largest.
_LISTED = 8


def explore(
    machine: PythonMachine,
    wanted: frozenset[int],
    config: SearchConfig,
    limits: Limits,
    to_the_end: bool,
    watch: Watcher | None,
    symmetric: tuple[Symmetric, ...],
) -> Explored:
    """Search breadth-first. The memory limit applies to each worker. Raises `CompileError`."""
    asked = time.perf_counter()
    text = generate(machine.system, Layout(machine.system), symmetric, stubborn=machine.stubborn)
    model = Model(machine.system, text, wanted, limits.states, config.fingerprints, config.compiler)
    with (
        connect(config.cluster, config.workers) as cluster,
        overtime(),
        closing(Coordinator(cluster, model, config, limits.memory)) as space,
    ):
        search = _Search(machine, space, limits, watch, asked)
        ended = search.run(None if to_the_end else wanted - limits.aside)
        result = Result(machine, space, Told(machine, space, symmetric), None)
        return result.of(ended, limits.untold, _describe_engine(space), search.pump)


class _Search:
    def __init__(
        self,
        machine: PythonMachine,
        space: Coordinator,
        limits: Limits,
        watch: Watcher | None,
        asked: float,
    ) -> None:
        self._space, self._limits, self._watch = space, limits, watch
        self._asked = self._began = asked
        self._deadline = math.inf if limits.seconds is None else asked + limits.seconds
        self._growth = Growth(machine, space)
        self.pump: Pump | None = None

    @property
    def _seconds(self) -> float:
        return time.perf_counter() - self._began

    def run(self, needed: frozenset[int] | None) -> Ended:
        """Search until the `needed` properties are decided, or with None to the end."""
        try:
            stopped = self._run_levels(needed)
        except (KeyboardInterrupt, MemoryError) as error:
            stopped = stop_of(error)
        finished = not stopped and not self._space.stats()[4]
        return Ended(stopped, finished, False, self._seconds, self._began - self._asked)

    @no_overtime()
    def _run_levels(self, needed: frozenset[int] | None) -> str:
        space = self._space
        self._growth.begin()
        space.begin()
        self._began = time.perf_counter()
        while space.stats()[4]:
            if space.loaded():
                self.pump = self._growth.look(self._deadline - time.perf_counter())
            if self.pump is not None:
                return GROWS
            if not self._limits.enough.isdisjoint(space.decided()):
                return FIRST_FOUND
            if needed is not None and space.decided() and needed <= space.decided().keys():
                break
            space.advance(self._supervise)
        return ""

    def _supervise(self) -> None:
        limits, decided = self._limits, frozenset(self._space.decided())
        states, transitions, _, levels, frontier = self._space.stats()
        if limits.states is not None and states >= limits.states:
            raise Stopped(states_limit(limits.states))
        if time.perf_counter() >= self._deadline:
            raise Stopped(time_limit(limits.all_seconds))
        if self._watch is not None:
            note = _describe_workers(self._space)
            self._watch(
                Progress(states, transitions, levels, frontier, self._seconds, note, decided)
            )


def _describe_workers(space: Coordinator) -> str:
    loads, separator = [(s.counts.states, s.memory >> 20) for s in space.statuses], ", "
    if len(loads) > _LISTED:
        loads, separator = [min(loads), max(loads)], " to "
    return "states per worker: " + separator.join(f"{n:,} ({size:,} MiB)" for n, size in loads)


def _describe_engine(space: Coordinator) -> Engine:
    engines = [status.counts.engine for status in space.statuses]
    if not engines:
        return Engine()
    slowest = max(engines, key=lambda engine: engine.compiler != "cc")
    notes = [
        f"partitioned among {len(engines)} worker{'s' * (len(engines) != 1)}",
        f"{space.sent >> 20:,} MiB exchanged",
        _describe_workers(space),
        f"rollbacks after a lost worker: {space.recoveries}" if space.recoveries else "",
        slowest.note,
    ]
    return replace(
        slowest,
        threads=sum(engine.threads for engine in engines),
        note="; ".join(filter(None, notes)),
    )
