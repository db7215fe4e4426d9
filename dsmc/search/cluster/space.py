"""The state space of a cluster, as the search loop sees it. See the docstring of this package."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager

from dsmc.backends.accelerated.stubborn import get_stubborn_sets
from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.cluster import connect
from dsmc.base.frozen import replace
from dsmc.base.limits import no_overtime, overtime
from dsmc.engine.machine import State
from dsmc.engine.outcome import Engine, Limits, SearchConfig, Statistics
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.cluster.actor import Status
from dsmc.search.cluster.coordinator import Coordinator
from dsmc.search.cluster.partition import Model
from dsmc.search.goal import Goal
from dsmc.search.native.binding import Decision
from dsmc.search.native.compiled import CompiledSpace
from dsmc.search.result import Store
from dsmc.search.space import Control, Counts, Event

_MIB = 1 << 20
#: Progress lists up to this many workers, and otherwise the smallest and the largest.
_LISTED_WORKERS = 8
#: In a look for unbounded growth, the paths after the first may expand this many transitions.
_FURTHER_PATHS_COST = 500_000


@contextmanager
def open_cluster_space(
    machine: PythonMachine,
    goal: Goal,
    config: SearchConfig,
    limits: Limits,
    symmetric: tuple[Symmetric, ...],
    requested: float,
) -> Iterator[ClusterSpace]:
    """Yield an empty state space on the configured cluster. The memory limit applies to each worker.

    Raises `CompileError` if the workers cannot compile the model.
    """
    system = machine.system
    model = Model(
        system=system,
        text=generate(system, Layout(system), symmetric, stubborn=get_stubborn_sets(machine)),
        properties=goal.properties,
        max_states=limits.states,
        fingerprints=config.fingerprints,
        compiler=config.compiler,
    )

    with (
        connect(config.cluster, config.workers) as cluster,
        overtime(),  # no limit may interrupt reserving or releasing the workers
        closing(Coordinator(cluster, model, config, limits.memory)) as coordinator,
        no_overtime(),  # but the limits apply to the search in between
    ):
        coordinator.open()
        yield ClusterSpace(machine, coordinator, symmetric, requested)


class ClusterSpace(CompiledSpace):
    """The union of all workers' partitions. It returns to the loop after every level."""

    is_local = False

    def __init__(
        self,
        machine: PythonMachine,
        coordinator: Coordinator,
        symmetric: tuple[Symmetric, ...],
        requested: float,
    ) -> None:
        super().__init__(machine, symmetric, requested)
        self._coordinator = coordinator
        self._initial_count = 0

    # ------------------------------------------------------------ levels

    def begin(self, control: Control) -> Event:
        """Store and evaluate the initial states."""
        self._apply_load_limit()
        self._coordinator.begin()
        self._initial_count = self.counts().states
        return self._classify_level()

    def advance(self, control: Control) -> Event:
        """Expand one level. The loop checks its limits before each round of exchanges."""

        def report_progress() -> None:
            control.end_batch(self.counts(), note=self._describe_workers())

        self._coordinator.advance(before_round=report_progress)
        return self._classify_level()

    def _classify_level(self) -> Event:
        """Return the event for the level that all workers have just completed."""
        if not self.counts().frontier:
            return Event.EXHAUSTED
        if self._coordinator.crowded:
            return Event.CROWDED
        if self._coordinator.decisions:
            return Event.EVALUATED
        return Event.PAUSED

    # ------------------------------------------------------------ traces

    def list_decisions(self) -> dict[int, Decision]:
        """Return the level and the kind of each hit in the sealed levels."""
        return dict(sorted(self._coordinator.decisions.items()))

    def _find_path(self, prop: int, decision: Decision) -> list[State]:
        """Return the stored states that lead to a hit."""
        last = self._coordinator.find_hit(prop, decision)
        return self._coordinator.trace_back(decision.level, last)

    def _find_paths(self, level: int, keys: Sequence[int]) -> Iterator[list[State]]:
        """Yield the paths to the first few of some states with many messages."""
        # Each path expands all levels again, so a large search gets only one.
        cost_per_path = max(1, self.counts().transitions)
        path_count = 1 + _FURTHER_PATHS_COST // cost_per_path
        for key in keys[:path_count]:
            yield self._coordinator.trace_back(level, self._coordinator.crowded[key])

    def _list_crowded(self) -> dict[State, int]:
        """Return the states with too many messages. The key of each is its index in `crowded`."""
        crowded = self._coordinator.crowded
        return {portable.state: index for index, portable in enumerate(crowded)}

    def _apply_load_limit(self) -> None:
        """Have the workers report states above the current number of messages, from the next round."""
        self._coordinator.load_limit = self._pumps.limit

    # ------------------------------------------------------------ statistics

    @property
    def store(self) -> Store:
        """How visited states are recognised. A state of one word is always stored exactly."""
        statuses = self._coordinator.statuses
        is_hashed = any(status.counts.has_fingerprints for status in statuses)
        return Store.FINGERPRINTS if is_hashed else Store.EXACT

    def counts(self) -> Counts:
        """Return the size of the search so far."""
        return self._coordinator.counts()

    def measure(self, *, is_exhausted: bool) -> Statistics:
        """Return the final counts, summed over the workers."""
        # The number of states that the stored ones stand for under symmetry.
        orbit_sum = sum(status.counts.unreduced for status in self._coordinator.statuses)
        return self._build_statistics(self._initial_count, orbit_sum, self._describe_engine())

    def _describe_engine(self) -> Engine:
        """Return the slowest worker's compiler, the total of threads, and a note on the exchange."""
        coordinator = self._coordinator
        engines = [status.counts.engine for status in coordinator.statuses]
        if not engines:
            return Engine()  # no worker has replied yet

        # A worker runs slower code until the system compiler (`cc`) has finished.
        unoptimised = [engine for engine in engines if engine.compiler != "cc"]
        slowest = unoptimised[0] if unoptimised else engines[0]

        noun = "worker" if len(engines) == 1 else "workers"
        notes = [
            f"partitioned among {len(engines)} {noun}",
            f"{coordinator.bytes_sent // _MIB:,} MiB exchanged",
            self._describe_workers(),
        ]
        if coordinator.rollbacks:
            notes.append(f"rollbacks after a lost worker: {coordinator.rollbacks}")
        if slowest.note:
            notes.append(slowest.note)

        threads = sum(engine.threads for engine in engines)
        return replace(slowest, threads=threads, note="; ".join(notes))

    def _describe_workers(self) -> str:
        """Return the states and the memory of the workers, for a progress line."""
        statuses = self._coordinator.statuses
        if len(statuses) <= _LISTED_WORKERS:
            sizes = ", ".join(_describe_size(status) for status in statuses)
        else:
            by_size = sorted(statuses, key=lambda status: (status.counts.states, status.memory))
            sizes = f"{_describe_size(by_size[0])} to {_describe_size(by_size[-1])}"
        return f"states per worker: {sizes}"


def _describe_size(status: Status) -> str:
    """Return the states and the memory of one worker, such as `1,200 (85 MiB)`."""
    return f"{status.counts.states:,} ({status.memory // _MIB:,} MiB)"
