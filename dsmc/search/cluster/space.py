"""The state space of a cluster, as the search loop sees it. See the docstring of this package."""

from __future__ import annotations

import pickle
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Any, TypeAlias, TypeVar

import ray
from ray.exceptions import RayError, RayTaskError

from dsmc.backends.accelerated.stubborn import get_stubborn_sets
from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.cluster import Cluster, connect, fetch
from dsmc.base.frozen import replace
from dsmc.base.limits import no_overtime, overtime
from dsmc.base.tasks import Interpreter
from dsmc.engine.machine import State
from dsmc.engine.outcome import Engine, Limits, SearchConfig, Statistics
from dsmc.engine.stop import Cause, Stop, Stopped
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.cluster.actor import RestartedError, Status, StoppedError, Worker
from dsmc.search.cluster.observers import ObserverServer
from dsmc.search.cluster.partition import Model, PortableState
from dsmc.search.goal import Goal
from dsmc.search.native.binding import Decision
from dsmc.search.native.compiled import CompiledSpace
from dsmc.search.result import Store
from dsmc.search.space import Control, Counts, Event, LostTraceError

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


# ---------------------------------------------------------------- coordinator
# Leads the workers through the levels of a search, and rolls them back when one is lost.
#
# The docstring of this package defines the terms, and numbers the conditions of soundness.

T = TypeVar("T")
#: One result of every worker, left in Ray's object store.
_Parts: TypeAlias = "Sequence[ray.ObjectRef[object]]"

#: How often one level is attempted before the search gives up.
_ATTEMPTS = 4
#: How often Ray repeats a call to an actor that is restarting, with growing delays.
_RESTART_RETRIES = 20
#: An actor that is still busy this long after the search is killed.
_CLOSE_SECONDS = 2.0
#: As in `runtime/search/search.h`.
_MOST_THREADS = 64


class Coordinator:
    """Runs the rounds of a search on all workers. Methods that call workers may raise `Stopped`."""

    def __init__(
        self, cluster: Cluster, model: Model, config: SearchConfig, memory: int | None
    ) -> None:
        self._cluster = cluster
        self._pickled_model = pickle.dumps(model)

        requested_threads = min(config.threads, _MOST_THREADS)  # 0 leaves the number open
        #: For each worker, the resources that it reserves, its number of threads, and its actor.
        self._shares = cluster.divide(config.workers, requested_threads or _MOST_THREADS, memory)
        self._threads = [cluster.count_threads(share, requested_threads) for share in self._shares]
        self._actors = cluster.get_actors(Worker, self._shares)
        observers = model.system.observers
        self._observers = ObserverServer(observers, sum(self._threads)) if observers else None
        #: False at first and after the loss of a worker, until all have been reset.
        self._are_workers_ready = False

        #: The complete levels, with the counts at the end of the last one.
        self._sealed_levels: list[_Parts] = []
        self._frontier = 0
        self._sealed_transitions = 0
        #: The hits in those levels.
        self.decisions: dict[int, Decision] = {}
        #: Some states of the last of them with more than `load_limit` messages in flight.
        self.crowded: list[PortableState] = []
        self.load_limit = 0

        #: The workers' replies to the last round, and the totals up to that round.
        self.statuses: list[Status] = []
        self._transitions = 0
        self.bytes_sent = 0
        self.rollbacks = 0

    def open(self) -> None:
        """Compile the model on every worker. Raises `CompileError`."""
        self._retry(lambda: None)  # it opens the workers before any action

    def close(self) -> None:
        """Free the workers' memory and the saved levels."""
        self._sealed_levels.clear()
        if self._observers:
            self._observers.close()

        try:
            calls = [actor.close.remote() for actor in self._actors]
            ray.get(calls, timeout=_CLOSE_SECONDS)
        except RayError:  # a worker is lost, or still busy
            self._cluster.kill_actors()

    def _await_results(self, calls: _Parts) -> list[Any]:
        """Return the results of calls to workers, and answer their observer queries meanwhile."""
        if self._observers:
            self._observers.serve_until(calls)
        return fetch(calls)

    # ------------------------------------------------------------ recovery

    def _retry(self, action: Callable[[], T]) -> T:
        """Run an action on the workers. After a lost worker, roll back and run it again."""
        for _ in range(_ATTEMPTS):
            try:
                if not self._are_workers_ready:
                    self._reset_workers()
                return action()
            except RayTaskError as error:  # a worker has raised `error.cause`
                cause = error.cause
                if isinstance(cause, StoppedError):
                    raise Stopped(*cause.args) from None
                # Either Ray has restarted this worker, or it needed data from a lost process.
                is_due_to_loss = isinstance(cause, RestartedError | RayError)
                if not is_due_to_loss:
                    raise cause from error
            except RayError:
                pass  # a worker, or one of its results, is lost

            self._are_workers_ready = False
            self.rollbacks += 1

        raise Stopped(Stop(Cause.PARTITION_LOST))

    def _reset_workers(self) -> None:
        """Return every worker to the end of the last complete level.

        Surviving workers roll back too: their part of the unfinished level depends on lost batches.
        """
        self._open_partitions()

        hits = frozenset(self.decisions)
        for level in self._sealed_levels:
            parts = zip(self._actors, level, strict=True)
            calls = [actor.restore.remote(hits, self.load_limit, part) for actor, part in parts]
            self._await_results(calls)

        self._transitions = self._sealed_transitions
        self._are_workers_ready = True

    def _open_partitions(self) -> None:
        """Make every worker compile the model, and start with no states."""
        interpreter = Interpreter.capture()
        observer_client = self._observers.client if self._observers else None
        calls = []
        for index, actor in enumerate(self._actors):
            # Ray may still be restarting the actor.
            open_with_retries = actor.open.options(max_task_retries=_RESTART_RETRIES)
            call = open_with_retries.remote(
                interpreter,
                self._pickled_model,
                index=index,
                count=len(self._actors),
                threads=self._threads[index],
                memory=self._shares[index].memory,
                observers=observer_client,
            )
            calls.append(call)
        fetch(calls)

    # ------------------------------------------------------------ levels

    def begin(self) -> None:
        """Store the initial states as the first level."""
        arguments = [(self.load_limit,) for _ in self._actors]
        (level,) = self._retry(lambda: self._run_round("begin", arguments, results=1))
        self._commit_level(level)

    def advance(self, before_round: Callable[[], None]) -> None:
        """Add the next level to the search. `before_round` may raise an exception to abandon it."""
        level = self._retry(lambda: self._expand_level(before_round))
        self._commit_level(level)

    def _expand_level(self, before_round: Callable[[], None]) -> _Parts:
        """Expand the frontier in rounds, and return each worker's saved part of the new level."""
        hits = frozenset(self.decisions)
        # For each worker, the batches of states that the last round has sent to it.
        inboxes: list[_Parts] = [() for _ in self._actors]
        while True:
            before_round()
            arguments = [(hits, self.load_limit, *inbox) for inbox in inboxes]
            # Result i of each worker is its batch for worker i, so grouping by result gives the inboxes.
            inboxes = self._run_round("exchange", arguments, results=len(self._actors))
            if self._is_level_expanded():
                break

        # The batches of the last round have yet to be stored.
        (level,) = self._run_round("seal", inboxes, results=1)
        return level

    def _is_level_expanded(self) -> bool:
        """Return whether every worker has expanded all of its frontier."""
        return all(status.counts.is_expanded for status in self.statuses)

    def _run_round(
        self, method: str, arguments: Sequence[Sequence[object]], *, results: int
    ) -> list[_Parts]:
        """Call a method of every worker with its own arguments, and record the statuses.

        The method returns a status and `results` further values, which stay in the object store. Item
        i of the returned list refers to value i of every worker.
        """
        replies = []
        for actor, own_arguments in zip(self._actors, arguments, strict=True):
            remote_method = getattr(actor, method).options(num_returns=1 + results)
            replies.append(remote_method.remote(*own_arguments))

        # Transpose the replies, from one row for each worker to one for each returned value.
        status_references, *value_references = zip(*replies, strict=True)
        self.statuses = self._await_results(status_references)

        for status in self.statuses:
            self._transitions += status.counts.transitions
            self.bytes_sent += status.counts.sent
        return list(value_references)

    def _commit_level(self, level: _Parts) -> None:
        """Record a level that every worker has completed and saved, as the point to roll back to."""
        self._sealed_levels.append(level)
        self._frontier = sum(status.counts.frontier for status in self.statuses)
        self._sealed_transitions = self._transitions

        self.crowded = []
        hits: list[tuple[int, Decision]] = []
        for status in self.statuses:
            self.crowded.extend(status.counts.crowded)
            hits.extend(status.counts.decisions.items())

        # If several workers have hit a property, keep the hit at the lowest level.
        for prop, decision in sorted(hits):
            self.decisions.setdefault(prop, decision)

    def counts(self) -> Counts:
        """Return the size of the search. States and transitions include the unfinished level."""
        return Counts(
            states=sum(status.counts.states for status in self.statuses),
            transitions=self._transitions,
            levels=len(self._sealed_levels),
            frontier=self._frontier,
        )

    # ------------------------------------------------------------ traces

    def find_hit(self, prop: int, decision: Decision) -> PortableState:
        """Return the last state of a path to a hit. Raises `LostTraceError`."""
        level_from_zero = decision.level - 1
        return self._ask_for_state("find_hit", level_from_zero, prop, decision.kind)

    def trace_back(self, level: int, last: PortableState) -> list[State]:
        """Return a path to a state of a level (from 1), by asking for one predecessor at a time."""
        level_from_zero = level - 1
        current = last
        backward_path = [current.state]
        for earlier_level in reversed(range(level_from_zero)):
            current = self._ask_for_state("find_parent", earlier_level, current.encoded)
            backward_path.append(current.state)
        return backward_path[::-1]

    def _ask_for_state(self, method: str, *arguments: object) -> PortableState:
        """Call a method of every worker, and return the first state found. Raises `LostTraceError`."""

        def ask_all_workers() -> list[PortableState | None]:
            calls = [getattr(actor, method).remote(*arguments) for actor in self._actors]
            return self._await_results(calls)

        for state in self._retry(ask_all_workers):
            if state is not None:
                return state
        raise LostTraceError
